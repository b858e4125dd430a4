"""Stores revocations, which Celery keeps only in the memory of its workers, and only for three hours.

A worker still discards each revoked message, because it must also update the result, the chord and the monitors."""

import hashlib
import json
import math
import time
from collections.abc import Sequence
from datetime import datetime
from typing import Any

from kombu import serialization

import coordd

from . import _attachments as attachments
from . import _bulk as bulk
from ._cluster import DURATION_MAX, Cluster

Json = dict[str, Any]
RETENTION = 30 * 86400
LATER_MESSAGES = 3 * 3600  # As in Celery, a revocation also covers the messages with its ID that are sent in this time.
DISTANT = 60  # A task with a longer delay is worth a second write, which lets a revocation find it.
BATCH, CACHED_KEYS, CACHE_AGE, NAME_MAX = 250, 100, 1.0, 200


def _key(cluster: Cluster, kind: str, celery_id: str) -> str:
    return cluster.key(kind, celery_id if len(celery_id) <= NAME_MAX else hashlib.sha256(celery_id.encode()).hexdigest())


def note_delayed(cluster: Cluster, celery_id: str, queue: str, task_id: str, delay: float) -> None:
    if delay > DISTANT:
        cluster.put(_key(cluster, "delayed", celery_id), json.dumps([queue, task_id]), ttl=min(delay, DURATION_MAX))


def revoked_by(message: Json, exchange: str) -> list[str]:
    """Returns the IDs that a message of this process revokes on all workers."""
    if not exchange.endswith(".pidbox") or "clock" not in message["headers"] or "ticket" in message["headers"]:
        return []
    kind = message["content-type"]
    command = serialization.loads(message["body"], kind, message["content-encoding"], accept=[kind])
    if command.get("method") not in ("revoke", "terminate") or command.get("destination") or command.get("pattern"):
        return []
    ids = command["arguments"].get("task_id") or []
    return list(dict.fromkeys(map(str, ids if isinstance(ids, (list, tuple, set)) else [ids])))


def store(cluster: Cluster, ids: Sequence[str]) -> None:
    for start in range(0, len(ids), BATCH):
        batch, now = ids[start:start + BATCH], str(time.time())
        reads = [{"op": "kv.get", "key": _key(cluster, "delayed", each)} for each in batch]
        writes = [{"op": "kv.put", "key": _key(cluster, "revoked", each), "value": now, "ttl": RETENTION} for each in batch]
        delayed = {read["key"]: json.loads(found["result"]["value"])
                   for read, found in zip(reads, cluster.apply([*reads, *writes])) if found["status"] == 200}
        queries = [{"op": "queue.get_task", "queue": queue, "id": task_id} for queue, task_id in delayed.values()]
        for tasks in bulk.pages(cluster, queries):
            _cancel(cluster, [task for task in tasks if task.get("state") == "scheduled"])
        cluster.delete_all(list(delayed))


def _replacement(cluster: Cluster, task: Json) -> bulk.Steps:
    queue, payload, key = task["queue"], task["payload"], {"key": task["key"], "dedup": "off"} if task["key"] else {}
    return [{"op": "queue.cancel", "queue": queue, "id": task["id"], "if_unclaimed": True, "reason": "revoked"},
            {"op": "queue.enqueue", "queue": queue, "payload": payload, "priority": 0, **key},
            *([attachments.record(cluster, payload, queue, None)] if "parts" in payload else [])]


def _cancel(cluster: Cluster, tasks: list[Json]) -> None:
    """Replaces each delayed task with a copy that a worker discards now.

    That fails if the task has just been claimed or cancelled, or if its queue is full. The stored revocation still applies."""
    outcomes = bulk.apply_each(cluster, (_replacement(cluster, task) for task in tasks))
    records = [attachments.record(cluster, task["payload"], task["queue"], results[1]["result"]["id"])
               for task, results in zip(tasks, outcomes) if results and "parts" in task["payload"]]
    if records:
        cluster.apply(records)


class Revocations:
    """While there are few revocations, one request per second finds them all. A newer one reaches the worker as a command."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._read_at = cluster, -math.inf
        self._keys: set[str] | None = None  # None if there are too many.

    def exclude(self, celery_id: str) -> bool:
        """Whether the ID is known not to be revoked. This sends no request."""
        keys, fresh = self._keys, time.monotonic() < self._read_at + CACHE_AGE
        return fresh and keys is not None and _key(self._cluster, "revoked", celery_id) not in keys

    def cover(self, tasks: Sequence[tuple[str, coordd.Task]]) -> list[bool]:
        """Returns whether each task is revoked, given its Celery ID. It takes up to BATCH tasks."""
        cluster = self._cluster
        if (now := time.monotonic()) >= self._read_at + CACHE_AGE:
            page = cluster.call("kv.list", {"prefix": cluster.key("revoked", ""), "keys_only": True, "limit": CACHED_KEYS})
            self._keys = {str(each["key"]) for each in page["keys"]} if page and not page["more"] else None
            self._read_at = now
        entries = bulk.entries(cluster, [_key(cluster, "revoked", celery_id) for celery_id, _ in tasks])
        return [bool(entry and datetime.fromisoformat(task.data["enqueued_at"]).timestamp() < float(entry.text) + LATER_MESSAGES)
                for entry, (_, task) in zip(entries, tasks)]
