"""The worker loop. Both clients run it on their engine's event loop, and differ only in how they run a handler."""

import asyncio
import math
import socket
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Any

from . import _flows as flows
from ._engine import Engine
from ._flows import log
from ._grants import Tenure
from ._retry import Flow, Nodes
from ._time import Duration, now, seconds
from ._wire import Json, Request, to_json
from .errors import Error, Permanent, Refused, Release, Retry

BATCH_ITEMS, BATCH_BYTES = 256, 1_000_000
RESULT_BYTES, ERROR_BYTES = 65536, 1024
POLL_WAIT = 30.0
CLAIM_AGE_MAX = 5.0  # The most that a task may lose of its timeout if the age of its claim is unknown.
SIGNAL_GRACE = 1.0  # How long handlers have to react to the stop signal before their tasks are released.
TIMED_OUT = "the task's timeout is about to end"
UNREPORTED = "could not report task %s, which runs again when its lease has expired: %s"


@dataclass
class Report:
    tenure: Tenure
    field: str  # "done" or "failed"
    item: Json
    size: int
    alone: bool = False  # A node has rejected a batch with this report, so it is sent by itself to find the one at fault.


def unstorable(cause: Exception) -> Permanent:
    return Permanent(f"the handler's result cannot be stored: {cause}")


def report_of(tenure: Tenure, result: Any, error: BaseException | None) -> Report:
    """A result that the node would reject fails only its own task, and not the whole batch."""
    item: Json = {"id": tenure.data["id"], "token": tenure.token}
    if error is None:
        try:
            size = len(to_json(result).encode())
            if size > RESULT_BYTES:
                raise ValueError(f"it has {size} bytes, and the limit is {RESULT_BYTES}")
            return Report(tenure, "done", item | {"result": result}, size)
        except (TypeError, ValueError, RecursionError) as cause:
            error = unstorable(cause)
    if not isinstance(error, Retry):
        log.warning("task %s failed", tenure.name, exc_info=error)
    message = "".join(each if each.isprintable() else " " for each in f"{type(error).__name__}: {error}"[:ERROR_BYTES])
    item |= {"error": message.encode()[:ERROR_BYTES].decode(errors="ignore"), "permanent": isinstance(error, Permanent) or None,
             "retry_after": seconds(error.after) if isinstance(error, Retry) and error.after is not None else None}
    return Report(tenure, "failed", item, 2 * ERROR_BYTES)


def undo_claim(nodes: Nodes, request: Request, lease: str | None) -> Flow[None]:
    """Ending the lease of a claim returns its tasks to their places in the queue."""
    if lease is None and (reply := (yield from flows.recover(nodes, request))):
        lease = (reply.value or {}).get("lease")
    if lease:
        yield from flows.recover(nodes, Request("lease.revoke", {"id": lease}, repeatable=True))


def claim_time(nodes: Nodes, tenures: list[Tenure], start: float) -> Flow[float | None]:
    """Returns when the timeouts of the claimed tasks began at the earliest, or None if the claim must be undone.

    The request was first sent at `start`. It may have waited since, and its response may have been delayed."""
    received = now()
    shortest = min(tenures, key=lambda each: each.data["timeout_ms"] or math.inf)
    timeout: float = shortest.data["timeout_ms"] / 1000
    if not timeout or received - start <= timeout / 20:
        return start
    try:
        reply = yield from nodes.send(shortest.renewals()[0], limit=flows.renewal_limit([shortest]))
    except Refused:
        return None
    tenures[0].count_from(reply.sent, reply.value)
    left_ms: int | None = reply.value.get("timeout_left_ms")
    if left_ms is None:  # The node is too old to report it. A new claim gets the task without a wait.
        return start if received - start <= min(timeout / 4, CLAIM_AGE_MAX) else None
    return max(start, min(reply.sent + left_ms / 1000 - timeout, received))


