"""Limits the instructions of three whole nodes with TLS, a cluster secret, access tokens and idempotency keys."""

import itertools
import os
import shutil
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from tests.instructions.lockstep import ADMIN_TOKEN, Lockstep

LIMITS = Path(__file__).parent / "secured_limits.txt"
TOLERANCE, LARGE_POLICY_FACTOR = 1.05, 1.3
BATCH, VALUE = 100, "0123456789" * 10

pytestmark = pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is missing: bash deploy/setup.sh full")


class Application:
    """Sends what a client library would. Each workload returns its number of units."""

    def __init__(self, nodes: Lockstep, name: str, rule_count: int) -> None:
        admin = {"Authorization": f"Bearer {ADMIN_TOKEN}"}
        paths = [f"/kv/s{i}/*" for i in range(rule_count - 3)] + [f"/{kind}/shop*" for kind in ("kv", "locks", "queues")]
        nodes.request("PUT", f"/v1/auth/policies/{name}",
                      {"rules": [{"path": path, "may": ["read", "use"]} for path in paths]}, admin)
        token = nodes.request("POST", "/v1/auth/tokens", {"name": name, "policies": [name], "ttl": "1d"}, admin)["token"]
        self.nodes, self.headers = nodes, {"Authorization": f"Bearer {token}"}
        self.keys = (f"{number:024x}" for number in itertools.count())

    def post(self, path: str, body: object) -> Any:
        """Sends a single write."""
        return self.nodes.request("POST", path, body, self.headers | {"Idempotency-Key": next(self.keys)})

    def batch(self, operation: str, items: list[dict[str, Any]]) -> list[Any]:
        """Sends one operation for each item."""
        requests = [{"op": operation} | item | ({} if operation == "kv.get" else {"idempotency_key": next(self.keys)})
                    for item in items]
        responses = self.nodes.request("POST", "/v1/batch", {"requests": requests}, self.headers)["responses"]
        assert all(each["status"] < 300 for each in responses), responses
        return [each.get("body") for each in responses]

    def lock(self) -> int:
        """Acquires and releases a lock, with one request at a time."""
        for _ in range(5):
            grant = self.post("/v1/locks/shop/acquire", {"ttl": "10m", "owner": "host-1"})
            self.post("/v1/locks/shop/release", {"token": grant["token"]})
        return 5

    def puts(self) -> int:
        """Overwrites keys."""
        return len(self.batch("kv.put", [{"key": f"shop/{i}", "value": VALUE} for i in range(BATCH)]))

    def gets(self) -> int:
        """Reads those keys."""
        return len(self.batch("kv.get", [{"key": f"shop/{i}"} for i in range(BATCH)]))

    def locks(self) -> int:
        """Acquires and releases different locks."""
        grants = self.batch("lock.acquire", [{"name": f"shop-{i}", "ttl": "10m", "owner": "host-1"} for i in range(BATCH)])
        return len(self.batch("lock.release", [{"name": f"shop-{i}", "token": grant["token"]} for i, grant in enumerate(grants)]))

    def tasks(self) -> int:
        """Enqueues, claims and completes tasks."""
        self.post("/v1/queues/shop/tasks", [{"payload": VALUE}] * BATCH)
        tasks = self.post("/v1/queues/shop/claim", {"worker": "host-1", "max": BATCH})["tasks"]
        self.post("/v1/queues/shop/next", {"done": [{"id": task["id"], "token": task["token"]} for task in tasks]})
        return len(tasks)


def check_records(nodes: Lockstep) -> None:
    """Each small write to a client or a peer is one TLS record, and a follower reads its input in one call."""
    for name in nodes.cluster.nodes:
        assert nodes.calls(name, "SSL_write") == nodes.calls(name, "h2o_socket_write") > 0
        assert name == nodes.leader or 0 < nodes.calls(name, "read") < 1.5 * nodes.calls(name, "on_read")


def test_no_operation_needs_more_instructions(tmp_path: Path) -> None:
    counts = {}
    with closing(Lockstep(tmp_path)) as nodes:
        nodes.start()
        small, large = Application(nodes, "small", 3), Application(nodes, "large", 100)
        workloads = {"lock": small.lock, "batched-put": small.puts, "batched-put-100-rules": large.puts,
                     "batched-get": small.gets, "batched-lock": small.locks, "task": small.tasks}
        for name, workload in workloads.items():
            workload()
            workload()
            nodes.instructions()
            # The median ignores periodic work, such as a commit of the state, whose phase depends on the election.
            counts[name] = sorted(nodes.instructions() // units for units in (workload() for _ in range(5)))[2]
            if name == "lock":
                check_records(nodes)
    print(counts)
    if os.environ.get("REWRITE"):
        LIMITS.write_text("".join(f"{name} {count}\n" for name, count in counts.items()))
    limits = {name: int(limit) for name, limit in map(str.split, LIMITS.read_text().splitlines())}
    excess = {name: f"{count:,} instead of {limits[name]:,}" for name, count in counts.items()
              if count > limits[name] * TOLERANCE}
    assert not excess, f"{excess}: see tests/instructions/README.md, and the profiles in {tmp_path}"
    assert counts["batched-put-100-rules"] <= counts["batched-put"] * LARGE_POLICY_FACTOR
