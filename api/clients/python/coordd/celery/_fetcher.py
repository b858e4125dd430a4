"""Claims single tasks without waiting, for kombu's `get`."""

import socket
from contextlib import suppress
from typing import Any

import coordd

from .. import _flows as flows
from .._grants import Tenure
from .._pin import Pin
from .._time import Duration, now
from ._cluster import Cluster
from ._deadlines import FAILOVER, within


class Fetcher:
    """Like a Consumer, it renews each task until `complete`, `fail` or `close` is called."""

    def __init__(self, cluster: Cluster, ttl: Duration | None) -> None:
        self._cluster, self._ttl = cluster, ttl
        self._tasks: set[coordd.Task] = set()

    def _call(self, pin: Pin, operation: str, arguments: dict[str, Any]) -> Any:
        return self._cluster._run(flows.call(self._cluster._nodes, operation, arguments, pin=pin))

    def claim(self, queue: str) -> coordd.Task | None:
        client, sent, pin = self._cluster.background, now(), Pin()
        claimed = self._call(pin, "queue.claim", {"queue": queue, "ttl": self._ttl, "worker": socket.gethostname()})
        for data in claimed["tasks"]:
            tenure = Tenure("task", f"{queue}/{data['id']}", {"queue": queue}, data, sent, pin)
            tenure.persist()
            client._engine.keep(tenure, None, None)
            self._tasks.add(task := coordd.Task(client, tenure))
            return task
        return None

    def complete(self, task: coordd.Task) -> None:
        self._end(task, "queue.complete")

    def fail(self, task: coordd.Task, error: Exception) -> None:
        if isinstance(error, coordd.Release):
            self._end(task, "queue.release")
        else:
            self._end(task, "queue.fail", error=str(error)[:200], permanent=isinstance(error, coordd.Permanent))

    def _end(self, task: coordd.Task, operation: str, **arguments: object) -> None:
        self._tasks.discard(task)
        self._cluster.background._engine.drop(task._tenure)
        task._tenure.lose("the attempt has ended")
        if not task._tenure.inherited:
            self._call(task._tenure.pin, operation, {"queue": task.queue, "id": task.id, "token": task.token, **arguments})

    def close(self) -> None:
        with within(FAILOVER):
            for task in list(self._tasks):
                with suppress(coordd.Error):  # The claim then expires.
                    self.fail(task, coordd.Release())
