"""The tasks of one channel, from their claims to their acknowledgements."""

import threading
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

import coordd

from .._grants import Tenure
from .._time import seconds
from . import _messages as messages
from . import _upkeep as upkeep
from ._backlog import Backlog
from ._cluster import Cluster
from ._fetcher import Fetcher
from ._inbox import Inbox
from ._options import DEFAULT_TTL, BrokerOptions
from ._revocations import BATCH, Revocations

Json = dict[str, Any]
UNLIMITED_PREFETCH = 1000
UPKEEP_MIN, UPKEEP_MAX = 1.0, 10.0


class Disconnected(coordd.Error):
    """Makes a worker discard the messages that it has not started, and connect again."""


class Worker(Protocol):
    """The Celery worker that consumes from a channel."""

    cancels_tasks: bool  # It stops its tasks when it is disconnected, so it must hear of an outage before their claims end.

    def on_revoked(self, celery_id: str) -> None: ...
    def on_death(self, task: Json) -> None: ...
    def may_run_tasks(self) -> bool: ...


@dataclass(eq=False)
class Delivery:
    task: coordd.Task
    fields: Json
    cluster: str  # A different cluster repeats IDs and tokens, so the tag includes it.
    fetched: bool = False
    revoked: bool = False
    error: Exception | None = None  # Why it could not be loaded.
    crash: str = ""  # Why the process that ran the task has died.

    @property
    def tag(self) -> str:
        return f"{self.task.id}/{self.task.token}/{self.cluster}"


