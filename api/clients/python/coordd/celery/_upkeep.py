"""What a consumer does periodically: it reports dead tasks, and deletes the parts of finished messages."""

import json
import logging
import os
import threading
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from datetime import datetime
from itertools import takewhile
from typing import Any

import coordd

from . import _attachments as attachments
from . import _bulk as bulk
from ._cluster import DURATION_MAX, Cluster
from ._deadlines import WHOLE_OUTAGE, within

Json = dict[str, Any]
log = logging.getLogger("coordd")
LOCK_TTL = 60
NEWEST_DEAD = {"state": "dead", "order": "newest"}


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

    def queries(self) -> list[Json]:
        """Returns the reads whose results `may_have_news` takes."""
        return [{"op": "kv.get", "key": self._position},
                {"op": "queue.list_tasks", "queue": self._queue, "limit": 20, **NEWEST_DEAD}]

    def may_have_news(self, position: Json, page: Json) -> bool:
        if position:
            self._time, self._ids = json.loads(position["value"])
        tasks = page.get("tasks", [])
        return any(map(self._is_new, tasks)) or bool(page.get("cursor")) and all(_time_of(task) >= self._time for task in tasks)

    def _is_new(self, task: Json) -> bool:
        return _time_of(task) > self._time or _time_of(task) == self._time and task["id"] not in self._ids

    def _unreported(self) -> list[Json]:
        if entry := self._cluster.get(self._position):
            self._time, self._ids = json.loads(entry.value)
        recent = takewhile(lambda task: _time_of(task) >= self._time, self._cluster.tasks(self._queue, **NEWEST_DEAD))
        return list(filter(self._is_new, recent))[::-1]

    def report(self, on_death: Callable[[Json], object]) -> None:
        """One worker reports at a time. If it dies, another one repeats at most its last report.

        Each report therefore needs its own requests. A message that Celery has rejected needs no report."""
        cluster = self._cluster
        if not (self._unreported() and (revision := cluster.reserve(self._lock, LOCK_TTL))):
            return
        tasks = self._unreported()
        for task in tasks:
            self._time, self._ids = _time_of(task), [task["id"], *(self._ids if _time_of(task) == self._time else ())]
            rejected = task["dead_reason"] == "permanent"
            if rejected and task is not tasks[-1]:
                continue
            with within(WHOLE_OUTAGE):
                revision = cluster.put(self._lock, "", ttl=LOCK_TTL, if_match=revision)
                if not rejected and (stored := cluster.task(self._queue, task["id"])).get("state") == "dead":
                    on_death(stored)
                cluster.put(self._position, json.dumps([self._time, self._ids]), ttl=DURATION_MAX)
        cluster.delete(self._lock, if_match=revision)


def _report_deaths(cluster: Cluster, names: Collection[str], since: float, on_death: Callable[[Json], object]) -> None:
    queues = [Deaths(cluster, each["queue"], since)
              for each in cluster.pages("queue.list", "queues", prefix=os.path.commonprefix(list(names)))
              if each["dead"] and each["queue"] in names]
    results = bulk.read(cluster, [query for each in queues for query in each.queries()])
    for each in queues:
        if each.may_have_news(next(results), next(results)):
            each.report(on_death)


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
                _report_deaths(cluster, names, since, on_death)
        except (coordd.Unavailable, coordd.Unknown):
            pass  # The consumer logs the outage.
        except Exception:
            log.exception("could not process the finished tasks; trying again in %g s", interval)
