"""Decides how long a request is retried while no node can serve it."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from celery._state import get_current_worker_task

from .._config import Config
from .._retry import Flow, Nodes, Reply
from .._routing import RESPONSE_LIMIT, Router
from .._wire import Request
from ..errors import Unknown

WHOLE_OUTAGE = 86400.0
FAILOVER = 4.0  # Enough for an ordinary election.
ONE_ROUND = 0.1  # Enough to try each node that refuses connections.
ATTEMPT_MIN = 1.0  # A healthy node may need this long, so a shorter deadline only prevents further attempts.
SLOW_LINK = 200_000  # Bytes per second. An attempt gets additional time to send a large value at this rate.
_deadline: ContextVar[tuple[float, bool] | None] = ContextVar("coordd_deadline", default=None)


@contextmanager
def within(seconds: float | None, retries_only: bool = False) -> Iterator[None]:
    """Sets one deadline for all requests of the block. None keeps the current one.

    With `retries_only`, a slow node still gets the usual time to respond to an attempt."""
    token = _deadline.set(_deadline.get() if seconds is None else (time.monotonic() + seconds, retries_only))
    try:
        yield
    finally:
        _deadline.reset(token)


def in_task() -> bool:
    """Whether a worker is running a task in this thread, or is storing its result and sending its successors."""
    task = get_current_worker_task()
    return task is not None and not task.request.is_eager


def has_deadline() -> bool:
    """Whether the caller's context takes precedence over the application's settings."""
    return _deadline.get() is not None or in_task()


def _size(request: Request) -> int:
    return len(request.arguments.get("value", "")) + sum(len(str(each)) for each in request.arguments.get("payload", {}).values())


class TimedNodes(Nodes):
    """Uses the caller's deadline, or else the client's timeout. A task waits for the cluster, so that its work is not lost."""

    def __init__(self, config: Config, router: Router, ceiling: float) -> None:
        super().__init__(config, router)
        self._ceiling = ceiling

    def _times(self, start: float) -> tuple[float, float]:
        """Returns the time for the request, and for each attempt."""
        timeout = self.config.timeout
        usual = max(timeout / min(self.count, 3), min(timeout, ATTEMPT_MIN))
        if deadline := _deadline.get():
            end, retries_only = deadline
            total = max(min(end - start, self._ceiling), ONE_ROUND)
            return (min(total, timeout), usual) if retries_only else (total, max(total / 3, ATTEMPT_MIN))
        if in_task():
            return self._ceiling, max(self._ceiling / 3, ATTEMPT_MIN)
        return min(timeout, self._ceiling), usual

    def send(self, request: Request, patience: float | None = None, limit: float | None = None,
             part_of_wait: bool = False) -> Flow[Reply]:
        total, attempt = self._times(start := time.monotonic())
        attempt += _size(request) / SLOW_LINK
        while True:
            try:
                left = max(start + total - time.monotonic(), ONE_ROUND)
                return (yield from super().send(request, left, min(attempt, RESPONSE_LIMIT), part_of_wait))
            except Unknown as error:  # If the outage has outlasted the idempotency key, a duplicate is better than a loss.
                if error.__cause__ or time.monotonic() >= start + total - RESPONSE_LIMIT:
                    raise
