"""States that differ: a quorum decides which one is wrong, and that node says how it comes back. TEST_ODD is a coordd that
finds its own state different from that of the others (odd.c)."""

import os
import shutil
import threading

from tests.cluster.conftest import PACE
from tests.cluster.test_members import remove
from tests.support.cluster import Cluster
from tests.support.node import until

DIGEST_ENTRIES = 1024
DIFFERS = "the state of this node differs"


def launch_odd(cluster, name):
    before = os.environ["TEST_COORDD"]
    os.environ["TEST_COORDD"] = os.environ["TEST_ODD"]
    try:
        cluster.launch(name)
    finally:
        os.environ["TEST_COORDD"] = before


def write_past_a_digest(cluster, name):
    """Writes at that node until the next digest is due everywhere."""
    def last():
        return int(cluster[name].request("PUT", "/v1/kv/last", "x")[1]["Coord-Revision"])

    end = (last() // DIGEST_ENTRIES + 1) * DIGEST_ENTRIES
    reached = []

    def write():
        with cluster[name].client() as client:
            while not reached:
                _, headers, _ = client.request("PUT", "/v1/kv/k", "x")
                if int(headers["Coord-Revision"]) > end:
                    reached.append(True)

    threads = [threading.Thread(target=write) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def test_the_leader_that_differs_stops_and_two_go_on(cluster):
    cluster.stop("n3")
    launch_odd(cluster, "n3")
    cluster.wait_ready("n3")
    cluster.make_leader("n3")
    write_past_a_digest(cluster, "n1")
    assert cluster["n3"].wait_exit() == 1
    log = cluster["n3"].log_text()
    assert DIFFERS in log and "/v1/cluster/members/n3" in log and "--join" in log
    cluster.wait_leader()
    for name in ("n1", "n2"):
        assert cluster[name].request("PUT", "/v1/kv/after", "x")[0] in (200, 201)

    cluster.launch("n3")  # neither again with the same data
    assert cluster["n3"].wait_exit() == 1 and DIFFERS in cluster["n3"].log_text()

    remove(cluster, "n3", "n1")  # as it says
    shutil.rmtree(cluster["n3"].data)
    cluster.join("n3", "n1")
    cluster.wait_ready("n3")
    until(lambda: cluster.member("n3")["role"] == "follower", "it votes again", pause_s=0.01)


def test_the_file_that_keeps_it_from_starting_can_be_removed(cluster):
    cluster.stop("n3")
    launch_odd(cluster, "n3")
    cluster.wait_ready("n3")
    write_past_a_digest(cluster, "n1")
    assert cluster["n3"].wait_exit() == 1
    (cluster["n3"].data / "differs").unlink()
    cluster.restart("n3")
    write_past_a_digest(cluster, "n1")
    assert cluster["n3"].request("PUT", "/v1/kv/after", "x")[0] == 201


def test_without_a_quorum_that_agrees_all_go_on(tmp_path):
    with Cluster(tmp_path, 2, *PACE) as cluster:
        cluster.stop("n2")
        launch_odd(cluster, "n2")
        cluster.wait_ready()
        write_past_a_digest(cluster, "n1")
        for name, other in (("n1", "n2"), ("n2", "n1")):
            until(lambda: f"differ_from_this={other}" in cluster[name].log_text(), f"{name} says so", pause_s=0.01)
            assert cluster[name].request("PUT", "/v1/kv/after", "x")[0] in (200, 201)
