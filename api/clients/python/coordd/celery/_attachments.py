"""Keeps the parts of a large message for as long as its task can run.

A task can end without its worker, for example by a purge. A record therefore names the task, and workers check the records."""

import json
import time
from contextlib import suppress
from typing import Any

import coordd

from . import _large as large
from ._cluster import Cluster
from ._deadlines import WHOLE_OUTAGE

Json = dict[str, Any]


def task_key(packed: Json) -> str:
    """The task has this key, by which it can be found if its producer has died before recording its ID."""
    return str(packed["parts"]).rpartition("/")[2]


def record(cluster: Cluster, packed: Json, queue: str, task_id: str | None) -> Json:
    """Returns the operation that assigns the parts to a task, or to one that is about to be enqueued."""
    value = json.dumps(packed | {"queue": queue, "id": task_id, "time": time.time()})
    return {"op": "kv.put", "key": cluster.key("attachments", task_key(packed)), "value": value}


def _is_needed(cluster: Cluster, owner: Json) -> bool:
    if not owner["id"]:
        if time.time() < owner["time"] + WHOLE_OUTAGE:
            return True
        for task in cluster.tasks(owner["queue"], key=task_key(owner), limit=1000):
            if task["state"] != "cancelled":
                cluster.apply([record(cluster, owner, owner["queue"], task["id"])])
                return True
        return False
    stored = cluster.task(owner["queue"], owner["id"])
    return bool(stored and stored["state"] not in ("done", "cancelled", "expired"))


def collect(cluster: Cluster, interval: float | None = None) -> None:
    """Deletes the parts that no task needs. With `interval`, only one worker does so in that time."""
    entries = cluster.entries(cluster.key("attachments", ""))
    if entries and (interval is None or cluster.reserve(cluster.key("upkeep", "attachments"), interval)):
        for entry in entries:
            if not _is_needed(cluster, owner := json.loads(entry.value)):
                with suppress(coordd.Refused):  # The parts have just been assigned to a different task.
                    cluster.apply([{"op": "kv.delete", "key": entry.key, "if_match": entry.revision},
                                   *({"op": "kv.delete", "key": key} for key in large.part_keys(owner))])
