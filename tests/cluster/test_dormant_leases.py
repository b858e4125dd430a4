"""Leases that are not being renewed leave the leader's memory, and keep their times."""

import json
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest

from tests.support.cluster import STEADY, Cluster
from tests.support.node import Node, binary, until
from tests.support.releases import LAST_RELEASE, RELEASES, SHIPPED, needs_released, run, swap

RESIDENT = 10_000  # thresholds.resident_leases
KEYS = RESIDENT + 3000
WEEK_MS = 7 * 24 * 3600 * 1000


def call(node: Node, method: str, path: str, body: str | None = None) -> Any:
    def attempt() -> list[Any]:
        status, _, result = node.request(method, "/v1/" + path, body, {"Accept": "application/json"})
        assert status in (200, 201, 503, 504), result
        return [result] if status < 300 else []

    return until(attempt, f"{method} {path} succeeds", pause_s=0.02)[0]


def fill(node: Node, count: int, ttl: str) -> None:
    for first in range(0, count, 1000):
        puts = [{"op": "kv.put", "key": f"k{i}", "value": "x", "ttl": ttl} for i in range(first, first + 1000)]
        call(node, "POST", "txn", json.dumps({"then": puts}))


def resource(node: Node) -> Any:
    return next(each for each in call(node, "GET", "capacity")["resources"] if each["name"] == "leases")


def await_dormancy(leader: Node, most: int = RESIDENT + 10) -> None:
    until(lambda: resource(leader)["used"] <= most, "the idle leases are dormant", pause_s=0.05)


def remaining_ms(node: Node, lease: str) -> int:
    return int(call(node, "GET", f"leases/{lease}")["expires_in_ms"])


def listed(node: Node) -> list[str]:
    leases: list[str] = []
    while True:
        page = call(node, "GET", "leases?limit=1000" + (f"&cursor={leases[-1]}" if leases else ""))
        leases += [each["lease"] for each in page["leases"]]
        if not page["cursor"]:
            return leases


def test_dormant_leases_survive_a_failover(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        leader, follower, heir = cluster.roles()
        node = cluster[follower]
        fill(node, KEYS, "7d")
        sent = time.monotonic()
        idle, renewed, revoked = (call(node, "POST", "leases?ttl=7d")["lease"] for _ in range(3))
        await_dormancy(cluster[leader])
        until(lambda: remaining_ms(node, idle) < WEEK_MS - 2500, "the leases have aged", pause_s=0.1)
        renewal_sent = time.monotonic()
        assert call(node, "POST", f"leases/{renewed}/renew")["expires_in_ms"] == WEEK_MS
        assert node.request("DELETE", f"/v1/leases/{revoked}")[0] == 204

        cluster.make_leader(heir)
        cluster.kill9(leader)

        for lease, since in (idle, sent), (renewed, renewal_sent):
            assert remaining_ms(cluster[heir], lease) > WEEK_MS - 1000 * (time.monotonic() - since) - 10
        assert remaining_ms(cluster[heir], idle) < WEEK_MS - 500
        leases = listed(node)
        assert len(set(leases)) == len(leases) == KEYS + 2
        await_dormancy(cluster[heir])


@pytest.mark.parametrize("count", [1, 3])
def test_long_leases_age_across_restarts(tmp_path: Path, count: int) -> None:
    with Cluster(tmp_path, count, *STEADY) as cluster:
        node, sent = cluster["n1"], time.monotonic()
        call(node, "PUT", "kv/key?ttl=7d", "x")
        key = listed(node)[0]
        lock = call(node, "POST", "locks/job/acquire?ttl=1h")["lease"]
        ttls = {key: WEEK_MS, lock: 3_600_000}

        def age_ms(lease: str) -> int:
            return ttls[lease] - remaining_ms(node, lease)

        until(lambda: age_ms(lock) > 1500, "the leases have aged", pause_s=0.05)
        for name in cluster.followers() + [cluster.leader()]:
            cluster.stop(name)
        cluster.launch(*cluster.nodes)
        cluster.wait_ready()
        assert "leases=" not in cluster.logs(1000)
        for lease in ttls:
            assert 1000 < age_ms(lease) < 1000 * (time.monotonic() - sent) + 10


@needs_released
def test_a_rolling_upgrade_keeps_every_lease(tmp_path: Path) -> None:
    with run(LAST_RELEASE, lambda: Cluster(tmp_path, 3).start()) as cluster:
        fill(cluster["n1"], KEYS, "7d")
        sent = time.monotonic()
        idle, renewed = (call(cluster["n1"], "POST", "leases?ttl=7d")["lease"] for _ in range(2))
        for name in list(cluster.nodes):
            swap(cluster, name, SHIPPED)
            assert call(cluster[name], "POST", f"leases/{renewed}/renew")["expires_in_ms"] == WEEK_MS
        leader, follower, _ = cluster.roles()
        await_dormancy(cluster[leader])
        assert remaining_ms(cluster[follower], idle) > WEEK_MS - 1000 * (time.monotonic() - sent) - 10
        assert len(set(listed(cluster[follower]))) == KEYS + 2


@needs_released
def test_the_leases_of_level_9_become_dormant_and_a_recovery_restores_their_ttl(tmp_path: Path) -> None:
    data = tmp_path / "data"
    with run(RELEASES[8], Node(tmp_path, data=data).start) as node:
        fill(node, KEYS, "7d")
        lease = call(node, "POST", "leases?ttl=7d")["lease"]
        until(lambda: remaining_ms(node, lease) < WEEK_MS - 1000, "the lease has aged", pause_s=0.1)
    with Node(tmp_path, data=data) as node:
        until(lambda: remaining_ms(node, lease) < WEEK_MS - 2000, "the lease has aged", pause_s=0.1)
        await_dormancy(node)
        assert len(listed(node)) == KEYS + 1
    subprocess.run([binary(), "recover", "--data-dir", data], check=True, capture_output=True)
    started = time.monotonic()
    with Node(tmp_path, data=data) as node:
        assert remaining_ms(node, lease) > WEEK_MS - 1000 * (time.monotonic() - started) - 10


@pytest.mark.campaign
@pytest.mark.expects("overloaded")
def test_a_full_leader_rejects_new_leases_and_renews_the_others(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Node, "launcher", ("prlimit", f"--data={320 << 20}"))
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        leader, follower, _ = cluster.roles()
        lease = call(cluster[follower], "POST", "leases?ttl=1h")["lease"]
        fill(cluster[leader], resource(cluster[leader])["limit"] // 1000 * 1000 + 1000, "1m")  # These never become dormant.
        for name in leader, follower:
            status, _, problem = cluster[name].request("PUT", "/v1/kv/more?ttl=1h", "x")
            assert (status, problem["resource"]) == (503, "leases")
            call(cluster[name], "POST", f"leases/{lease}/renew")
            call(cluster[name], "PUT", "kv/permanent", "x")
        until(lambda: "leases in memory" in json.dumps(call(cluster[leader], "GET", "cluster")["problems"]),
              "a warning", pause_s=0.1)
