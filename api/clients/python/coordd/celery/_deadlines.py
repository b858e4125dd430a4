"""Decides how long a request is retried while no node can serve it."""

import math
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from celery._state import get_current_worker_task

from .._config import Config
from .._retry import RESPONSE_LIMIT, Flow, Nodes, Reply
from .._wire import Request
from ..errors import Refused, Unavailable, Unknown

WHOLE_OUTAGE = 86400.0
ONE_ROUND = 0.1  # Enough to try each node that refuses connections.
ATTEMPT_MIN = 1.0  # A healthy node may need this long, so a shorter deadline only prevents further attempts.
SLOW_LINK = 200_000  # Bytes per second. An attempt gets additional time to send a large value at this rate.
_deadline: ContextVar[float | None] = ContextVar("coordd_deadline", default=None)


@contextmanager
def within(seconds: float | None) -> Iterator[None]:
    """Sets one deadline for all requests of the block. None keeps the current one."""
    token = _deadline.set(_deadline.get() if seconds is None else time.monotonic() + seconds)
    try:
        yield
    finally:
        _deadline.reset(token)


def in_task() -> bool:
    """Whether a worker is running a task in this thread, or is storing its result and sending its successors."""
    task = get_current_worker_task()
    return task is not None and not task.request.is_eager


def _size(request: Request) -> int:
    return len(request.arguments.get("value", "")) + sum(len(str(each)) for each in request.arguments.get("payload", {}).values())


class TimedNodes(Nodes):
    """Uses the caller's deadline, or else the client's timeout. A task waits for the cluster, so that its work is not lost.

    The timeout is meant for a failover. Once a request has used it up, further ones fail quickly until a node responds."""

    def __init__(self, config: Config, ceiling: float) -> None:
        super().__init__(config)
        self._ceiling, self._failed_at = ceiling, -math.inf

    def _times(self, start: float) -> tuple[float, float]:
        """Returns the time for the request, and for each attempt."""
        timeout = self.config.timeout
        if (deadline := _deadline.get()) is not None:
            total = max(min(deadline - start, self._ceiling), ONE_ROUND)
        elif in_task():
            total = self._ceiling
        else:
            total = ONE_ROUND if start < self._failed_at + timeout else min(timeout, self._ceiling)
            return total, max(total / min(self.count, 3), timeout / 3, min(timeout, ATTEMPT_MIN))
        return total, max(total / 3, ATTEMPT_MIN)

    def send(self, request: Request, patience: float | None = None, limit: float | None = None,
             part_of_wait: bool = False) -> Flow[Reply]:
        total, attempt = self._times(start := time.monotonic())
        attempt += _size(request) / SLOW_LINK
        while True:
            try:
                left = max(start + total - time.monotonic(), ONE_ROUND)
                reply = yield from super().send(request, left, min(attempt, RESPONSE_LIMIT), part_of_wait)
            except (Unavailable, Unknown) as error:
                now = time.monotonic()
                if isinstance(error, Unknown) and not error.__cause__ and now < start + total - RESPONSE_LIMIT:
                    continue  # The outage has outlasted the idempotency key. A duplicate is better than a loss.
                if total >= self.config.timeout or start < self._failed_at + self.config.timeout:
                    self._failed_at = now
                raise
            except Refused:
                self._failed_at = -math.inf
                raise
            self._failed_at = -math.inf
            return reply
