"""Calls one operation for many objects, without a round trip for each. This module does no I/O."""

from collections.abc import Sequence
from typing import Any

from . import _flows as flows
from . import _warnings as warnings
from ._batches import BATCH_CALLS
from ._pin import Pin
from ._retry import Flow, Nodes
from ._wire import BATCH, Json, batch_item
from .errors import Refused

CONCLUSIVE = (404, 409)  # A call that has failed with any other status is repeated singly.


def call_many(nodes: Nodes, operation: str, calls: Sequence[Json], pin: Pin | None = None) -> Flow[list[Any]]:
    """Returns the response to each call, or its Refused error. The calls run in no particular order."""
    outcomes: list[Any] = []
    for start in range(0, len(calls), BATCH_CALLS):
        outcomes += yield from _call_batch(nodes, operation, calls[start:start + BATCH_CALLS], pin)
    return outcomes


def _call_batch(nodes: Nodes, operation: str, calls: Sequence[Json], pin: Pin | None) -> Flow[list[Any]]:
    if len(calls) == 1:
        return [(yield from _call_singly(nodes, operation, calls[0], pin))]
    try:
        response = yield from flows.call(nodes, BATCH, {"requests": [each | {"op": operation} for each in calls]}, pin=pin)
    except Refused:  # The batch is too large, or a proxy does not forward it.
        first = yield from _call_batch(nodes, operation, calls[:len(calls) // 2], pin)
        return first + (yield from _call_batch(nodes, operation, calls[len(first):], pin))
    warnings.report_items([operation] * len(calls), response["responses"])
    outcomes = []
    for call, part in zip(calls, response["responses"], strict=True):
        if part["status"] < 300:
            outcomes.append(part["body"])
        elif part["status"] in CONCLUSIVE and not part["body"].get("retryable"):
            outcomes.append(Refused(part["body"]))
        else:
            outcomes.append((yield from _call_singly(nodes, operation, call, pin, part.get("idempotency_key"))))
    return outcomes


def _call_singly(nodes: Nodes, operation: str, call: Json, pin: Pin | None, key: str | None = None) -> Flow[Any]:
    items = None
    if operation == "queue.enqueue_many":  # Outside a batch, it is queue.enqueue with an array as its body.
        operation, call, items = "queue.enqueue", {"queue": call["queue"]}, [batch_item(each) for each in call["tasks"]]
    try:
        return (yield from flows.call(nodes, operation, call, key=key, items=items, pin=pin))
    except Refused as error:
        return error
