"""Locks held by connections, in a cluster: what becomes of them when nodes die, lead no more, or are cut off."""

import os
import select
import threading
import time

import pytest

from tests.cluster.conftest import SLOW, acquire
from tests.support.cluster import Cluster
from tests.support.node import until
from tests.support.stream import Stream


@pytest.fixture
def hold():
    opened = []

    def make(node, name, query=""):
        opened.append(Stream(node.port, f"/v1/locks/{name}/hold{query}", method="POST", form="ndjson", timeout_s=120))
        return opened[-1]

    yield make
    for stream in opened:
        stream.close()


def in_background(cluster, at, name):
    """Waits for the lock at that node; (answer, when)."""
    got = []

    def wait():
        status, _, answer = acquire(cluster, at, name, timeout_s=120, wait="100s", ttl="10m", owner="next")
        got.append((status, answer, time.monotonic()))

    thread = threading.Thread(target=wait)
    thread.start()
    return thread, got


def test_a_hold_outlives_the_leader(cluster, hold):
    leader = cluster.wait_leader()
    follower = cluster.followers()[0]
    stream = hold(cluster[follower], "a", "?owner=me")
    token = stream.event()["data"]["token"]
    cluster.kill9(leader)
    others = [name for name in cluster.nodes if name != leader]
    cluster.wait_leader(among=others)
    until(lambda: cluster.ask(follower, "POST", "/v1/locks/a/yield?owner=you")[0] == 200, "asked to yield")
    event = stream.event()
    assert (event["type"], event["data"]["token"]) == ("yield", token)
    status, _, lock = cluster[follower].request("GET", "/v1/locks/a")
    assert status == 200 and lock["holders"][0]["token"] == token
    stream.close()
    until(lambda: cluster[follower].request("GET", "/v1/locks/a")[2].get("holders") == [], "it is given back")


def next_holder(streams):
    """The one stream whose answer has begun."""
    ready, _, _ = select.select([s.socket for s in streams], [], [], 60)
    assert len(ready) == 1, f"{len(ready)} hold it"
    return next(s for s in streams if s.socket is ready[0])


def test_holds_by_connections_of_all_nodes_exclude_each_other(shared, hold):
    names = list(shared.nodes)
    until(lambda: shared.leader(), "a leader")
    tokens, streams = [], [hold(shared[names[i % 3]], "a", "?wait=5m") for i in range(9)]
    until(lambda: shared[names[0]].request("GET", "/v1/locks/a")[2].get("waiter_count") == 8, "eight wait")
    while streams:
        holder = next_holder(streams)
        tokens.append(holder.event()["data"]["token"])
        streams.remove(holder)
        assert shared[names[0]].request("POST", f"/v1/locks/a/release?token={tokens[-1]}")[0] == 200
        holder.close()
    assert tokens == sorted(tokens) and len(set(tokens)) == 9


@pytest.mark.timing
@pytest.mark.skipif(SLOW or not os.environ.get("TEST_SHIM"), reason="the shim goes with the plain build")
def test_a_hold_ends_in_time_at_a_node_whose_disk_hangs(tmp_path, hold):
    """The node's thread is in a flush, so the threads that have the connections say it."""
    trigger = tmp_path / "hang"
    cluster = Cluster(tmp_path, 3)
    founding = ",".join(f"{name}={cluster.address(name)}" for name in cluster.founders)
    cluster.make("n1", "--initial-cluster", founding, environment={"SHIM_HANG": str(trigger)}, preload=os.environ["TEST_SHIM"])
    with cluster:
        cluster.make_leader("n2")
        streams = [hold(cluster["n1"], name, "?owner=me") for name in "abc"]
        tokens = [stream.event()["data"]["token"] for stream in streams]
        thread, got = in_background(cluster, "n3", "a")
        until(lambda: cluster["n2"].request("GET", "/v1/locks/a")[2].get("waiter_count") == 1, "the next one waits")
        trigger.touch()
        assert acquire(cluster, "n2", "other")[0] == 201  # something to flush
        for stream in streams:
            events, clean = stream.rest()
            lost_at = time.monotonic()
            assert clean and events[-1]["type"] == "lost" and "unresponsive" in events[-1]["detail"]
        assert not got
        thread.join()
        status, grant, at = got[0]
        print(f"lost {at - lost_at:.2f} s before the next grant")
        assert status == 201 and grant["token"] > tokens[0] and at > lost_at
        assert cluster["n1"].wait_exit() == 1  # the watchdog
        trigger.unlink()
        cluster.restart("n1")
