"""Middleware, enqueuing, and waiting for results. This module does no I/O."""

import asyncio
import math
import random
import weakref
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any

from . import _flows as flows
from . import _task_keys as task_keys
from ._grants import BaseTask, Fence
from ._pin import Pin
from ._retry import Flow, Nodes
from ._time import Duration, now, seconds
from ._wire import Json, batch_item
from .errors import Closed, Error, Refused, TaskFailed, Unavailable, Unknown

BATCH_ITEMS, BATCH_BYTES, BATCH_DEPENDENCIES = 1000, 1_400_000, 10_000
ORDERED_CALLS = 64  # Ordered enqueues take one round trip each, so further ones of a group bypass them and are batched.
RESULT_CONNECTIONS = 32  # Further callers that wait for a result poll for it,
RESULT_POLLS = 1000  # together at most about this often per second.


@dataclass
class Message:
    """A task that is about to be enqueued. Middleware may change it, and finds its `id` afterwards."""

    queue: str
    payload: Any
    headers: dict[str, str]
    options: Json
    id: str = ""
    deduplicated: bool = False
    replaced: bool = False
    named: bool = False  # It is a call of a named task.


class Middleware:
    """Override either method with a context manager. The same middleware serves blocking and asyncio code."""

    def enqueue(self, message: Message) -> AbstractContextManager[object]:
        """Surrounds the request that enqueues the task."""
        return nullcontext()

    def handle(self, task: BaseTask[Any]) -> AbstractContextManager[object]:
        """Surrounds the call of the handler."""
        return nullcontext()


def message(queue: str, arguments: Mapping[str, Any]) -> Message:
    options = dict(arguments)
    return Message(queue, options.pop("payload", None), dict(options.pop("headers", None) or {}), options)


@contextmanager
def enqueuing(middleware: Sequence[Middleware], messages: Sequence[Message]) -> Iterator[None]:
    with ExitStack() as stack:
        for each in messages:
            for layer in middleware:
                stack.enter_context(layer.enqueue(each))
        yield
    if not all(each.id for each in messages):
        raise Error("enqueuing failed, and a middleware suppressed the error")


@contextmanager
def handling(middleware: Sequence[Middleware], task: BaseTask[Any]) -> Iterator[None]:
    with ExitStack() as stack:
        for layer in middleware:
            stack.enter_context(layer.handle(task))
        yield


def _fields(each: Message) -> Json:
    fields = each.options | {"payload": each.payload, "headers": each.headers or None}
    return fields | {"named": True} if each.named and _debounces(each) else fields  # The node then compares the names.


def _debounces(each: Message) -> bool:
    return each.options.get("debounce") is not None


def _replaces(each: Message) -> bool:
    return each.options.get("duplicate") == "replace"


def _keyed(messages: Sequence[Message], start: int, end: int) -> Iterator[task_keys.Keyed]:
    """Yields the named tasks of one request that can be deduplicated."""
    for position, each in enumerate(messages[start:end], 1):
        key, name = each.options.get("key"), each.named and task_keys.name_of(each.payload)
        if key and name and each.options.get("dedup") != "off":
            after = [_dependency(str(id), messages, start) for id in each.options.get("after") or ()]
            yield task_keys.Keyed(name, str(key), each.id, _replaces(each), f"#{position}", after)


def _before_sending(nodes: Nodes, messages: Sequence[Message], start: int, end: int) -> Flow[None]:
    if any(map(_replaces, messages[start:end])):
        yield from task_keys.check_replacements(nodes, messages[start].queue, list(_keyed(messages, start, end)))


def _after_sending(nodes: Nodes, messages: Sequence[Message], responses: Sequence[Json]) -> Flow[None]:
    for each, response in zip(messages, responses, strict=True):
        each.id, each.deduplicated = response["id"], bool(response.get("deduplicated"))
        # A cluster of 0.10.0 does not report a replacement.
        each.replaced = each.deduplicated and response.get("replaced", _replaces(each) and response["state"] != "claimed")
    if dropped := [each for each in messages if each.deduplicated and not each.replaced]:
        yield from task_keys.check_holders(nodes, messages[0].queue, list(_keyed(dropped, 0, len(dropped))))


def enqueue(nodes: Nodes, each: Message, key: str | None, fence: Fence) -> Flow[None]:
    yield from _before_sending(nodes, [each], 0, 1)
    response = yield from flows.call(nodes, "queue.enqueue", _fields(each) | {"queue": each.queue}, None, key, fence)
    yield from _after_sending(nodes, [each], [response])


class _Group(asyncio.Lock):
    calls = failures = 0


_groups: "weakref.WeakValueDictionary[object, _Group]" = weakref.WeakValueDictionary()


