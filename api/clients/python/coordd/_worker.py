"""The worker loop. Both clients run it on their engine's event loop, and differ only in how they run a handler."""

import asyncio
import math
import socket
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Literal, get_args

from . import _flows as flows
from ._engine import Engine
from ._grants import Tenure
from ._retry import Flow, Nodes
from ._standby import Slot, standby
from ._threads import Post, log
from ._time import Duration, now, seconds, stall_limit
from ._wire import Json, Request, to_json
from .errors import Closed, Error, Permanent, Refused, Release, Retry

OnHung = Literal["wait", "free", "stop"]
BATCH_ITEMS, BATCH_BYTES = 256, 1_000_000
RESULT_BYTES, ERROR_BYTES = 65536, 1024
POLL_WAIT = 30.0
CLAIM_AGE_MAX = 5.0  # The most that a task may lose of its timeout if the age of its claim is unknown.
SIGNAL_GRACE = 1.0  # How long handlers have to react to the stop signal before their tasks are released.
REPORT_GRACE = 2.0  # How long a stopping worker tries to reach the cluster after its grace period.
HUNG_LIMIT = 5.0  # A handler is hung if it is still running this long after its stop signal.
IDLE_PAUSE_MAX = 0.25  # The longest pause between two reads of a queue that has no task to claim.
TIMED_OUT = "the task's timeout is about to end"
UNREPORTED = "could not report task %s, which runs again when its lease has expired: %s"


@dataclass
class Report:
    tenure: Tenure
    field: str  # "done" or "failed"
    item: Json
    size: int
    alone: bool = False  # A node has rejected a batch with this report, so it is sent by itself to find the one at fault.


class Described(Exception):
    """A failure whose message is the task's complete error text."""


def describe(error: BaseException) -> str:
    return str(error) if isinstance(error, Described) else f"{type(error).__name__}: {error}"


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
    message = "".join(each if each.isprintable() else " " for each in describe(error)[:ERROR_BYTES])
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


def await_backlog(nodes: Nodes, queue: str, empty_claims: int) -> Flow[None]:
    """Returns when a claim is worth trying. That includes errors, because a worker may be allowed to claim but not to read."""
    arguments: Json = {"queue": queue}
    while True:
        yield min(0.001 * 2 ** min(empty_claims, 8), IDLE_PAUSE_MAX)  # A rate limit can hold back tasks that are ready.
        empty_claims += 1
        try:
            state = yield from flows.call(nodes, "queue.get", arguments)
        except Error as error:
            if not (isinstance(error, Refused) and error.code == "queue_not_found"):
                return
            state = {"ready": 0, "revision": 0}
        if state:
            if state["ready"] and not state["paused"]:
                return
            arguments |= {"since": state["revision"], "wait": POLL_WAIT}


