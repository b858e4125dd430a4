"""Runs calls that may wait for the cluster in a background thread, in order."""

import logging
import threading
from collections import deque
from collections.abc import Callable

from ._deadlines import WHOLE_OUTAGE, within

IDLE_TIME = 10  # After this time, the thread ends until the next call.


class Backlog:
    def __init__(self, purpose: str) -> None:
        self.weight = 0  # Of the calls that have not finished.
        self._purpose, self._changed, self._running = purpose, threading.Condition(), False
        self._calls: deque[tuple[Callable[[], object], int]] = deque()

    def add(self, call: Callable[[], object], weight: int = 1) -> None:
        with self._changed:
            self._calls.append((call, weight))
            self.weight += weight
            self._changed.notify_all()
            if not self._running:
                threading.Thread(target=self._run, name="coordd-celery", daemon=True).start()
                self._running = True

    def wait(self, timeout: float, weight: int = 0) -> bool:
        """Returns whether the backlog has shrunk to `weight` in time."""
        with self._changed:
            return self._changed.wait_for(lambda: self.weight <= weight, timeout)

    def _run(self) -> None:
        while True:
            with self._changed:
                if not self._changed.wait_for(lambda: self._calls, IDLE_TIME):
                    self._running = False
                    return
                call, weight = self._calls.popleft()
            try:
                with within(WHOLE_OUTAGE):
                    call()
            except Exception:
                logging.getLogger("coordd").exception("could not %s", self._purpose)
            with self._changed:
                self.weight -= weight
                self._changed.notify_all()
