"""Clusters that mix versions, and data of another level. test_rolling_upgrade.py upgrades clusters under load,
and test_old_releases.py restarts those of older releases.

TEST_RELEASED are the released versions, built from the history, the oldest first; TEST_NEXT is this one with one level and one
operation more (next.c): the new side of most tests, so that there is something that the old side does not know.
"""

import hashlib
import json
import shutil
from pathlib import Path

import pytest

from tests.cluster.conftest import PACE, SLOW
from tests.support.cluster import Cluster
from tests.support.cluster_state import DIFFERS, has_all, write_much, write_past_a_digest
from tests.support.node import Node, until
from tests.support.releases import (FIRST_RELEASE, LAST_RELEASE, LEVELS, NEXT, NEXT_LEVEL, RELEASES, SHIPPED, SHIPPED_LEVEL,
                                    TOO_OLD, level, needs_released, restart_all, run, swap)

META = {"a": 1, "b": [1.5, None, "\u00e9/\n"], "c": {}}
ASKED = [("POST", "/v1/leases", {"ttl": "5m", "meta": META}),
         ("POST", "/v1/locks/{}/acquire?mode=semaphore&limit=3&ttl=5m", None),
         ("POST", "/v1/locks/acquire", {"names": ["{}-a", "{}-b"], "meta": META}),
         ("POST", "/v1/elections/{}/campaign", {"candidate": "c", "value": META, "ttl": "5m"}),
         ("PUT", "/v1/queues/{}", {"rate": 5}),
         ("POST", "/v1/queues/{}/tasks", [{"payload": META}, {"payload": "x", "key": "k"}]),
         ("PUT", "/v1/schedules/{}", {"queue": "q", "cron": "0 9 * * *", "time_zone": "Europe/Berlin", "payload": META}),
         ("PUT", "/v1/groups/{}", {"leader": True}),
         ("PUT", "/v1/groups/{}/members/m", {"meta": META, "ttl": "5m"}),
         ("POST", "/v1/txn", {"then": [{"op": "lock.acquire", "name": "{}-t"},
                                       {"op": "queue.enqueue", "queue": "{}", "payload": META}]})]


@needs_released
@pytest.mark.parametrize("old", [pytest.param(old, marks=() if old in (1, len(RELEASES)) else pytest.mark.campaign)
                                 for old in LEVELS])
def test_a_request_that_comes_again_is_the_same_one(tmp_path, old):
    """With its Idempotency-Key, at a node of the other version, and when the level has risen since."""
    def ask(node, name, replayed):
        for number, (method, path, body) in enumerate(ASKED):
            body = body and json.dumps(body).replace("{}-", name + "-").replace('"{}"', f'"{name}"')
            answer = cluster[node].request(method, path.format(name), body, {"Idempotency-Key": f"{name}-{number}"})
            assert answer[0] in (200, 201), (node, path, answer[2])
            assert ("Idempotency-Replayed" in answer[1]) >= replayed, (node, path)

    with run(RELEASES[old - 1], lambda: Cluster(tmp_path, 3).start()) as cluster:
        if old == len(RELEASES):
            swap(cluster, "n3", SHIPPED)
        for first, other in (("n1", "n3"), ("n3", "n1")):
            ask(first, first, False)
            ask(other, first, True)
        restart_all(cluster)
        until(lambda: all(level(cluster, name) == SHIPPED_LEVEL for name in cluster.nodes), "the level has risen", pause_s=0.01)
        for first in ("n1", "n3"):
            ask("n2", first, True)


READS = [("queue.list_tasks", {"queue": "q", "limit": 3}), ("queue.get", {"queue": "q"}), ("queue.list_workers", {"queue": "q"}),
         ("lock.list", {}), ("lock.check", {"name": "l", "token": 1}), ("election.check", {"name": "e", "token": 1}),
         ("lease.list", {}), ("schedule.get", {"schedule": "s"}), ("group.get", {"group": "g"}), ("group.shards", {"group": "g"}),
         ("group.history", {"group": "g", "id": "odd"}), ("group.nginx", {"group": "g"}), ("group.http_sd", {"group": "g"})]


