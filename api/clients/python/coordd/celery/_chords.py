"""Counts the finished parts of a chord. A part counts once, however often its task is delivered."""

from dataclasses import dataclass
from typing import Any

from . import _large as large
from ._cluster import Cluster


@dataclass
class Chord:
    """The versions of the keys `latest` and `added` count the finished parts and the parts that were added later."""

    client: Cluster
    prefix: str
    ttl: float | None

    def set_size(self, size: int) -> None:
        """Celery calls this before it sends the last part, so other parts may have finished already."""
        self.client.put(self.prefix + "size", str(size), ttl=self.ttl)

    def grow(self) -> None:
        self.client.put(self.prefix + "added", "", ttl=self.ttl)

    def record(self, task_id: str, outcome: bytes) -> int:
        """Returns the size of the chord if this part completes it, and otherwise 0.

        The last part gets the size until `delete`, so its next delivery sends the callback if its worker has died."""
        def step(operation: str, name: str, **arguments: Any) -> dict[str, Any]:
            return {"op": operation, "key": self.prefix + name, **arguments}

        part, outcome = f"parts/{task_id}", large.pack_result(self.client, outcome, self.prefix, self.ttl)
        writes = [step("kv.put", part, value=outcome, ttl=self.ttl), step("kv.put", "latest", value=part, ttl=self.ttl)]
        reads = [step("kv.get", name) for name in ("latest", "size", "added")]
        response = self.client.txn(if_=[step("kv.compare", part, exists=False)], then=writes + reads, else_=reads)
        found: list[Any] = [each["result"] if each["status"] == 200 else {} for each in response["results"][-3:]]
        latest, size, added = found
        total: int = int(size["value"]) + added.get("version", 0) if size else 0
        return total if (latest.get("value"), latest.get("version")) == (part, total) else 0

    def parts(self) -> list[bytes]:
        """Returns the outcomes in the order of their arrival."""
        entries = sorted(self.client.entries(self.prefix + "parts/"), key=lambda entry: entry.revision)
        return [large.unpack_result(self.client, entry.value) for entry in entries]

    def delete(self) -> None:
        """Deleting a whole prefix would need the permission `manage`."""
        while (page := self.client.call("kv.list", {"prefix": self.prefix, "keys_only": True, "limit": 1000})) and page["keys"]:
            self.client.delete_all([each["key"] for each in page["keys"]])
