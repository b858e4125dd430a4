"""A client waits through a loss of the quorum, although a partitioned node sends its waiting clients elsewhere."""

import re
import time
from contextlib import ExitStack
from pathlib import Path

from tests.support.cluster import Cluster
from tests.support.node import Node, read_answer, until

ACQUIRE = "/v1/locks/l/acquire?ttl=1h"


def waiting_calls(node: Node) -> int:
    return int(re.findall(r"\ncoordd_waiters (\d+)", node.request("GET", "/metrics")[2])[0])


def test_waits_continue_while_the_other_voters_are_down(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3) as cluster:
        node = cluster[cluster.followers()[0]]
        others = [name for name in cluster.nodes if cluster[name] is not node]
        token = node.request("POST", ACQUIRE)[2]["token"]
        with node.client() as waiter, node.client() as poll, node.client() as watch:
            watch.send("GET", "/v1/watch?path=/kv/k")
            poll.send("GET", f"/v1/kv/k?since={token}&wait=10m")
            waiter.send("POST", ACQUIRE + "&wait=10m")
            until(lambda: node.request("GET", "/v1/locks/l")[2]["waiter_count"], "the client waits")
            cluster.kill9(*others)
            assert b"no leader" in watch.connection.getresponse().read()
            cluster.launch(*others).wait_ready(*cluster.nodes)
            assert node.request("PUT", "/v1/kv/k", "v")[0] == 201
            assert node.request("POST", f"/v1/locks/l/release?token={token}")[0] == 200
            assert [read_answer(each.connection)[0] for each in (waiter, poll)] == [201, 200]


def test_waiters_keep_their_places_through_a_silent_outage(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, proxied=True) as cluster, ExitStack() as stack:
        first = cluster["n1"]
        token = first.request("POST", ACQUIRE)[2]["token"]
        owners = ["n2-a", "n1-b", "n3-c", "n2-d"]
        waiters = {owner: stack.enter_context(cluster[owner[:2]].client()) for owner in owners}
        for count, (owner, waiter) in enumerate(waiters.items(), 1):
            waiter.send("POST", f"{ACQUIRE}&wait=10m&owner={owner}", headers={"Idempotency-Key": owner})
            until(lambda count=count: first.request("GET", "/v1/locks/l")[2]["waiter_count"] == count, "the client waits")
        cluster.proxy.split(["n1"], ["n2"], ["n3"])
        assert [read_answer(waiter.connection)[0] for waiter in waiters.values()] == [504] * len(owners)
        cluster.proxy.heal()
        cluster.wait_ready()
        for owner in reversed(owners):
            waiters[owner].send("POST", f"{ACQUIRE}&wait=9m&owner={owner}", headers={"Idempotency-Key": owner})
        until(lambda: sum(map(waiting_calls, cluster.nodes.values())) == len(owners), "all clients wait again")
        assert [each["owner"] for each in first.request("GET", "/v1/locks/l")[2]["waiters"]] == owners
        for waiter in waiters.values():
            assert first.request("POST", f"/v1/locks/l/release?token={token}")[0] == 200
            status, _, grant = read_answer(waiter.connection)
            assert status == 201
            token = grant["token"]


def test_a_waiter_that_finds_no_better_node_may_wait_again(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, proxied=True) as cluster:
        node, key = cluster["n1"], {"Idempotency-Key": "first"}
        node.request("POST", ACQUIRE)
        with node.client() as waiter, node.client(9) as newcomer:
            waiter.send("POST", ACQUIRE + "&wait=10m", headers=key)
            until(lambda: node.request("GET", "/v1/locks/l")[2]["waiter_count"], "the client waits")
            cluster.proxy.split(["n1"], ["n2"], ["n3"])
            assert read_answer(waiter.connection)[0] == 504
            began = time.monotonic()
            waiter.send("POST", ACQUIRE + "&wait=9m", headers=key)
            newcomer.send("POST", ACQUIRE + "&wait=9m", headers={"Idempotency-Key": "new"})
            assert read_answer(newcomer.connection)[0] == 503
            assert read_answer(waiter.connection)[0] == 503
            assert time.monotonic() - began > 9, "the libraries would count this attempt toward their timeout"
        cluster.proxy.heal()
