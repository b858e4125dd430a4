"""Disks that take long for each flush: who leads then."""

import contextlib
import os
import threading
import time

import pytest

from tests.cluster.conftest import SLOW
from tests.support.cluster import Cluster
from tests.support.node import until

pytestmark = pytest.mark.skipif(SLOW or not os.environ.get("TEST_SHIM"), reason="the shim goes with the plain build")
FLUSH_MS = "200"


def with_disks(tmp_path):
    """Each node's flushes take as long as stands in the file of its name."""
    cluster = Cluster(tmp_path, 3, "--election-timeout-ms", "3000")  # The leader changes only by a handover.
    founding = "--initial-cluster", ",".join(f"{n}={cluster.address(n)}" for n in cluster.founders)
    disks = {name: tmp_path / f"slow-{name}" for name in cluster.founders}
    for name, disk in disks.items():
        disk.write_text("0")
        cluster.make(name, *founding, environment={"SHIM_SLOW": str(disk)}, preload=os.environ["TEST_SHIM"])
    return cluster, disks


@contextlib.contextmanager
def writing(cluster):
    over = threading.Event()

    def write():
        while not over.is_set():
            cluster.ask("n3", "PUT", "/v1/kv/a", body=b"x")
            time.sleep(0.02)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        over.set()
        writer.join()


@pytest.mark.parametrize("successor_slows", [False, pytest.param(True, marks=pytest.mark.campaign)])
def test_a_leader_with_a_slow_disk_hands_over_and_who_follows_keeps_it(tmp_path, successor_slows):
    """Also when another disk is the slow one soon after: leadership does not wander from node to node."""
    cluster, disks = with_disks(tmp_path)
    with cluster:
        slow = cluster.wait_leader()
        with writing(cluster):
            time.sleep(2)
            disks[slow].write_text(FLUSH_MS)
            heir = cluster.wait_leader(but=slow)
            assert "the disk is slow: transferring leadership" in cluster[slow].log_text()
            disks[slow].write_text("0")
            if not successor_slows:
                return
            disks[heir].write_text(FLUSH_MS)
            until(lambda: "the disk is no longer slow" in cluster[slow].log_text(), "its disk is well")
            until(lambda: "the disk is slow" in cluster[heir].log_text(), "the other one's is slow")
            time.sleep(5)
            assert sum(cluster[name].log_text().count("transferring leadership") for name in cluster.nodes) == 1


@pytest.mark.campaign
def test_where_all_disks_are_slow_leadership_stays(tmp_path):
    cluster, disks = with_disks(tmp_path)
    with cluster:
        leader = cluster.wait_leader()
        with writing(cluster):
            time.sleep(2)
            for disk in disks.values():
                disk.write_text(FLUSH_MS)
            until(lambda: "the disk is slow" in cluster[leader].log_text(), "it notices")
            time.sleep(10)
            assert not any("transferring leadership" in cluster[name].log_text() for name in cluster.nodes)


@pytest.mark.timing
def test_a_stale_read_is_as_old_as_it_says(tmp_path):
    """What was acknowledged before (now - age) is in it, though the disk of the node that is asked takes long to hold it."""
    cluster, disks = with_disks(tmp_path)
    with cluster:
        leader, reader = cluster.wait_leader(), cluster.followers()[0]
        disks[reader].write_text("400")
        acknowledged, worst_s, ages = [], 0, []
        for number in range(200):
            assert cluster[leader].request("PUT", "/v1/kv/a", body=str(number))[0] < 300
            acknowledged.append(time.monotonic())
            status, headers, value = cluster[reader].request("GET", "/v1/kv/a?consistency=stale")
            if status == 200 and int(value) < number:
                ages.append(int(headers["Coord-Age-Ms"]) / 1000)
                worst_s = max(worst_s, acknowledged[number] - ages[-1] - acknowledged[int(value) + 1])
        assert ages and worst_s < 0.2, worst_s
        assert sorted(ages)[len(ages) // 2] < 2, "nor much younger"
