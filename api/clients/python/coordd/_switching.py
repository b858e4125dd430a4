"""Keeps threads that compute from starving the renewals.

After each system call, a thread waits for the interpreter lock for about one switch interval per computing thread. With the
default of 5 ms and dozens of such threads, opening one connection takes seconds. Python has no thread priorities, so the
interval is shortened while delayed renewals are in flight, and the threads pause in `check()` if there are many.
They also pause before such a renewal has started, because the renewing thread can wait for seconds for its first turn."""

import asyncio
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from . import _forks as forks
from ._threads import native_lock

SHORT_MICROSECONDS = 100
HARMLESS_THREADS = 16
PAUSE_PER_THREAD = 0.002


def _interval() -> int:
    return round(sys.getswitchinterval() * 1e6)


def _set_interval(microseconds: int) -> None:
    sys.setswitchinterval((microseconds + 0.5) / 1e6)  # The interpreter rounds down.


class _Switching:
    """The interval belongs to the process, so all clients share one instance."""

    def __init__(self) -> None:
        self._guard, self._users, self._usual = native_lock(), 0, 0
        self._rivals: set[int] = set()  # The threads that have called check() during the delayed renewals.

    def give_way(self, limit: float, starved: bool) -> None:
        if (self._users or starved) and not asyncio._get_running_loop():
            self._rivals.add(threading.get_native_id())
            if len(self._rivals) > HARMLESS_THREADS:
                time.sleep(min(len(self._rivals) * PAUSE_PER_THREAD, limit))

    @contextmanager
    def fast(self) -> Iterator[None]:
        with self._guard:
            self._users += 1
            if _interval() > SHORT_MICROSECONDS:
                self._usual = _interval()
                _set_interval(SHORT_MICROSECONDS)
        try:
            yield
        finally:
            with self._guard:
                self._users -= 1
                if not self._users:
                    self._restore()

    def _restore(self) -> None:
        if self._usual and _interval() == SHORT_MICROSECONDS:  # Otherwise, the application has set a new value.
            _set_interval(self._usual)
        self._usual, self._rivals = 0, set()

    def after_fork(self) -> None:
        self._guard, self._users = native_lock(), 0
        self._restore()


switching = _Switching()
forks.on_fork(switching.after_fork)
