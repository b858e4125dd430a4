"""Reads and changes many objects in few round trips.

A transaction that only reads is served like any other read, without a log entry."""

import json
import operator
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, cast

import coordd

from .._keys import _entry
from .._retry import Nodes
from .._routing import RESPONSE_LIMIT
from .._wire import Request
from ._cluster import Cluster
from ._deadlines import ONE_ROUND, TimedNodes

Json = dict[str, Any]
Steps = list[Json]
Attempt = Callable[..., Any]  # It calls a function with the given arguments, for example under a deadline.
READS, READ_BYTES = 250, 256 << 10  # A larger response saves little time, and can time out on a slow link.
WRITES, WRITE_BYTES = 100, 128 << 10  # A node does nothing else while it applies a transaction.
NOT_FOUND = ("key_not_found", "queue_not_found", "task_not_found")
TOO_LARGE = ("senseless", "budget_exceeded", "body_too_large")  # The first code also reports that the results are too large.
DIVISIBLE = ("txn_refused", *TOO_LARGE)  # Some steps of the transaction may succeed without the others.


def _read_alone(cluster: Cluster, query: Json) -> Json:
    try:
        return dict(cluster._call(query["op"], {name: value for name, value in query.items() if name != "op"}))
    except coordd.Refused as error:
        if error.code not in NOT_FOUND:
            raise
        return {}


def _read_together(cluster: Cluster, queries: Sequence[Json]) -> list[Json]:
    """It does not retry, because the cause of a failure may be the size of the response."""
    _, limit = cast(TimedNodes, cluster._nodes)._times(time.monotonic())
    request = Request("txn", {"then": queries}, repeatable=True)
    return list(cluster._run(Nodes.send(cluster._nodes, request, ONE_ROUND, min(limit, RESPONSE_LIMIT))).value["results"])


def _read_page(cluster: Cluster, queries: Sequence[Json]) -> list[Json]:
    """Returns the results of the first queries, if not all fit in one response.

    A query that fails is repeated alone, which gives it the usual retries and errors."""
    while len(queries) > 1:
        try:
            results = _read_together(cluster, queries)
        except (coordd.Unavailable, coordd.Unknown):
            break
        except coordd.Refused as error:
            if error.code not in DIVISIBLE:
                raise
            queries = queries[:len(queries) // 2]
        else:
            return [each["result"] if each["status"] == 200 else {} if each["code"] in NOT_FOUND else _read_alone(cluster, query)
                    for query, each in zip(queries, results, strict=True)]
    return [_read_alone(cluster, queries[0])]


def pages(cluster: Cluster, queries: Sequence[Json], attempt: Attempt = operator.call) -> Iterator[list[Json]]:
    """Yields the results in order, one response at a time. The result for a missing object is empty."""
    start, size = 0, READS
    while start < len(queries):
        page = attempt(_read_page, cluster, queries[start:start + size])
        fitting = len(page) * READ_BYTES // len(json.dumps(page))
        start, size = start + len(page), max(min(2 * len(page), fitting, READS), 1)
        yield page


def read(cluster: Cluster, queries: Sequence[Json], attempt: Attempt = operator.call) -> Iterator[Json]:
    return chain.from_iterable(pages(cluster, queries, attempt))


def entries(cluster: Cluster, keys: Iterable[str], attempt: Attempt = operator.call) -> Iterator[coordd.Entry | None]:
    return (_entry(each) if each else None for each in read(cluster, [{"op": "kv.get", "key": key} for key in keys], attempt))


def transactions(changes: Iterable[Steps]) -> Iterator[list[Steps]]:
    """Groups the changes that fit in one transaction. A large change stays alone."""
    group: list[Steps] = []
    count = size = 0
    for steps in changes:
        length = len(json.dumps(steps))
        if group and (count + len(steps) > WRITES or size + length > WRITE_BYTES):
            yield group
            group, count, size = [], 0, 0
        group.append(steps)
        count, size = count + len(steps), size + length
    if group:
        yield group


def apply_once(cluster: Cluster, steps: Steps, idempotency_key: str | None) -> list[Json]:
    """Runs a transaction that must not be repeated. A retry gets no results if the stored response was truncated."""
    reply = cluster._run(cluster._nodes.send(Request("txn", {"then": steps}, key=idempotency_key)))
    return [] if "response_truncated" in reply.value else list(reply.value["results"])


def _apply_group(cluster: Cluster, group: list[Steps]) -> list[list[Json] | None]:
    try:
        results = iter(cluster.apply(list(chain.from_iterable(group))))
    except coordd.Refused as error:
        if len(group) > 1 and error.code in DIVISIBLE:
            return _apply_group(cluster, group[:len(group) // 2]) + _apply_group(cluster, group[len(group) // 2:])
        if error.code != "txn_refused":
            raise
        return [None]
    return [[next(results) for _ in steps] for steps in group]


def apply_each(cluster: Cluster, changes: Iterable[Steps]) -> list[list[Json] | None]:
    """Applies each change atomically, and returns its results, or None if one of its steps has failed.

    The changes must be independent, and harmless to repeat."""
    return [results for group in transactions(changes) for results in _apply_group(cluster, group)]
