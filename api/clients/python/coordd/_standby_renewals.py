"""Runs in the standby process, and gives copies of the overdue grants to ordinary engines."""

import asyncio
from collections.abc import Callable
from typing import Any

from ._config import Config
from ._engine import Engine
from ._grants import Tenure
from ._pin import Pin
from ._retry import Nodes
from ._standby_table import CELLS, PROBLEM, Table
from ._time import now
from ._wire import Json

REPORTED = ("expires_in_ms", "max_hold_left_ms", "ends_in_ms", "cancel_requested")


class Copy(Tenure):
    """It is valid only while the application is running and has not changed or removed the record."""

    def __init__(self, table: Table, slot: int, record: Any, running: Callable[[], bool]) -> None:
        self._table, self._first, self._record, self._running = table, slot, record, running
        self._serial, self._cells, (*fields, cluster) = record
        self.settings, kind, names, token, lease, owns_lease, ttl, renewed_at, expires_at, limit, ran_at, max_stall, more = fields
        parent, id, heartbeat = more or ("", "", self.heartbeat)
        data = {"token": token, "lease": lease, "id": id, "expires_in_ms": (expires_at - renewed_at) * 1000}
        super().__init__(kind, names[0], {"queue": parent, "group": parent}, data, renewed_at, Pin(cluster))
        self.names, self.owns_lease, self.ttl, self.limit, self.heartbeat = names, owns_lease, ttl, limit, heartbeat
        self.ran_at, self.max_stall = ran_at, max_stall
        if (report := table.report(slot)) and report[0] == self._serial:
            self.adopt(*report[1])

    def ask_for_progress(self, time: float) -> None:
        """Only a new record shows that the application has made progress."""

    def _current(self) -> bool:
        return bool(self._table.record(self._first) == self._record)

    def _report(self, sent: float, response: Json) -> None:
        if self._current():
            self._table.put_report(self._first, self._cells, (self._serial, (self.token, sent, response)))

    def valid(self) -> bool:
        if not (self._running() and self._current()):
            self.lose("it no longer needs the standby")
        return super().valid()

    def renewed(self, sent: float, response: Json) -> None:
        super().renewed(sent, response)
        if self.kind != "member":
            response = {name: response.get(name) for name in REPORTED}
            response["yield"] = self.asked_to_yield
        self._report(sent, response)

    def lose(self, reason: str, code: str = "") -> None:
        if code:  # A node has reported the loss. The application notices all other ends by itself.
            self._report(0, {"reason": reason[:300], "code": code})
        super().lose(reason, code)


class Renewals:
    def __init__(self, table: Table, running: Callable[[], bool]) -> None:
        self._table, self._running = table, running
        self._engines: dict[tuple[int, int], Engine] = {}  # By the serial number and the slot of the client's settings.
        self._copies: dict[int, tuple[Copy, Engine]] = {}

    def _settings(self, serial: int, slot: int) -> Any:
        record = self._table.record(slot)
        return record[2] if record and record[0] == serial else None

    def _take_over(self, slot: int, record: Any, arrivals: dict[Engine, list[Copy]]) -> None:
        copy = Copy(self._table, slot, record, self._running)
        client = divmod(copy.settings, CELLS)
        if copy.valid() and (published := self._settings(*client)):
            settings, position = published
            if client not in self._engines:
                self._engines[client] = Engine(Nodes(Config(**settings)), asyncio.get_running_loop())
            if not self._engines[client].tenures:  # While the engine is renewing, it knows better which node works.
                self._engines[client].nodes.router.move_to(position)
            self._copies[slot] = copy, self._engines[client]
            arrivals.setdefault(self._engines[client], []).append(copy)

    async def _poll(self) -> None:
        for client in [each for each in self._engines if not self._settings(*each)]:
            await self._engines.pop(client).close()
        for slot, (copy, engine) in list(self._copies.items()):
            if not copy.valid():
                engine.drop(copy)
                del self._copies[slot]
        arrivals: dict[Engine, list[Copy]] = {}
        for slot in self._table.overdue(now()) if self._running() else ():
            if slot not in self._copies and (record := self._table.record(slot)):
                try:
                    self._take_over(slot, record, arrivals)
                except (OSError, ValueError) as error:  # The credential files of one client are unreadable.
                    self._table.put_report(PROBLEM, 1, str(error)[:300])
        for engine, copies in arrivals.items():  # Calling `schedule` for each copy would scan all grants each time.
            engine.tenures.update(copies)
            engine.schedule(min(copies, key=lambda each: each.renew_at))

    async def run(self, interval: float) -> None:
        while True:
            await self._poll()
            await asyncio.sleep(interval)


def serve(table: Table, running: Callable[[], bool], interval: float) -> None:
    asyncio.run(Renewals(table, running).run(interval))
