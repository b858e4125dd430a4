"""Passes calls from background threads to the thread that reads a kombu connection."""

import socket
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress


class Inbox:
    """`reader` is readable while calls are pending, so Celery's event loop and gevent can both wait for it."""

    def __init__(self) -> None:
        self._calls: deque[Callable[[], object]] = deque()
        self.watched = False  # Whether an event loop waits for `reader`.
        self.reader, self._writer = socket.socketpair()
        self._writer.setblocking(False)

    def post(self, call: Callable[[], object]) -> None:
        self._calls.append(call)
        self._wake()

    def _wake(self) -> None:
        with suppress(OSError):  # The socket is closed, or it is full and therefore readable.
            self._writer.send(b".")

    def run_one(self, timeout: float | None = 0) -> bool:
        """Returns False if no call has arrived in time."""
        end = None if timeout is None else time.monotonic() + timeout
        while not self._calls:
            self.reader.settimeout(None if end is None else max(end - time.monotonic(), 0))
            try:
                self.reader.recv(4096)
            except (BlockingIOError, TimeoutError):
                return False
            if len(self._calls) > 1:
                self._wake()
        self._calls.popleft()()
        return True

    def close(self) -> None:
        self.reader.close()
        self._writer.close()
