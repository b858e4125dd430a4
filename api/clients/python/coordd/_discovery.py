"""A watched copy of the members of a group that should receive traffic. The cluster decides which members those are."""

import asyncio
import itertools
import os
import random
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from . import _flows as flows
from ._background import Remote
from ._discovery_stream import Subscription, selection_of
from ._engine import Engine
from ._retry import Flow, Nodes
from ._signals import suppress
from ._threads import log
from ._time import now
from ._wire import Json
from .errors import Refused

if TYPE_CHECKING:
    from .types import GroupMember

PAGE_SIZE = 1000
POLL_WAIT = 30  # A change of the group's settings does not end a long poll, so the list is read again after this time.
RETRY_PAUSE = 1.0  # This also applies while the group does not exist.
PAUSE, PAUSE_PER_MEMBER = 0.02, 0.001  # A burst of changes causes few reads.
POLL_PERIOD = 300  # How long a list is polled after no node has provided the stream.
LATE = 2.5  # A list is read while a new stream takes longer than this.
CHECKS_PER_LOAD = 10  # Of this many checks for a late stream, one reads the load.
LOAD_FIELDS = "load", "inflight", "capacity", "metrics", "as_of", "expires_in_ms", "calls"  # Only the Raft leader knows these.


class Snapshot:
    def __init__(self, members: "list[GroupMember]", revision: int | None) -> None:
        self.members, self.revision = members, revision
        self.weight_sums = list(itertools.accumulate(member["weight"] or 1 for member in members))


def _with_load(member: Any, reported: Json) -> Any:
    known = reported.get(member["id"])
    return member | {name: known.get(name) for name in LOAD_FIELDS} if known and known["token"] == member["token"] else member


def _read_pages(nodes: Nodes, query: Json, since: int | None) -> Flow[Snapshot]:
    query, page = query | {"limit": PAGE_SIZE}, None
    try:
        if since:
            page = yield from flows.call(nodes, "group.members", query | {"since": since, "wait": POLL_WAIT})
        if not page:
            page = yield from flows.call(nodes, "group.members", query)
        members, revision = page["members"], page["revision"]
        while page["cursor"]:
            page = yield from flows.call(nodes, "group.members", query | {"cursor": page["cursor"]})
            members += page["members"]
    except Refused as error:
        if error.code != "group_not_found":
            raise
        return Snapshot([], None)
    return Snapshot(members, revision)


def read(nodes: Nodes, query: Json, since: int | None = None) -> Flow[Snapshot]:
    """With `since`, it first waits for a change. Below cluster level 7, it returns the eligible members."""
    try:
        return (yield from _read_pages(nodes, query | {"serving": True}, since))
    except Refused as error:
        if error.status != 400 and error.code != "cluster_level":
            raise
    found = yield from _read_pages(nodes, query | {"eligible": True, "version": None}, since)
    return Snapshot([each for each in found.members if query["version"] in (None, "", each["version"])], found.revision)


class Discovery:
    """It follows the group until it or its client is closed, and keeps its last list while the cluster is unreachable."""

    def __init__(self, engine: Callable[[], Engine], query: Json, first: Snapshot, skip_load: bool) -> None:
        self._skip_load = skip_load
        self._engine, self._query, self._snapshot, self._closed = engine, query, first, False
        self._start()

    def _start(self) -> None:
        self._process = os.getpid()
        engine = self._engine()
        self._follower = Remote(engine.loop, self._follow(engine))
        self._follower.start()

    def _current(self) -> Snapshot:
        if self._process != os.getpid() and not self._closed:  # The background thread does not survive a fork.
            self._start()
        return self._snapshot

    async def _follow(self, engine: Engine) -> None:
        failing, poll_until = False, now()
        while True:
            streams = not failing and now() >= poll_until
            if streams and not await self._follow_stream(engine):
                poll_until = now() + POLL_PERIOD
            if engine.closed:
                return
            since = None if failing else self._snapshot.revision
            await asyncio.sleep(PAUSE + PAUSE_PER_MEMBER * len(self._snapshot.members) if since else RETRY_PAUSE)
            if engine.closed:
                return
            try:
                self._snapshot = await engine.streams.run(read(engine.nodes, self._query, None if streams else since))
                failing = False
            except Exception as error:
                if engine.closed:
                    return
                if not failing:
                    log.warning("keeping the last known members of %r: %s", self._query["group"], error)
                failing = True

    async def _follow_stream(self, engine: Engine) -> bool:
        subscription = Subscription(selection_of(self._query), self._snapshot.revision or 0, self._apply)
        reads = asyncio.create_task(self._supplement(engine, subscription))
        try:
            return await engine.discovery.serve(subscription)
        finally:
            if not engine.loop.is_closed():
                reads.cancel()

    async def _supplement(self, engine: Engine, subscription: Subscription) -> None:
        """Reads what the stream does not provide: the load, and the members while the stream is late."""
        interval = random.SystemRandom().uniform(LATE, POLL_WAIT / CHECKS_PER_LOAD)
        for check in itertools.count(1):
            await asyncio.sleep(interval)
            since = subscription.waiting_since
            late = since is not None and now() - since >= LATE
            if not late and (self._skip_load or check % CHECKS_PER_LOAD):
                continue
            with suppress(Exception):
                found = await engine.streams.run(read(engine.nodes, self._query))
                if late and subscription.waiting_since == since:
                    self._snapshot = found
                else:
                    last, reported = self._snapshot, {each["id"]: each for each in found.members}
                    self._snapshot = Snapshot([_with_load(each, reported) for each in last.members], last.revision)

    def _apply(self, events: list[Json], revision: int) -> None:
        last = {each["id"]: each for each in self._snapshot.members}
        members = dict(last)
        for event in events:
            if event["type"] == "list":
                members.clear()
            elif event["type"] == "withdrawn":
                members.pop(event["data"]["id"], None)
            elif event["type"] == "serving":
                members[event["data"]["id"]] = _with_load(event["data"]["member"], last)
        self._snapshot = Snapshot([members[each] for each in sorted(members)], revision)

    @property
    def members(self) -> "list[GroupMember]":
        """The members that should receive traffic, ordered by ID."""
        return list(self._current().members)

    def pick(self) -> "GroupMember | None":
        """Returns a random member in proportion to its weight, or None if there is none. It sends no request."""
        snapshot = self._current()
        return random.choices(snapshot.members, cum_weights=snapshot.weight_sums)[0] if snapshot.members else None

    def close(self) -> None:
        self._closed = True
        if self._process == os.getpid():
            self._follower.cancel()

    def __enter__(self) -> "Discovery":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