async def in_order(run: Callable[[Flow[None]], Awaitable[None]], each: Message, flow: Flow[None]) -> None:
    """Sends concurrent enqueues for one task group or debounced key in the order of their calls. `run` is a client's method."""
    kind = "key" if _debounces(each) else "group"
    if not (name := each.options.get(kind)):
        return await run(flow)
    group = _groups.setdefault((run, asyncio.get_running_loop(), each.queue, kind, str(name)), _Group())
    if group.calls >= ORDERED_CALLS and kind == "group":
        return await run(flow)
    failures = group.failures
    group.calls += 1
    try:
        async with group:
            if group.failures == failures:
                return await run(flow)
    except (Unavailable, Unknown):
        group.failures += 1
        raise
    finally:
        group.calls -= 1
    raise Unavailable(f"the task was not enqueued, because an earlier task of the {kind} {name!r} got no response")


def _dependency(name: str, messages: Sequence[Message], start: int) -> str:
    """Translates a position such as "#1" in the whole list for the request that begins at `start`."""
    if not (name.startswith("#") and name[1:].isdecimal() and (position := int(name[1:]))):
        return name
    return messages[position - 1].id if position <= start else f"#{position - start}"


def enqueue_many(nodes: Nodes, messages: Sequence[Message], key: str | None, fence: Fence) -> Flow[None]:
    def item(position: int, start: int) -> bytes:
        if (after := messages[position].options.get("after")) and start:
            return batch_item(_fields(messages[position]) | {"after": [_dependency(each, messages, start) for each in after]})
        return items[position]

    def send(start: int, end: int, key: str | None) -> Flow[None]:
        response = None
        try:
            yield from _before_sending(nodes, messages, start, end)
            response = yield from flows.call(nodes, "queue.enqueue", {"queue": messages[start].queue}, None, key, fence,
                                             items=[item(position, start) for position in range(start, end)])
            return (yield from _after_sending(nodes, messages[start:end], response["tasks"]))
        except Error as error:
            if not (isinstance(error, Refused) and error.code == "body_too_large" and end - start > 1):
                enqueued = f"The first {end} of {len(messages)} tasks were enqueued, except for the duplicates"
                if response and isinstance(error, Unavailable):  # That error would report that nothing was executed.
                    raise Unknown(f"{enqueued}, whose names could not be checked.", key_of_list) from error
                if response:
                    error.add_note(f"{enqueued}.")
                elif start:
                    error.add_note(f"The first {start} of {len(messages)} tasks were enqueued.")
                raise
        yield from send(start, middle := (start + end) // 2, key and f"{key}-a")
        yield from send(middle, end, key and f"{key}-b")

    items = [batch_item(_fields(each)) for each in messages]  # A value that is not JSON fails before the first request.
    start, key_of_list = 0, key
    while start < len(messages):
        queue, end, size, dependencies = messages[start].queue, start, 0, 0
        while end < min(len(messages), start + BATCH_ITEMS) and messages[end].queue == queue:
            size += len(item(end, start))
            dependencies += len(messages[end].options.get("after") or ())
            if (size > BATCH_BYTES or dependencies > BATCH_DEPENDENCIES) and end > start:
                break
            end += 1
        yield from send(start, end, f"{key}/{start}" if key and start else key)
        start = end


def cancel(nodes: Nodes, queue: str, id: str, reason: str | None, grace: Duration | None) -> Flow[bool]:
    try:
        yield from flows.call(nodes, "queue.cancel", {"queue": queue, "id": id, "reason": reason, "grace": grace})
    except Refused as error:
        if error.code != "task_over":
            raise
        return False
    return True


def result(nodes: Nodes, queue: str, id: str, wait: Duration | None) -> Flow[Any]:
    end, me, closings = math.inf if wait is None else now() + seconds(wait), object(), nodes.closings
    pin, first = Pin(), True  # The first read does not wait, so that it learns the cluster.
    try:
        nodes.result_waiters.add(me)
        while closings == nodes.closings:
            polling = len(nodes.result_waiters) > RESULT_CONNECTIONS
            left = 0 if polling or first else min(max(end - now(), 0), flows.WAIT_MAX)
            task = yield from flows.call(nodes, "queue.get_task", {"queue": queue, "id": id, "wait": left or None}, pin=pin)
            first = False
            if task and task.get("result_truncated"):
                raise Error(f"task {queue}/{id} is done, but its result is truncated; queue.get_task returns the stored part")
            if task and task["state"] == "done":
                return task["result"]
            if task and task["state"] in ("dead", "cancelled", "expired"):
                raise TaskFailed(task)
            if now() >= end:
                raise TimeoutError(f"task {queue}/{id} has not finished yet")
            if polling:
                yield max(0, min(end - now(), random.uniform(1, 2) * len(nodes.result_waiters) / RESULT_POLLS))
        raise Closed
    except Refused as error:
        if error.code == "task_not_found":
            error.problem["detail"] = (f"task {queue}/{id} does not exist; the queue's retain_done and retain_max limit "
                                       "how long a finished task is kept")
        raise
    finally:
        nodes.result_waiters.discard(me)
