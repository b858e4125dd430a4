"""The memory that a process shares with its standby. Using it needs no system call, so it never gives up the interpreter lock.

A slot is a run of cells. The application writes its record and the time at which it is overdue, and the standby writes its
report. Neither side ever waits for the other: checksums reveal a partial write, and serial numbers reveal a reused slot."""

import marshal
import mmap
import struct
import zlib
from typing import Any

CELL, CELLS = 512, 65536
_RECORDS = 8 * (CELLS + 2)
_REPORTS = _RECORDS + CELL * CELLS, _RECORDS + 2 * CELL * CELLS  # While one copy is being written, the other is intact.
SIZE = _RECORDS + 3 * CELL * CELLS  # Only the pages in use take up memory.
USED, PULSE = CELLS, CELLS + 1
PROBLEM = 0  # The slot whose report is the standby's latest error.
APPLICATION_BYTE, STANDBY_BYTE = 0, 1  # Each process locks its byte of the file for as long as it lives.
_HEAD = struct.Struct("II")


def _frame(body: bytes) -> bytes:
    return _HEAD.pack(len(body), zlib.crc32(body)) + body


class Table:
    def __init__(self, descriptor: int) -> None:
        self._memory = mmap.mmap(descriptor, SIZE)
        # For each slot, when its renewal is overdue, or 0. Then the number of cells in use, and when the standby last ran.
        self.numbers: Any = memoryview(self._memory)[:_RECORDS].cast("d")

    def close(self) -> None:
        self.numbers.release()
        self._memory.close()

    def _read(self, start: int) -> bytes:
        size, checksum = _HEAD.unpack_from(self._memory, start)
        body = self._memory[start + _HEAD.size:start + _HEAD.size + size]
        return body if zlib.crc32(body) == checksum else b""

    def put_record(self, slot: int, body: bytes, overdue_at: float) -> None:
        start, framed = _RECORDS + slot * CELL, _frame(body)
        self._memory[start:start + len(framed)] = framed
        self.numbers[slot] = overdue_at

    def record(self, slot: int) -> Any:
        body = self._read(_RECORDS + slot * CELL) if self.numbers[slot] else b""
        return marshal.loads(body) if body else None

    def put_report(self, slot: int, cells: int, report: Any) -> None:
        """A report that does not fit is left out, so the application does not count that renewal."""
        framed = _frame(marshal.dumps(report))
        if len(framed) <= cells * CELL:
            for area in _REPORTS:
                start = area + slot * CELL
                self._memory[start:start + len(framed)] = framed

    def report(self, slot: int) -> Any:
        for area in _REPORTS * 2:  # A reader can keep pace with the writer through both copies.
            if body := self._read(area + slot * CELL):
                return marshal.loads(body)
        return None

    def overdue(self, time: float) -> list[int]:
        times = self.numbers[:int(self.numbers[USED])].tolist()
        return [slot for slot, at in enumerate(times) if at and at <= time]