@needs_released
@pytest.mark.parametrize("secret", [b"\xff\xfe\x01\xd8" + bytes(range(256)), b"\xff\xfe" + bytes(range(65, 97)),
                                    "a secret from Windows\r\n".encode("utf-16")], ids=["binary", "like-utf-16", "utf-16"])
def test_both_versions_read_the_same_secret(tmp_path: Path, secret: bytes) -> None:
    cluster = Cluster(tmp_path, 3)
    cluster.secret.write_bytes(secret)
    with run(LAST_RELEASE, cluster.start):
        swap(cluster, "n3", SHIPPED)
        cluster.make_leader("n3")
        assert cluster["n1"].request("PUT", "/v1/kv/k", b"v")[0] == 201


@needs_released
def test_what_a_transaction_reads_is_kept_alike(tmp_path):
    """Its answer lies in the state, for who asks again: a node of another version that keeps another one would stop."""
    with run(LAST_RELEASE, lambda: Cluster(tmp_path, 3).start()) as cluster:
        def do(method, path, body=None, key=None):
            answer = cluster["n1"].request(method, path, body, key and {"Idempotency-Key": key})
            assert answer[0] < 300, (path, answer[2])
            return answer[2]

        swap(cluster, "n3", SHIPPED)
        do("PUT", "/v1/groups/g?shards=4")
        for number in range(35):  # more than what is kept of its changes
            token = do("PUT", "/v1/groups/g/members/odd?ttl=5m&address=no%20address")["token"]
            do("DELETE", f"/v1/groups/g/members/odd?token={token}")
        do("PUT", "/v1/groups/g/members/odd?ttl=5m&address=no%20address")
        do("PUT", "/v1/groups/g/members/fit?ttl=5m&address=10.0.0.1:80")
        do("PUT", "/v1/schedules/s?queue=q&every=1h")
        do("POST", "/v1/queues/q/tasks", [{"payload": number, "delay": number % 2 * 60000} for number in range(9)])
        do("POST", "/v1/queues/q/claim?worker=w&ttl=5m")
        for path in ("locks/l/acquire?owner=o", "elections/e/campaign?candidate=c"):
            do("POST", f"/v1/{path}&ttl=5m")
        for operation, args in READS:
            do("POST", "/v1/txn", {"then": [{"op": operation, **args}]}, operation)
        write_past_a_digest(cluster, "n1")
        write_past_a_digest(cluster, "n1")
        assert [name for name in cluster.nodes if DIFFERS in cluster[name].log_text()] == []


@needs_released
@pytest.mark.skipif(SLOW, reason="much to write")
def test_states_go_from_version_to_version(tmp_path):
    """Who is far behind gets a snapshot: the newer of the older, the older of the newer, and anew once the level has risen."""
    with run(LAST_RELEASE, lambda: Cluster(tmp_path, 3, *PACE, "--log-keep-mb", "0").start()) as cluster:
        def miss_much(late, leader, program):
            cluster.kill9(late)
            cluster.wait_leader(among=cluster.running())
            cluster.make_leader(leader)
            written = write_much(cluster, [leader], 16, f"{leader}-writes-without-{late}")
            run(program, lambda: cluster.restart(late))
            until(lambda: cluster.is_near_leader(late), "it has caught up", pause_s=0.01)
            assert "installed a snapshot" in cluster[late].log_text()
            has_all(cluster, late, dict(list(written.items())[::10]))

        miss_much("n3", "n1", SHIPPED)
        miss_much("n2", "n3", LAST_RELEASE)
        run(SHIPPED, lambda: cluster.join("n4", "n1"))
        cluster.wait_ready("n4")
        assert cluster.wait_view("n4")["level"] == len(RELEASES)
        for name in ("n1", "n2"):
            swap(cluster, name, SHIPPED)
        until(lambda: all(level(cluster, name) == SHIPPED_LEVEL for name in cluster.nodes), "the level has risen", pause_s=0.01)
        miss_much("n2", "n1", SHIPPED)
        assert cluster.wait_view("n2")["level"] == SHIPPED_LEVEL