class Deliveries:
    def __init__(self, cluster: Cluster, options: BrokerOptions, inbox: Inbox, deliver: Callable[[Delivery], None]) -> None:
        self._cluster, self._options, self._inbox, self._deliver = cluster, options, inbox, deliver
        self.worker: Worker | None = None
        self.unacknowledged: dict[str, Delivery] = {}
        self._queues: list[str] = []
        self._prefetch = 0
        self._unloaded: deque[Delivery] = deque()
        self._arrived: deque[Delivery] = deque()
        self._started: weakref.WeakSet[Tenure] = weakref.WeakSet()
        self._consumer: coordd.Consumer | None = None
        self._fetcher, self._revocations = Fetcher(cluster, options.ttl), Revocations(cluster)
        self._loading, self._closed = Backlog("load a message"), threading.Event()

    def configure(self, queues: list[str], prefetch: int) -> None:
        self._queues, self._prefetch = sorted(queues) if self._options.order == "sorted" else queues, prefetch
        if self._consumer:
            self._claim()
        elif queues and self._inbox.watched:
            self._inbox.post(self._claim)  # kombu adds one queue at a time, and the first claim must know all of them.

    def _claim(self) -> None:
        limit = len(self.unacknowledged) + 1 if self._one_by_one else self._prefetch or UNLIMITED_PREFETCH
        if self._consumer:
            self._consumer.update(self._queues, prefetch=limit)
        elif self._queues:
            ttl = self._options.ttl
            self._consumer = coordd.Consumer(self._cluster.background._engine, self._queues, self._on_claim, self.post_error,
                                             limit, ttl, None, None, strict=self._options.order != "round_robin",
                                             may_run=self._may_run)
            interval = min(max(seconds(ttl or DEFAULT_TTL) / 6, UPKEEP_MIN), UPKEEP_MAX)
            arguments = self._cluster, lambda: self._queues, self.worker and self.worker.on_death, interval, self._closed
            threading.Thread(target=upkeep.run, args=arguments, name="coordd-celery", daemon=True).start()

    @property
    def _one_by_one(self) -> bool:
        return not (self._prefetch or self.worker or self._inbox.watched)

    def demand(self) -> None:
        """The program is about to wait for a message. Without a prefetch limit, only this claims the next task."""
        if self._one_by_one or not self._consumer:
            self._claim()

    def _on_claim(self, tenure: Tenure) -> None:
        """Most tasks need no further request. The others are loaded in a thread, and later tasks wait behind them."""
        if not (self.worker and self.worker.cancels_tasks):
            tenure.persist()
        delivery = Delivery(task := coordd.Task(self._cluster.background, tenure), {}, tenure.pin.cluster)
        with suppress(*messages.MALFORMED):
            if not self._loading.weight and "format" not in task.payload:
                delivery.fields = messages.decode(self._cluster, task.payload, delivery.tag, task.attempt > 1)
                if not self.worker or self._is_not_revoked(delivery.fields):
                    self._post(delivery)
                    return
        self._unloaded.append(delivery)
        self._loading.add(self._load_next)

    def _load_next(self) -> None:
        """A round trip for each task would limit the rate of a worker, however many tasks it prefetches."""
        batch = [self._unloaded.popleft() for _ in range(min(len(self._unloaded), BATCH))]
        if not self._closed.is_set():
            for delivery in self._load(batch):
                self._post(delivery)

    def _is_not_revoked(self, fields: Json) -> bool:
        """The copy that replaces a revoked task has an ETA, and can arrive before the command."""
        return not fields["headers"].get("eta") and self._revocations.exclude(messages.celery_id(fields) or "")

    def _load(self, batch: list[Delivery]) -> list[Delivery]:
        doubtful: dict[Delivery, str] = {}
        for each in batch:
            try:
                each.fields = fields = messages.decode(self._cluster, each.task.payload, each.tag, each.task.attempt > 1)
                if self.worker and (celery_id := messages.celery_id(fields)) and not self._is_not_revoked(fields):
                    doubtful[each] = celery_id
            except (*messages.MALFORMED, coordd.Error) as error:
                each.error = error
        try:
            if tasks := [(celery_id, each.task) for each, celery_id in doubtful.items()]:
                for each, revoked in zip(doubtful, self._revocations.cover(tasks)):
                    each.revoked = revoked
        except (*messages.MALFORMED, coordd.Error) as error:
            for each in doubtful:
                each.error = error
        return batch

    def _post(self, delivery: Delivery) -> None:
        self._arrived.append(delivery)
        self._inbox.post(self._hand_over)

    def _hand_over(self) -> None:
        if not self._arrived:  # `fetch` has taken it.
            return
        delivery = self._arrived.popleft()
        if delivery.task.queue not in self._queues or not delivery.task._tenure.certain():
            self._holder(delivery).fail(delivery.task, coordd.Release())
            return
        if self._one_by_one and self._consumer:
            self._consumer.update([], prefetch=1)
        if self.worker and delivery.revoked:
            self.worker.on_revoked(messages.celery_id(delivery.fields) or "")
        self._deliver(delivery)

    def fetch(self, queue: str) -> Delivery | None:
        for delivery in list(self._arrived):
            if delivery.task.queue == queue and delivery.task._tenure.certain():
                self._arrived.remove(delivery)
                return delivery
        task = self._fetcher.claim(queue)
        return self._load([Delivery(task, {}, task._tenure.pin.cluster, fetched=True)])[0] if task else None

    def _holder(self, delivery: Delivery) -> coordd.Consumer | Fetcher:
        return self._consumer if self._consumer and not delivery.fetched else self._fetcher

    def fail_unreadable(self, delivery: Delivery, error: Exception) -> None:
        if not isinstance(error, coordd.Error):
            error = coordd.Permanent(f"the payload is not a Celery message: {error!r}")
        self._holder(delivery).fail(delivery.task, error)

    def post_error(self, error: Exception) -> None:
        self._inbox.post(partial(self._on_error, error))

    def _on_error(self, error: Exception) -> None:
        """Reconnecting gives up all tasks, so it would repeat the healthy ones if only some are lost."""
        lost = {each.task.lost.is_set() for each in list(self.unacknowledged.values())}
        if not self._closed.is_set() and (not isinstance(error, coordd.Lost) or lost == {True}):
            raise Disconnected(str(error)) from error

    def may_start(self, tag: str) -> bool:
        """Returns False if another worker may have received the task."""
        if not (delivery := self.unacknowledged.get(tag)):
            return True
        self._started.add(delivery.task._tenure)  # This precedes the check, because another thread may be closing the channel.
        return not self._closed.is_set() and delivery.task._tenure.certain()

    def _may_run(self, tenure: Tenure) -> bool:
        return tenure in self._started and bool(self.worker and self.worker.may_run_tasks())

    def acknowledge(self, tag: str) -> None:
        if delivery := self.unacknowledged.pop(tag, None):
            self._holder(delivery).complete(delivery.task)

    def reject(self, tag: str, requeue: bool) -> None:
        if delivery := self.unacknowledged.pop(tag, None):
            again = coordd.Retry(delivery.crash) if delivery.crash else coordd.Release()
            self._holder(delivery).fail(delivery.task, again if requeue else coordd.Permanent("the worker rejected the message"))

    def close(self) -> None:
        self._closed.set()
        self._queues = []
        self._fetcher.close()
        if self._consumer:
            self._consumer.close()
