"""The application's side of the standby, a helper process that renews grants while this interpreter cannot."""

import itertools
import json
import marshal
import os
from collections import defaultdict
from typing import Any

from . import _forks as forks
from ._signals import guarded, reraise_signal, suppress
from ._standby_launch import launch, relaunch
from ._standby_table import CELL, CELLS, PROBLEM, PULSE, USED, Table
from ._threads import reentrant_lock
from ._time import now

SILENCE_LIMIT = 1.0
RESTART_PAUSE = 60.0
MARSHAL_VERSION = 2  # It has no back references, so the size of a record depends only on its values.
SPARE_BYTES = 96  # For the checksum, and for the longer token, the cluster or the heartbeat values that an update may add.
Slot = int  # The serial number of a slot.
Place = tuple[int, int]  # The first cell and the number of cells.


class _Standby:
    """All clients of a process share one instance. Any thread may use it, and a slot that has been removed is ignored."""

    _table: Table

    def __init__(self) -> None:
        self._serials = itertools.count(1)  # It continues after a fork, so that the parent's slots mean nothing in the child.
        self._retired: list[Table] = []
        self._reset()

    def _reset(self) -> None:
        self._guard = reentrant_lock()
        self._file: tuple[int, os.stat_result] | None = None
        self._failure = ""
        self._live: dict[Slot, Place] = {}
        self._free: dict[int, list[Place]] = defaultdict(list)  # By the number of cells.
        self._used = PROBLEM + 1
        self._restart_at = 0.0

    def after_fork(self) -> None:
        if self._file:
            self._retired.append(self._table)  # Destroying it would close a descriptor that the application may have reused.
            with suppress(OSError, BufferError):
                if os.path.samestat(os.fstat(self._file[0]), self._file[1]):
                    os.close(self._file[0])
                    self._table.close()
        self._reset()

    @guarded
    def start(self, ttl: float) -> None:
        """`ttl` is that of the first grant."""
        if not (self._file or self._failure):
            try:
                self._table, descriptor = launch(ttl)
                self._file = descriptor, os.fstat(descriptor)
            except Exception as error:  # An audit hook can raise anything.
                reraise_signal()
                self._failure = f"the standby could not start: {error}"

    def revive(self) -> None:
        """Replaces a standby that has run and then ended, for example because it was killed."""
        if not self._file:
            return
        if 0 < self._table.numbers[PULSE] < now() - SILENCE_LIMIT and now() >= self._restart_at:
            self._restart_at = now() + RESTART_PAUSE
            with suppress(Exception):  # `problem` still reports that the standby has ended.
                if os.path.samestat(os.fstat(self._file[0]), self._file[1]) and not relaunch(self._file[0]):
                    self._restart_at = 0.0

    @guarded
    def _allocate(self, cells: int) -> Place | None:
        if not self._file:
            return None
        if self._used + cells > CELLS:
            self._failure = "the standby had no capacity for more grants"
            return None
        first, self._used = self._used, self._used + cells
        self._table.numbers[USED] = self._used
        return first, cells

    def add(self, record: Any, overdue_at: float, cells: int = 1) -> Slot | None:
        """Every grant passes through here, so the common case takes no lock."""
        forks.generation()
        slot = next(self._serials)
        body = _encode(slot, cells, record)
        while len(body) > cells * CELL - SPARE_BYTES:
            cells *= 2
            body = _encode(slot, cells, record)
        try:
            place = self._free[cells].pop()
        except IndexError:
            if not (new := self._allocate(cells)):
                return None
            place = new
        self._live[slot] = place
        self._table.put_record(place[0], body, overdue_at)
        return slot

    def reference(self, slot: Slot) -> int:
        """Returns a number with which one record can refer to another."""
        return slot * CELLS + self._live[slot][0]

    @guarded
    def update(self, slot: Slot, record: Any, overdue_at: float) -> None:
        if place := self._live.get(slot):
            body = _encode(slot, place[1], record)
            if slot in self._live:  # A signal handler may have removed it.
                self._table.put_record(place[0], body, overdue_at)

    @guarded
    def remove(self, slot: Slot | None) -> None:
        if slot in self._live:
            place = self._live[slot]
            self._table.numbers[place[0]] = 0.0
            del self._live[slot]
            self._free[place[1]].append(place)

    def report(self, slot: Slot) -> Any:
        report = self._table.report(place[0]) if (place := self._live.get(slot)) else None
        return report[1] if report and report[0] == slot else None

    def problem(self, slot: Slot | None) -> str:
        """Explains why the standby could not renew a grant, or returns nothing if it was at work."""
        if not (slot and self._file):
            return self._failure
        if error := self._table.report(PROBLEM):
            return f"the standby failed: {error}"
        if not (pulse := self._table.numbers[PULSE]):
            return "the standby had not started"
        return "the standby had ended or was paused" if now() - pulse > SILENCE_LIMIT else ""


def _encode(serial: int, cells: int, record: Any) -> bytes:
    try:
        return marshal.dumps((serial, cells, record), MARSHAL_VERSION)
    except ValueError:  # A name has a subclass of str as its type, such as an enum.
        reraise_signal()
        return _encode(serial, cells, json.loads(json.dumps(record, default=os.fsdecode)))


standby = _Standby()
forks.on_fork(standby.after_fork)
