"""Claims without a handler, for frameworks that receive a task now and acknowledge it later."""

import asyncio
import weakref
from collections.abc import Callable, Sequence
from typing import Any

from . import _background as background
from . import _threads as threads
from ._engine import Engine
from ._grants import BaseTask, Tenure
from ._time import Duration
from ._worker import STOPPING, StillRunning, Worker
from .errors import Release

CLOSE_GRACE = 5.0
REPORT_OVERTIME = 3600.0  # Leases do not expire while the cluster is down, so a late outcome can still prevent a second run.


def _checked(queues: str | Sequence[str], prefetch: int) -> list[str]:
    if prefetch < 1:
        raise ValueError("prefetch must be at least 1")
    return [queues] if isinstance(queues, str) else list(dict.fromkeys(queues))


class Consumer:
    """Renews each task until `complete` or `fail` is called. Any thread may call its methods, and only `close` blocks."""

    def __init__(self, engine: Engine, queues: str | Sequence[str], on_task: Callable[[Tenure], object],
                 on_error: Callable[[Exception], object], prefetch: int, ttl: Duration | None, worker: str | None,
                 max_stall: Duration | None, strict: bool = False, may_run: Callable[[Tenure], bool] = lambda _: True) -> None:
        self._loop, self._on_task, self._on_error = engine.loop, on_task, on_error
        self._may_run = may_run  # Whether the work of a task without an outcome may be running.
        self._post, self._engine, self._ended = threads.poster(), engine, threads.event()
        self._outcomes: dict[Tenure, asyncio.Future[tuple[Any, Exception | None]]] = {}
        self._lost_tasks: weakref.WeakSet[Tenure] = weakref.WeakSet()  # Their work may still be running.
        self._stop_reports: set[asyncio.Task[None]] = set()
        self._worker = Worker(engine, _checked(queues, prefetch), self._hold, prefetch, worker, ttl, CLOSE_GRACE, "wait",
                              max_stall, threads.hub())
        self._worker.report_overtime, self._worker.strict = REPORT_OVERTIME, strict
        background.Remote(self._loop, self._run(), self._ended.set).start()

    def __enter__(self) -> "Consumer":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def complete(self, task: BaseTask[Any], result: Any = None) -> None:
        """Reports success in the background. For a lost task, it reports only that the work has stopped."""
        self._in_loop(lambda: self._settle(task._tenure, result, None))

    def fail(self, task: BaseTask[Any], error: Exception) -> None:
        """Ends the attempt as if a handler had raised `error`, which can be Retry, Release or Permanent."""
        self._in_loop(lambda: self._settle(task._tenure, None, error))

    def update(self, queues: str | Sequence[str], *, prefetch: int) -> None:
        """Changes what is claimed next. An empty list pauses the consumer, but a claim that is in flight may still deliver."""
        names = _checked(queues, prefetch)
        self._in_loop(lambda: self._worker.reconfigure(names, prefetch))

    def close(self) -> None:
        """Sends the pending outcomes. The other tasks are lost, and expire unless `complete` or `fail` reports their stop."""
        self._in_loop(self._stop)
        while not (self._engine.inherited or self._loop.is_closed() or self._ended.wait(1)):
            pass

    def _in_loop(self, call: Callable[[], object]) -> None:
        if not self._engine.inherited:  # After a fork, the tasks belong to the parent.
            threads.post_to(self._loop, call)

    async def _run(self) -> None:
        try:
            await self._worker.run(self._worker.stopping.wait)
        except Exception as error:
            self._report(error)

    def _report(self, error: Exception) -> None:
        self._post(lambda: self._on_error(error))

    def _stop(self) -> None:
        self._worker.stopping.set()
        for tenure in filter(Tenure.valid, list(self._outcomes)):
            if self._may_run(tenure):
                tenure.lose(STOPPING)
                self._leave_running(tenure)
            else:
                self._settle(tenure, None, Release())

    def _settle(self, tenure: Tenure, result: Any, error: Exception | None) -> None:
        if (outcome := self._outcomes.pop(tenure, None)) and not outcome.done():
            outcome.set_result((result, error))
        elif tenure in self._lost_tasks and not self._engine.closed:
            self._lost_tasks.remove(tenure)
            self._stop_reports.add(report := self._loop.create_task(self._worker.report_stop(tenure)))
            report.add_done_callback(self._stop_reports.discard)

    def _leave_running(self, tenure: Tenure) -> None:
        self._settle(tenure, None, StillRunning())
        self._lost_tasks.add(tenure)

    def _lost(self, tenure: Tenure) -> None:
        if tenure in self._outcomes:
            self._leave_running(tenure)
            self._report(tenure.error())

    def _deliver(self, tenure: Tenure) -> None:
        try:
            self._on_task(tenure)
        except Exception as error:
            failure = error
            self._in_loop(lambda: self._settle(tenure, None, failure))

    async def _hold(self, tenure: Tenure) -> Any:
        if self._worker.stopping.is_set():
            raise Release
        outcome = self._outcomes[tenure] = self._loop.create_future()
        tenure.listen(lambda: None if outcome.done() else self._in_loop(lambda: self._lost(tenure)))
        self._post(lambda: self._deliver(tenure))
        result, error = await outcome
        if error is not None:
            raise threads.raisable(error)
        return result
