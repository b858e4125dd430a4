"""What a consumer does periodically: it reports dead tasks, and deletes the parts of finished messages."""

import json
import logging
import os
import threading
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from datetime import datetime
from typing import Any

import coordd

from . import _attachments as attachments
from ._cluster import DURATION_MAX, Cluster
from ._deadlines import WHOLE_OUTAGE, within

Json = dict[str, Any]
log = logging.getLogger("coordd")
LOCK_TTL = 60


def _time_of(task: Json) -> float:
    return datetime.fromisoformat(task["since"]).timestamp()


def _first_start(cluster: Cluster, started: float) -> float:
    """Returns when the workers of this namespace began to report deaths.

    Operators have dealt with earlier dead tasks, or can still redrive them, so their error callbacks must not run now."""
    key = cluster.key("upkeep", "since")
    if entry := cluster.get(key):
        return float(entry.text)
    cluster.put(key, str(started))
    return started


class Deaths:
    """The dead tasks of one queue. A key has the time of the last reported death, and the IDs that were reported for it."""

    def __init__(self, cluster: Cluster, queue: str, since: float) -> None:
        self._cluster, self._queue = cluster, queue
        self._position, self._lock = cluster.key("deaths", queue), cluster.key("upkeep", "deaths", queue)
        self._time = since
        self._ids: list[str] = []

    def _unreported(self) -> list[Json]:
        if entry := self._cluster.get(self._position):
            self._time, self._ids = json.loads(entry.value)
        found = []
        for task in self._cluster.tasks(self._queue, state="dead", order="newest", limit=20):
            if _time_of(task) < self._time:
                break
            if _time_of(task) > self._time or task["id"] not in self._ids:
                found.append(task)
        return found[::-1]

    def report(self, on_death: Callable[[Json], object]) -> None:
        """One worker reports at a time. If it dies, another one repeats at most its last report."""
        cluster = self._cluster
        if not (self._unreported() and (revision := cluster.reserve(self._lock, LOCK_TTL))):
            return
        for task in self._unreported():
            with within(WHOLE_OUTAGE):
                revision = cluster.put(self._lock, "", ttl=LOCK_TTL, if_match=revision)
                # Celery has already dealt with a message that it has rejected.
                stored = None if task["dead_reason"] == "permanent" else cluster.task(self._queue, task["id"])
                if stored and stored["state"] == "dead":
                    on_death(stored)
                self._time, self._ids = _time_of(task), [task["id"], *(self._ids if _time_of(task) == self._time else ())]
                cluster.put(self._position, json.dumps([self._time, self._ids]), ttl=DURATION_MAX)
        cluster.delete(self._lock, if_match=revision)


def run(cluster: Cluster, queues: Callable[[], Collection[str]], on_death: Callable[[Json], object] | None, interval: float,
        stop: threading.Event) -> None:
    started, since = time.time(), None
    if on_death:  # A poison task may kill this worker before the first interval ends.
        with suppress(coordd.Error):
            since = _first_start(cluster, started)
    while not stop.wait(interval):
        try:
            attachments.collect(cluster, interval)
            if on_death and (names := queues()):
                since = since or _first_start(cluster, started)
                for queue in cluster.pages("queue.list", "queues", prefix=os.path.commonprefix(list(names))):
                    if queue["dead"] and queue["queue"] in names:
                        Deaths(cluster, queue["queue"], since).report(on_death)
        except (coordd.Unavailable, coordd.Unknown):
            pass  # The consumer logs the outage.
        except Exception:
            log.exception("could not process the finished tasks; trying again in %g s", interval)
