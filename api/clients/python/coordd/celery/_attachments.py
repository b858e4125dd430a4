"""Keeps the parts of a large message for as long as its task can run.

A task can end without its worker, for example by a purge. A record therefore names the task, and workers check the records."""

import json
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import coordd

from . import _bulk as bulk
from . import _large as large
from ._cluster import Cluster
from ._deadlines import WHOLE_OUTAGE

Json = dict[str, Any]
ENDED = ("done", "cancelled", "expired", None)  # A deleted task has no state.


def task_key(packed: Json) -> str:
    """The task has this key, by which it can be found if its producer has died before recording its ID."""
    return str(packed["parts"]).rpartition("/")[2]


def record(cluster: Cluster, packed: Json, queue: str, task_id: str | None) -> Json:
    """Returns the operation that assigns the parts to a task, or to one that is about to be enqueued."""
    value = json.dumps(packed | {"queue": queue, "id": task_id, "time": time.time()})
    return {"op": "kv.put", "key": cluster.key("attachments", task_key(packed)), "value": value}


def _may_have_task(cluster: Cluster, owner: Json) -> bool:
    """Checks a record without a task ID, and completes it if its producer has died."""
    if time.time() < owner["time"] + WHOLE_OUTAGE:
        return True
    for task in cluster.tasks(owner["queue"], key=task_key(owner), limit=1000):
        if task["state"] != "cancelled":
            cluster.apply([record(cluster, owner, owner["queue"], task["id"])])
            return True
    return False


def _unneeded(cluster: Cluster, entries: list[coordd.Entry]) -> Iterator[tuple[coordd.Entry, Json]]:
    owners = [json.loads(entry.value) for entry in entries]
    tasks = bulk.read(cluster, [{"op": "queue.get_task", "queue": each["queue"], "id": each["id"]}
                                for each in owners if each["id"]])
    for entry, owner in zip(entries, owners):
        if not (next(tasks).get("state") not in ENDED if owner["id"] else _may_have_task(cluster, owner)):
            yield entry, owner


def collect(cluster: Cluster, interval: float | None = None) -> None:
    """Deletes the parts that no task needs. With `interval`, only one worker does so in that time."""
    entries = cluster.entries(cluster.key("attachments", ""))
    if entries and (interval is None or cluster.reserve(cluster.key("upkeep", "attachments"), interval)):
        # The condition fails if the parts have just been assigned to a different task.
        deletions: list[bulk.Steps] = [[{"op": "kv.delete", "key": entry.key, "if_match": entry.revision},
                                        *({"op": "kv.delete", "key": key} for key in large.part_keys(owner))]
                                       for entry, owner in _unneeded(cluster, entries)]
        with suppress(coordd.Refused):  # The next collection tries again.
            bulk.apply_each(cluster, deletions)