class Worker:
    def __init__(self, engine: Engine, queue: str, handle: Callable[[Tenure], Awaitable[Any]], concurrency: int,
                 worker: str | None, ttl: Duration | None, grace: Duration) -> None:
        if concurrency < 1:
            raise ValueError("concurrency must be at least 1")
        self.engine, self.nodes, self.queue, self.handle = engine, engine.nodes, queue, handle
        self.claim: Json = {"worker": worker or socket.gethostname(), "ttl": None if ttl is None else seconds(ttl)}
        self.concurrency, self.grace = concurrency, seconds(grace)
        self.running: dict[Tenure, asyncio.Task[None]] = {}
        self.reports: list[Report] = []
        self.reserved = 0  # Slots for which a claim is in flight.
        self.changed = asyncio.Event()
        self.stopping = asyncio.Event()
        self.poll: asyncio.Task[None] | None = None
        self.finished = False
        self.error: Exception | None = None

    async def run(self, stop: Callable[[], Awaitable[object]]) -> None:
        """Cancelling this coroutine stops the worker without a grace period."""
        dispatcher = asyncio.create_task(self._dispatch())
        stops = [asyncio.ensure_future(stop()), asyncio.ensure_future(self.stopping.wait())]
        try:
            await asyncio.wait(stops, return_when=asyncio.FIRST_COMPLETED)
            self._stop_claiming()
            if self.running:
                await asyncio.wait(self.running.values(), timeout=self.grace)
        finally:
            for each in stops:
                each.cancel()
            self._stop_claiming()
            await asyncio.shield(self._finish(dispatcher))
        if self.error:
            raise self.error

    def _stop_claiming(self) -> None:
        self.stopping.set()
        if self.poll:
            self.poll.cancel()
        for tenure in self.running:
            tenure.ask_to_yield()

    async def _finish(self, dispatcher: asyncio.Task[None]) -> None:
        for tenure in self.running:
            tenure.lose("the worker is stopping")
        if self.running:
            await asyncio.wait(self.running.values(), timeout=SIGNAL_GRACE)
        abandoned, self.running = self.running, {}
        for tenure in abandoned:
            log.warning("the handler of task %s ignores its stop signal; releasing the task", tenure.name)
            self.engine.drop(tenure)
        self.finished = True
        self.changed.set()
        await asyncio.gather(dispatcher, *(self.engine.streams.run(flows.release(self.nodes, each)) for each in abandoned))

    def _free_slots(self) -> int:
        return 0 if self.stopping.is_set() else min(self.concurrency - len(self.running) - self.reserved, BATCH_ITEMS)

    async def _dispatch(self) -> None:
        """Reports results together with a claim that does not wait. A claim that waits runs concurrently with the reports."""
        while self.reports or not self.finished:
            self.changed.clear()
            if self.reports:
                await self._report()
            elif self._free_slots() and (self.poll is None or self.poll.done()):
                self.poll = asyncio.create_task(self._wait_for_tasks())
                self.poll.add_done_callback(lambda _: self.changed.set())
            else:
                await self.changed.wait()

    async def _wait_for_tasks(self) -> None:
        if slots := self._free_slots():
            await self._exchange("queue.claim", self.claim | {"max": slots, "wait": POLL_WAIT}, slots)

    async def _report(self) -> None:
        batch = [self.reports.pop(0)]
        size, alone = batch[0].size, batch[0].alone
        while not alone and self.reports and not self.reports[0].alone and len(batch) < BATCH_ITEMS and size < BATCH_BYTES:
            batch.append(self.reports.pop(0))
            size += batch[-1].size
        slots = 0 if alone else self._free_slots()
        arguments: Json = {field: [each.item for each in batch if each.field == field] or None for field in ("done", "failed")}
        arguments["claim"] = self.claim | {"max": slots} if slots else None
        try:
            if not await self._exchange("queue.next", arguments, slots):
                self.reports += [each for each in batch if now() < each.tenure.expires_at and not self.stopping.is_set()]
        except Refused as error:
            self._isolate(batch, error)

    def _isolate(self, batch: list[Report], error: Refused) -> None:
        """A report that the node rejects affects only its own task."""
        for report in batch:
            if not report.alone:
                self.reports.append(replace(report, alone=True))
            elif report.field == "done":
                self.reports.append(report_of(report.tenure, None, unstorable(error)))
            else:
                log.warning(UNREPORTED, report.tenure.name, error)

    async def _exchange(self, operation: str, arguments: Json, slots: int) -> bool:
        """Sends a request that may claim tasks, and starts their handlers. Returns False if it should be repeated.

        It raises Refused if the node finds a report invalid."""
        request, lease, started = Request(operation, arguments | {"queue": self.queue}), None, False
        self.reserved += slots
        try:
            start = now()
            reply = await self.engine.streams.run(self.nodes.send(request))
            result = reply.value or {}  # A truncated replay has no tasks, so its claim is undone below.
            for each in result.get("finished", []):
                if each["code"] == "claim_lost":
                    log.warning("the result of task %s/%s was discarded, because its claim had ended", self.queue, each["id"])
            lease = result.get("lease")
            tenures = [Tenure("task", f"{self.queue}/{task['id']}", request.arguments, task, reply.sent)
                       for task in result.get("tasks", [])]
            if self.engine.closed:
                self.stopping.set()
            if not tenures:
                return True
            claimed = await self.engine.streams.run(claim_time(self.nodes, tenures, start))
            if claimed is None:
                return True
            confirmed = await self.engine.streams.run(flows.confirm(self.nodes, tenures[0]))
            if confirmed and not self.stopping.is_set():
                for tenure in tenures:
                    self._start(tenure, tenures[0], claimed)
                started = True
        except Exception as error:
            if isinstance(error, Refused) and error.status == 410:
                return True  # An attempt whose response was lost was executed, and its claim has ended since.
            if isinstance(error, Refused) and error.status in (400, 413, 422) and operation == "queue.next":
                raise
            if isinstance(error, Refused) or not isinstance(error, Error):
                self.error = self.error or error
                self.stopping.set()
            else:
                log.warning("the worker for queue %r cannot reach the cluster and keeps trying: %s", self.queue, error)
                await asyncio.sleep(0.2)
            return False
        finally:
            self.reserved -= slots
            if not started and (lease or slots and request.doubtful_waits):
                self.engine.later(undo_claim(self.nodes, request, lease))
        return True

    def _start(self, tenure: Tenure, confirmed: Tenure, claimed: float) -> None:
        tenure.count_from(confirmed.renewed_at, {"expires_in_ms": (confirmed.expires_at - confirmed.renewed_at) * 1000})
        if timeout := tenure.data["timeout_ms"] / 1000:
            tenure.limit = claimed + 0.99 * timeout - min(timeout, tenure.ttl) / 10  # Clocks may differ by 1%.
            tenure.limit_reason = TIMED_OUT
        self.engine.keep(tenure)
        self.running[tenure] = asyncio.create_task(self._attempt(tenure))

    async def _attempt(self, tenure: Tenure) -> None:
        result, error = None, None
        try:
            tenure.check()
            result = await self.handle(tenure)
        except (Exception, asyncio.CancelledError) as raised:
            error = raised
        self.engine.drop(tenure)
        if tenure not in self.running:
            return
        try:
            # A handler that returns after the stop signal may have skipped part of its work, so its result does not count.
            if not tenure.valid() and tenure.reason == TIMED_OUT:
                self.reports.append(report_of(tenure, None, tenure.error()))
            elif tenure.reason is not None:
                log.warning("%s", tenure.error())
                if not tenure.code:
                    await self.engine.streams.run(flows.release(self.nodes, tenure))
            elif isinstance(error, Release):
                arguments = tenure.release().arguments | {"delay": error.delay}
                await self.engine.streams.run(flows.call(self.nodes, "queue.release", arguments))
            else:
                self.reports.append(report_of(tenure, result, error))
        except (Error, TypeError, ValueError) as failure:
            log.warning(UNREPORTED, tenure.name, failure)
        finally:
            tenure.lose("the attempt has ended")
            self.running.pop(tenure, None)
            self.changed.set()
