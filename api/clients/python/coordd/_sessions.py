"""Sessions, and the locks that share their lease. This module does no I/O."""

from collections.abc import Sequence
from typing import Any

from . import _flows as flows
from ._grants import BaseSession, Name, Tenure
from ._retry import Flow, Nodes, Reply
from ._signals import guarded, suppress
from ._time import Duration, now
from .errors import Error, Held, Refused

LOCAL_POLL = 0.02


def create(nodes: Nodes, ttl: Duration, owner: str | None, meta: Any) -> flows.Acquisition:
    owner = flows.process_name() if owner is None else owner
    return flows.Acquisition(nodes, "session", owner, {"ttl": ttl, "owner": owner, "meta": meta}, 0)


class _Attached(flows.Acquisition):
    """A node treats one lease as one holder, so the users of one session must exclude each other here."""

    def __init__(self, plain: flows.Acquisition, session: BaseSession[Any]) -> None:
        super().__init__(plain.nodes, plain.kind, plain.name, plain.arguments | {"lease": session.lease, "ttl": None}, None)
        self.wait, self.session, self.taken = plain.wait, session._tenure, session._taken
        self.pin = self.session.pin
        self.mine: set[str] = set()

    @property
    def _guard(self) -> object:
        return Tenure._guard

    @guarded
    def _reserve(self, names: list[str]) -> bool:
        free = [name for name in names if name not in self.taken]
        if free != names and not (free and self.arguments.get("any")):
            return False
        self.mine = set(free)
        self.taken.update(free)
        if self.kind == "locks":
            self.arguments["names"] = free
        return True

    @guarded
    def _keep_only(self, names: list[str]) -> None:
        self.taken.difference_update(self.mine.difference(names))
        self.mine.intersection_update(names)

    def acquire(self, patience: float | None = None) -> Flow[Tenure]:
        end = now() + self.wait
        self.session.check()
        while not self._reserve(self.arguments.get("names", [self.name])):
            if now() >= end:
                raise Held({"status": 423, "code": "lock_held", "detail": f"this session already uses the lock {self.name!r}"})
            yield LOCAL_POLL
            self.session.check()
        self.wait = max(end - now(), 0)
        with flows.ending(self.session):
            tenure = yield from super().acquire(patience)
        self._keep_only(tenure.names)
        tenure.owns_lease = False
        self.session.listen(self._session_lost)
        return tenure

    def _tenure(self, reply: Reply) -> Tenure:
        tenure = super()._tenure(reply)
        tenure.session, tenure.on_released = self.session, self._released
        return tenure

    def _session_lost(self) -> None:
        if self.tenure:
            self.tenure.lose(f"its session has ended: {self.session.reason}")

    def _released(self, certain: bool) -> None:
        if not certain:
            self.session.lose(f"it was given up so that the lock {self.name!r}, which could not be released, expires")
        self._keep_only([])
        with suppress(ValueError):
            self.session.on_lost.remove(self._session_lost)

    def abandon(self) -> Flow[None] | None:
        if (undo := super().abandon()) is None:
            self._released(True)
        return undo

    def _undo(self) -> Flow[None]:
        certain = True
        if self.tenure is None and self.request:
            self.request.wait = 0
            try:
                self.tenure = self._tenure((yield from flows.send_acquire(self.nodes, self.request, flows.CLEANUP_LIMIT)))
            except Error as error:
                certain = isinstance(error, (Held, Refused))
        if self.tenure:
            yield from flows.release(self.nodes, self.tenure)
        else:
            self._released(certain)


def lock(session: BaseSession[Any] | None, nodes: Nodes, name: Name | Sequence[Name], wait: Duration | None,
         **arguments: Any) -> flows.Acquisition:
    if session is None:
        return flows.lock(nodes, name, wait, arguments)
    return _Attached(flows.lock(nodes, name, wait, arguments | {"owner": arguments["owner"] or session.name}), session)
