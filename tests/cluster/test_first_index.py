"""A new cluster derives its numbers from the clock, so it repeats none of an earlier cluster."""

import contextlib
import shutil
import time

import pytest

from tests.support.clocks import SHIM, needs_clock_shim
from tests.support.cluster import STEADY, Cluster
from tests.support.node import until
from tests.support.waiting import NO_CLUSTER, endpoints, init_command, lose_disks, waits

UNSET = "the clock of this machine shows 1970-01-0"


def numbers(node):
    def created(method, path):
        status, _, result = node.request(method, f"/v1/{path}", "1" if method == "PUT" else {})
        assert status in (200, 201), result
        return result

    lock = created("POST", "locks/job/acquire?ttl=1m")
    assert node.request("POST", f"/v1/locks/job/release?token={lock['token']}")[0] == 200
    return {"token": lock["token"], "revision": created("PUT", "kv/key")["revision"],
            "lease": int(created("POST", "leases?ttl=1m")["lease"][1:], 16), "task": int(created("POST", "queues/q/tasks")["id"])}


def single(directory, **options):
    """Returns a cluster of one node without a peer setting."""
    cluster = Cluster(directory, 0)
    node = cluster.make("n1", **options)
    node.flags = ["--listen", f"127.0.0.1:{node.port}"]
    return cluster


@pytest.mark.parametrize("count", [1, 3])
def test_a_recreated_cluster_repeats_no_number(tmp_path, count):
    with contextlib.closing(single(tmp_path) if count == 1 else Cluster(tmp_path, count, *STEADY)) as cluster:
        lives = []
        for _ in range(2):
            cluster.launch()
            if count > 1:
                cluster.init()
            cluster.wait_ready()
            lives.append([numbers(cluster[f"n{count}"]) for _ in range(5)])
            lose_disks(cluster, *cluster.nodes)
    last, first = lives[0][-1], lives[1][0]
    assert all(first[kind] > last[kind] for kind in first), (last, first)
    assert all(10**12 < first[kind] < 2**53 // 16 for kind in ("token", "revision", "task")), first


@needs_clock_shim
@pytest.mark.parametrize("has_peer_setting", [False, True])
def test_a_node_waits_for_its_clock_to_be_set(tmp_path, has_peer_setting):
    ahead = tmp_path / "ahead"
    ahead.write_text(str(3600 - int(time.time())))
    options = {"environment": {"SHIM_AHEAD": str(ahead)}, "preload": SHIM}
    cluster = single(tmp_path, **options)
    if has_peer_setting:
        cluster.make("n1", **options)
    with contextlib.closing(cluster.launch()), contextlib.ExitStack() as stack:
        node = cluster["n1"]
        if has_peer_setting:
            waits(cluster, "n1", NO_CLUSTER)
            init = stack.enter_context(init_command(*endpoints(cluster, "n1")))
            assert any(UNSET in line for line in init.stderr)
        else:
            until(lambda: UNSET in node.log_text(), "the log names the clock")
            until(lambda: "clock" in str(cluster.ask("n1", "GET", "/readyz")[2]), "so does /readyz", pause_s=0.02)
        waits(cluster, "n1", UNSET)
        assert not (node.data / "log").exists()
        shutil.move(ahead, tmp_path / "was-ahead")
        cluster.wait_ready()
        token = numbers(node)["token"]
        assert token > 10**12

        cluster.stop("n1")  # A node that has data needs no clock to start.
        shutil.move(tmp_path / "was-ahead", ahead)
        cluster.restart("n1")
        assert numbers(node)["token"] > token
        cluster.end()