@needs_released
def test_an_old_member_that_missed_the_rise_is_told_at_the_door(tmp_path):
    with run(LAST_RELEASE, lambda: Cluster(tmp_path, 3, *PACE).start()) as cluster:
        for name in ("n1", "n2"):
            swap(cluster, name, SHIPPED)
        cluster.stop("n3")
        shutil.copytree(cluster["n3"].data, tmp_path / "missed")
        run(SHIPPED, lambda: cluster.restart("n3"))
        until(lambda: level(cluster, "n3") == SHIPPED_LEVEL, "the level has risen", pause_s=0.01)
        cluster.stop("n3")
        cluster["n3"].data.rename(tmp_path / "risen")
        (tmp_path / "missed").rename(cluster["n3"].data)  # as if it had been killed just before

        run(LAST_RELEASE, lambda: cluster.launch("n3"))
        until(lambda: all(TOO_OLD in cluster[name].log_text() for name in ("n1", "n3")), "both logs say so", pause_s=0.01)
        until(lambda: cluster.ask("n3", "GET", "/readyz")[0] == 503, "it is not ready", pause_s=0.01)

        def barred():
            member = cluster.member("n3", at="n1")
            return member if member and not member["healthy"] and TOO_OLD in member["link"] else None

        member = until(barred, "the others say why it is not there", pause_s=0.01)
        assert member["level"] is None and member["version"] is None, member


# --- data of another level


def files(directory):
    """What the log and the state hold."""
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in sorted(Path(directory).rglob("*"))
            if path.suffix == ".log" or path.name == "data.mdb"}


@needs_released
def test_there_is_no_way_back_once_the_level_has_risen(tmp_path):
    """The released version does not open what it would misread."""
    node = Node(tmp_path).start()
    node.stop()
    before = files(node.data)
    run(FIRST_RELEASE, node.launch)
    assert node.wait_exit() == 1 and "run the version that wrote it" in node.log_text(), node.log_text()
    assert files(node.data) == before
    node.start().stop()


def test_data_of_a_higher_level_are_refused_and_left_alone(tmp_path):
    node = Node(tmp_path)
    run(NEXT, node.start)
    assert node.request("POST", "/v1/next/a")[2]["count"] == 1
    for end in (node.stop, node.kill9):  # all is in the state; the newest lies in the log only
        end()
        before = files(node.data)
        node.launch()
        assert node.wait_exit() == 1
        assert f"belongs to a cluster at level {NEXT_LEVEL}, but this coordd (" in node.log_text()
        assert "install the version" in node.log_text()
        assert files(node.data) == before
        run(NEXT, node.start)
    assert node.request("POST", "/v1/next/a")[2]["count"] == 2
    node.stop()


def test_a_fresh_cluster_begins_at_the_newest_level(tmp_path):
    """So the first request may use all that there is."""
    with run(NEXT, lambda: Cluster(tmp_path, 3).launch()) as cluster:
        for number, name in enumerate(cluster.nodes):
            cluster.wait_ready(name)
            assert cluster[name].request("POST", "/v1/next/a")[::2] == (200, {"name": "a", "count": number + 1})


def test_who_can_do_less_cannot_join(tmp_path):
    with run(NEXT, lambda: Cluster(tmp_path, 1).start()) as cluster:
        cluster.join("n2", "n1")
        until(lambda: all(TOO_OLD in cluster[name].log_text() for name in ("n1", "n2")), "both logs say so", pause_s=0.01)
        assert [member["name"] for member in cluster.wait_view("n1")["members"]] == ["n1"]
        cluster.stop("n2")
        run(NEXT, lambda: cluster.restart("n2"))
        assert cluster.wait_view("n2")["level"] == NEXT_LEVEL
