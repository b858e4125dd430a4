"""Sends one message to its queues and subscribers."""

import json
import logging
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import coordd

from . import _attachments as attachments
from . import _bulk as bulk
from . import _large as large
from . import _messages as messages
from . import _revocations as revocations
from . import _runs as runs
from ._cluster import DURATION_MAX, Cluster
from ._exchanges import MESSAGE_TTL, SUBSCRIBERS, Bindings, Exchange

Json = dict[str, Any]


def _delay(headers: Json) -> float | None:
    """The worker checks the ETA too, so it handles a time without a zone, and the rest of a very long delay."""
    with suppress(KeyError, TypeError, ValueError):
        if (eta := datetime.fromisoformat(headers["eta"])).tzinfo:
            return min(max(eta.timestamp() - time.time(), 0), DURATION_MAX)
    return None


@dataclass
class _Copy:
    payload: Json
    idempotency_key: str | None = None  # Of a beat's run, or of a request that may have been executed.
    sent: bool = False


@dataclass
class _Transaction:
    """It enqueues the copies for several queues."""

    queues: list[str]
    steps: bulk.Steps
    idempotency_key: str | None = None  # Of a request that may have been executed.


@contextmanager
def _indexing(queue: str, task_id: str) -> Iterator[None]:
    try:
        yield
    except coordd.Error as error:  # The task exists, so its sender must not see a failure.
        logging.getLogger("coordd").warning("task %s/%s was enqueued, but not indexed: %s", queue, task_id, error)


class Publication:
    """It remembers its progress, so calling `send` again after an error creates no second task."""

    def __init__(self, cluster: Cluster, bindings: Bindings, message: Json, exchange: str, routing_key: str,
                 priority: int) -> None:
        self._cluster, self._bindings, self._routing_key, self._priority = cluster, bindings, routing_key, priority
        self._exchange = Exchange(cluster, exchange) if exchange else None
        self._payload = messages.encode(message)
        self.size = len(json.dumps(self._payload))
        large.check_size("message", self.size)
        self._celery_id, self._delay = messages.celery_id(message), _delay(message["headers"])
        self._revoked = revocations.revoked_by(message, exchange)
        self._copies: dict[str, _Copy] = {}
        self._transactions: deque[_Transaction] | None = None  # Those that have yet to be sent.
        self._run, self._task_name = runs.current() if self._celery_id else None, message["headers"].get("task")

    def send(self) -> None:
        revocations.store(self._cluster, self._revoked)
        queues = self._bindings.route(self._exchange, self._routing_key) if self._exchange else {self._routing_key}
        if self._celery_id and not queues:
            logging.getLogger("coordd").warning("task %r was discarded, because no queue is bound to its routing key %r",
                                                self._celery_id, self._routing_key)
        if self._transactions is None:
            self._transactions = deque(self._combine(sorted(queues - {SUBSCRIBERS})))
        while self._transactions:
            self._enqueue_together(self._transactions[0])
            self._transactions.popleft()
        for queue in queues:
            copy = self._copies[queue] = self._copies.get(queue) or _Copy(self._fit(queue), self._key_of_run(queue))
            if copy.sent:
                continue
            try:
                if queue != SUBSCRIBERS:
                    self._enqueue(self._cluster.queue(queue), copy)
                elif self._exchange:
                    self._exchange.broadcast(self._routing_key, copy.payload, copy.idempotency_key)
            except coordd.Unknown as error:
                copy.idempotency_key = error.idempotency_key
                raise
            except coordd.Refused as error:  # An earlier beat has sent this run, in a message with a different ID.
                if not (self._run and error.code == "idempotency_key_reused"):
                    raise
            copy.sent = True

    def _combine(self, queues: list[str]) -> Iterator[_Transaction]:
        """Omits each queue whose copy would be alone in its transaction. A beat's run has one idempotency key for each queue."""
        if len(queues) < 2 or self._run or self.size > min(bulk.WRITE_BYTES, large.PLAIN_MAX):
            return
        step = {"op": "queue.enqueue", "payload": self._payload, "priority": self._priority, "delay": self._delay}
        names = iter(queues)
        for group in bulk.transactions([step | {"queue": self._cluster.queue(queue)}] for queue in queues):
            transaction = _Transaction([next(names) for _ in group], [steps[0] for steps in group])
            if len(group) > 1:
                yield transaction

    def _enqueue_together(self, transaction: _Transaction) -> None:
        """If a queue rejects its copy, `send` enqueues the copies singly, and raises the error of that queue."""
        try:
            results = bulk.apply_once(self._cluster, transaction.steps, transaction.idempotency_key)
        except coordd.Unknown as error:
            transaction.idempotency_key = error.idempotency_key
            raise
        except coordd.Refused as error:
            # Of these errors, only txn_refused shows that an earlier attempt has had no effect either.
            if error.code not in (("txn_refused",) if transaction.idempotency_key else bulk.DIVISIBLE):
                raise
            return
        self._copies |= {queue: _Copy(self._payload, sent=True) for queue in transaction.queues}
        if results:  # The index has one task for each Celery ID.
            queue, task_id = transaction.steps[-1]["queue"], results[-1]["result"]["id"]
            with _indexing(queue, task_id):
                self._note_delayed(queue, task_id)

    def _note_delayed(self, queue: str, task_id: str) -> None:
        if self._celery_id and self._delay:
            revocations.note_delayed(self._cluster, self._celery_id, queue, task_id, self._delay)

    def _key_of_run(self, queue: str) -> str | None:
        return self._run.idempotency_key(self._task_name, queue) if self._run else None

    def _fit(self, queue: str) -> Json:
        if self.size <= large.PLAIN_MAX:
            return self._payload
        cluster = self._cluster
        packed, parts = large.split(json.dumps(self._payload).encode(), cluster.key(""))
        if parts and queue != SUBSCRIBERS:
            cluster.apply([attachments.record(cluster, packed, cluster.queue(queue), None)])
        large.write(cluster, packed, parts, MESSAGE_TTL if queue == SUBSCRIBERS else None)
        return packed

    def _enqueue(self, queue: str, copy: _Copy) -> None:
        cluster, key = self._cluster, attachments.task_key(copy.payload) if "parts" in copy.payload else None
        task_id = cluster.enqueue(queue, copy.payload, priority=self._priority, delay=self._delay, key=key,
                                  dedup=key and "off", idempotency_key=copy.idempotency_key,
                                  fence=self._run.term if self._run else None)
        with _indexing(queue, task_id):
            if key:
                cluster.apply([attachments.record(cluster, copy.payload, queue, task_id)])
            self._note_delayed(queue, task_id)
