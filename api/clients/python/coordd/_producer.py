"""Middleware, enqueuing, and waiting for results. This module does no I/O."""

import math
import random
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any

from . import _flows as flows
from ._grants import BaseTask, Fence
from ._retry import Flow, Nodes
from ._time import Duration, now, seconds
from ._wire import Json, batch_item
from .errors import Closed, Error, TaskFailed

BATCH_ITEMS, BATCH_BYTES, BATCH_DEPENDENCIES = 1000, 1_400_000, 10_000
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
    return each.options | {"payload": each.payload, "headers": each.headers or None}


def enqueue(nodes: Nodes, each: Message, key: str | None, fence: Fence) -> Flow[None]:
    each.id = (yield from flows.call(nodes, "queue.enqueue", _fields(each) | {"queue": each.queue}, None, key, fence))["id"]


def _dependency(name: str, messages: Sequence[Message], start: int) -> str:
    """Translates a position such as "#1" in the whole list for the request that begins at `start`."""
    if not (name.startswith("#") and name[1:].isdecimal() and (position := int(name[1:]))):
        return name
    return messages[position - 1].id if position <= start else f"#{position - start}"


def enqueue_many(nodes: Nodes, messages: Sequence[Message], key: str | None, fence: Fence) -> Flow[None]:
    items = [batch_item(_fields(each)) for each in messages]  # A value that is not JSON fails before the first request.
    start = 0
    while start < len(messages):
        queue, end, size, dependencies = messages[start].queue, start, 0, 0
        while end < min(len(messages), start + BATCH_ITEMS) and messages[end].queue == queue:
            if (after := messages[end].options.get("after") or ()) and start:
                items[end] = batch_item(_fields(messages[end]) | {"after": [_dependency(x, messages, start) for x in after]})
            size, dependencies = size + len(items[end]), dependencies + len(after)
            if (size > BATCH_BYTES or dependencies > BATCH_DEPENDENCIES) and end > start:
                break
            end += 1
        try:
            response = yield from flows.call(nodes, "queue.enqueue", {"queue": queue}, None,
                                             f"{key}/{start}" if key and start else key, fence, items=items[start:end])
        except Error as error:
            if start:
                error.add_note(f"The first {start} of {len(messages)} tasks were enqueued.")
            raise
        for each, task in zip(messages[start:end], response["tasks"], strict=True):
            each.id = task["id"]
        start = end


def result(nodes: Nodes, queue: str, id: str, wait: Duration | None) -> Flow[Any]:
    end, me, closings = math.inf if wait is None else now() + seconds(wait), object(), nodes.closings
    try:
        nodes.result_waiters.add(me)
        while closings == nodes.closings:
            polling = len(nodes.result_waiters) > RESULT_CONNECTIONS
            left = 0 if polling else min(max(end - now(), 0), flows.WAIT_MAX)
            task = yield from flows.call(nodes, "queue.get_task", {"queue": queue, "id": id, "wait": left or None})
            if task and task["state"] == "done":
                return task["result"]
            if task and task["state"] in ("dead", "cancelled", "expired"):
                raise TaskFailed(task)
            if now() >= end:
                raise TimeoutError(f"task {queue}/{id} has not finished yet")
            if polling:
                yield max(0, min(end - now(), random.uniform(1, 2) * len(nodes.result_waiters) / RESULT_POLLS))
        raise Closed
    finally:
        nodes.result_waiters.discard(me)
