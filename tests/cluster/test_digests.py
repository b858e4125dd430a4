"""States that differ: a quorum decides which one is wrong, and that node is repaired. TEST_ODD is a coordd that
finds its own state different from that of the others (odd.c)."""

import os

from tests.cluster.conftest import PACE
from tests.support.cluster import Cluster
from tests.support.cluster_state import DIFFERS, DIGEST_ENTRIES, write_past_a_digest
from tests.support.node import until


def launch_odd(cluster, name):
    before = os.environ["TEST_COORDD"]
    os.environ["TEST_COORDD"] = os.environ["TEST_ODD"]
    cluster[name].flags.append("--repair=false")
    try:
        cluster.launch(name)
    finally:
        os.environ["TEST_COORDD"] = before
        cluster[name].flags.pop()


def diverge(node):
    (node.directory / "diverge").touch()


def test_the_leader_that_differs_stops_and_two_go_on(cluster):
    cluster.stop("n3")
    launch_odd(cluster, "n3")
    cluster.wait_ready("n3")
    cluster.make_leader("n3")
    diverge(cluster["n3"])
    write_past_a_digest(cluster, "n1")
    assert cluster["n3"].wait_exit() == 1 and DIFFERS in cluster["n3"].log_text()
    cluster.wait_leader()
    for name in ("n1", "n2"):
        assert cluster[name].request("PUT", "/v1/kv/after", "x")[0] in (200, 201)

    cluster.restart("n3")
    until(lambda: "repair finished" in cluster["n3"].log_text(), "it does not use the same data again", pause_s=0.01)
    assert cluster["n3"].request("GET", "/v1/kv/after")[2] == "x"


def test_an_idle_cluster_notices_a_difference_and_the_marker_can_be_removed(cluster):
    node = cluster["n3"]
    cluster.stop("n3")
    launch_odd(cluster, "n3")
    cluster.wait_ready("n3")
    write_past_a_digest(cluster, "n1")  # The next digest by the number of entries is now far away.
    diverge(node)
    assert cluster["n1"].request("PUT", "/v1/kv/one", "x")[2]["revision"] % DIGEST_ENTRIES < DIGEST_ENTRIES / 2
    assert node.wait_exit() == 1 and DIFFERS in node.log_text()
    marker = (node.data / "damaged").rename(node.data / "differs")  # Older versions use this name.
    assert node.launch().wait_exit() == 1 and DIFFERS in node.log_text()
    marker.unlink()
    cluster.restart("n3")
    write_past_a_digest(cluster, "n1")
    assert node.request("PUT", "/v1/kv/after", "x")[0] == 201 and "repair" not in node.log_text()


def test_without_a_quorum_that_agrees_all_go_on(tmp_path):
    with Cluster(tmp_path, 2, *PACE) as cluster:
        cluster.stop("n2")
        launch_odd(cluster, "n2")
        cluster.wait_ready()
        diverge(cluster["n2"])
        write_past_a_digest(cluster, "n1")
        for name, other in (("n1", "n2"), ("n2", "n1")):
            until(lambda: f"differ_from_this={other}" in cluster[name].log_text(), f"{name} says so", pause_s=0.01)
            assert cluster[name].request("PUT", "/v1/kv/after", "x")[0] in (200, 201)