class Worker:
    """With several queues, it claims from them in turn, and watches the empty ones with reads, which need no slot."""

    def __init__(self, engine: Engine, queues: str | Sequence[str], handle: Callable[[Tenure], Awaitable[Any]], concurrency: int,
                 worker: str | None, ttl: Duration | None, grace: Duration, on_hung: OnHung,
                 max_stall: Duration | None = None, home: Post | None = None) -> None:
        self.queues = [queues] if isinstance(queues, str) else list(dict.fromkeys(queues))  # In the order of their turns.
        if concurrency < 1:
            raise ValueError("concurrency must be at least 1")
        if not self.queues:
            raise ValueError("a worker needs at least one queue")
        if on_hung not in get_args(OnHung):
            raise ValueError(f'on_hung must be "wait", "free" or "stop", not {on_hung!r}')
        self.engine, self.nodes, self.handle, self.on_hung = engine, engine.nodes, handle, on_hung
        self.claim: Json = {"worker": worker or socket.gethostname(), "ttl": None if ttl is None else seconds(ttl)}
        self.concurrency, self.grace = concurrency, seconds(grace)
        self.max_stall, self.home = stall_limit(max_stall), home
        self.running: dict[Tenure, asyncio.Task[None]] = {}
        self.reports: list[Report] = []
        self.unreported: dict[Tenure, Slot | None] = {}  # The standby renews these, because other handlers can delay a report.
        self.reserved = 0  # Slots for which a claim is in flight.
        self.changed = asyncio.Event()
        self.stopping = asyncio.Event()
        self.polls: dict[str, asyncio.Task[None]] = {}
        self.empty_claims = dict.fromkeys(self.queues, 0)  # Since the last claim that returned tasks.
        self.grace_end = 0.0
        self.handling: dict[Tenure, float] = {}  # When each running handler counts as hung, or 0 before its stop signal.
        self.finished = False
        self.error: Exception | None = None

    async def run(self, stop: Callable[[], Awaitable[object]]) -> None:
        """Cancelling this coroutine stops the worker without a grace period."""
        dispatcher = asyncio.create_task(self._dispatch())
        stops = [asyncio.ensure_future(stop()), asyncio.ensure_future(self.stopping.wait())]
        watchdog = asyncio.create_task(self._watch_handlers())
        try:
            await asyncio.wait(stops, return_when=asyncio.FIRST_COMPLETED)
            self._stop_claiming()
            grace_end = now() + self.grace
            if self.running:
                await asyncio.wait(self.running.values(), timeout=self.grace)
            self.grace_end = grace_end
        finally:
            for each in (*stops, watchdog):
                each.cancel()
            self._stop_claiming()
            await asyncio.shield(self._finish(dispatcher))
        if self.error:
            raise self.error

    def _stop_claiming(self) -> None:
        self.stopping.set()
        for poll in self.polls.values():
            poll.cancel()
        for tenure in self.running:
            tenure.ask_to_yield()

    async def _finish(self, dispatcher: asyncio.Task[None]) -> None:
        for tenure in self.running:
            tenure.lose("the worker is stopping")
        if self.running:
            await asyncio.wait(self.running.values(), timeout=SIGNAL_GRACE)
        abandoned, self.running = self.running, {}
        for tenure in abandoned:
            if tenure in self.handling:
                log.warning("the handler of task %s ignores its stop signal; releasing the task", tenure.name)
            self.engine.drop(tenure)
        self.finished = True
        self.changed.set()
        releases = [asyncio.create_task(self.engine.streams.run(flows.release(self.nodes, tenure))) if tenure in self.handling
                    else attempt for tenure, attempt in abandoned.items()]
        pending: list[asyncio.Task[Any]] = [dispatcher, *releases]
        try:
            await asyncio.wait_for(asyncio.gather(*pending), max(self.grace_end - now(), 0) + REPORT_GRACE)
        except TimeoutError:
            log.warning("the worker stops without having reached the cluster; its tasks run again when their leases have expired")
        finally:
            for slot in self.unreported.values():
                standby.remove(slot)

    async def _watch_handlers(self) -> None:
        while True:
            await asyncio.sleep(HUNG_LIMIT / 10)
            for tenure, hung_at in self.handling.items():
                if tenure.reason is not None and not hung_at:
                    self.handling[tenure] = now() + HUNG_LIMIT
                elif hung_at and now() >= hung_at:
                    self.handling[tenure] = math.inf
                    self._hung(tenure)

    def _hung(self, tenure: Tenure) -> None:
        problem = f"the handler of task {tenure.name} ignores its stop signal ({tenure.reason})"
        action = {"wait": "it keeps its slot until it returns", "free": "freeing its slot", "stop": "stopping the worker"}
        log.warning("%s; %s", problem, action[self.on_hung])
        if self.on_hung == "stop":
            self.error = self.error or Error(problem)
            self.stopping.set()
        if self.on_hung != "wait":
            self.engine.drop(tenure)
            self.running.pop(tenure, None)
            self.changed.set()

    def withhold(self, slots: int) -> None:
        """Takes slots out of use, or returns them if the number is negative."""
        self.reserved += slots
        self.changed.set()

    def _free_slots(self) -> int:
        return 0 if self.stopping.is_set() else min(max(self.concurrency - len(self.running) - self.reserved, 0), BATCH_ITEMS)

    async def _dispatch(self) -> None:
        """Reports results together with a claim that does not wait. A claim that waits runs concurrently with the reports."""
        while self.reports or not self.finished:
            self.changed.clear()
            if self.reports:
                await self._report()
            elif (slots := self._free_slots()) and len(self.queues) > 1 and (queue := self._next_queue()) is not None:
                await self._exchange(queue, "queue.claim", self.claim | {"max": slots}, slots)
            else:
                if slots and not self.polls:
                    self._poll(self.queues[0])
                await self.changed.wait()

    def _next_queue(self) -> str | None:
        if len(self.queues) == 1:
            return self.queues[0]
        return next((queue for queue in self.queues if queue not in self.polls), None)

    def _note_backlog(self, queue: str, had_tasks: bool) -> None:
        self.empty_claims[queue] = 0 if had_tasks else self.empty_claims[queue] + 1
        if not had_tasks and len(self.queues) > 1 and not self.stopping.is_set():
            self._poll(queue)

    def _poll(self, queue: str) -> None:
        self.polls[queue] = asyncio.create_task(self._wait_for_tasks(queue))

    async def _wait_for_tasks(self, queue: str) -> None:
        try:
            if len(self.queues) > 1:
                await self.engine.streams.run(await_backlog(self.nodes, queue, self.empty_claims[queue]))
            elif slots := self._free_slots():
                await self._exchange(queue, "queue.claim", self.claim | {"max": slots, "wait": POLL_WAIT}, slots)
        finally:
            del self.polls[queue]
            self.changed.set()

    async def _report(self) -> None:
        batch, others, self.reports = self.reports[:1], self.reports[1:], []
        size, alone, queue = batch[0].size, batch[0].alone, batch[0].tenure.arguments["queue"]
        for each in others:
            if alone or each.alone or each.tenure.arguments["queue"] != queue or len(batch) == BATCH_ITEMS or size >= BATCH_BYTES:
                self.reports.append(each)
            else:
                batch.append(each)
                size += each.size
        slots = 0 if alone or queue != self._next_queue() else self._free_slots()
        arguments: Json = {field: [each.item for each in batch if each.field == field] or None for field in ("done", "failed")}
        arguments["claim"] = self.claim | {"max": slots} if slots else None
        try:
            if not await self._exchange(queue, "queue.next", arguments, slots):
                self.reports += [each for each in batch if now() < each.tenure.expires_at and not self.stopping.is_set()]
        except Refused as error:
            self._isolate(batch, error)
        finally:
            for each in batch:
                standby.remove(self.unreported.pop(each.tenure, None))

    def _isolate(self, batch: list[Report], error: Refused) -> None:
        """A report that the node rejects affects only its own task."""
        for report in batch:
            if not report.alone:
                self.reports.append(replace(report, alone=True))
            elif report.field == "done":
                self.reports.append(report_of(report.tenure, None, unstorable(error)))
            else:
                log.warning(UNREPORTED, report.tenure.name, error)

    async def _exchange(self, queue: str, operation: str, arguments: Json, slots: int) -> bool:
        """Sends a request that may claim tasks, and starts their handlers. Returns False if it should be repeated.

        It raises Refused if the node finds a report invalid."""
        request, lease, started = Request(operation, arguments | {"queue": queue}), None, False
        request.urgent = True
        if slots:
            self.queues.remove(queue)
            self.queues.append(queue)
        self.reserved += slots
        try:
            start = now()
            reply = await self.engine.streams.run(self.nodes.send(request))
            result = reply.value or {}  # A truncated replay has no tasks, so its claim is undone below.
            for each in result.get("finished", []):
                if each["code"] == "claim_lost":
                    log.warning("the result of task %s/%s was discarded, because its claim had ended", queue, each["id"])
            lease = result.get("lease")
            tenures = [Tenure("task", f"{queue}/{task['id']}", request.arguments, task, reply.sent)
                       for task in result.get("tasks", [])]
            if self.engine.closed:
                self.stopping.set()
            if slots:
                self._note_backlog(queue, bool(tenures))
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
        except Closed:
            self.stopping.set()
        except Exception as error:
            if isinstance(error, Refused) and error.code == "queue_not_found":  # It was deleted, together with its tasks.
                await asyncio.sleep(0.2)
                return True
            if isinstance(error, Refused) and error.status == 410:
                return True  # An attempt whose response was lost was executed, and its claim has ended since.
            if isinstance(error, Refused) and error.status in (400, 413, 422) and operation == "queue.next":
                raise
            if isinstance(error, Refused) or not isinstance(error, Error):
                self.error = self.error or error
                self.stopping.set()
            else:
                log.warning("the worker for queue %r cannot reach the cluster and keeps trying: %s", queue, error)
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
        self.engine.keep(tenure, self.max_stall, self.home)
        self.running[tenure] = asyncio.create_task(self._attempt(tenure))

    async def _attempt(self, tenure: Tenure) -> None:
        result, error = None, None
        self.handling[tenure] = 0
        try:
            tenure.check()
            result = await self.handle(tenure)
        except (Exception, asyncio.CancelledError) as raised:
            error = raised
        del self.handling[tenure]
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
                self.unreported[tenure], tenure.slot = tenure.slot, None
        except (Error, TypeError, ValueError) as failure:
            log.warning(UNREPORTED, tenure.name, failure)
        finally:
            tenure.lose("the attempt has ended")
            self.running.pop(tenure, None)
            self.changed.set()
