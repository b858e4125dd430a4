"""Mistakes of an operator that must not lead to a second cluster."""

import contextlib

import pytest

from tests.cluster.conftest import PACE
from tests.support.cluster import Cluster
from tests.support.waiting import NO_QUORUM, all_vote, endpoints, give_a_chance, init_command, listing, lose_disks, waits


@pytest.fixture
def grown(tmp_path):
    """n2 has joined n1, which has then lost its disk. Its list names only itself."""
    with contextlib.closing(Cluster(tmp_path, 1, *PACE).start()) as cluster:
        all_vote(cluster.join("n2", "n1"))
        lose_disks(cluster, "n1")
        yield cluster


def keeps_waiting(cluster, name, reason):
    waits(cluster, name, reason)
    give_a_chance(cluster.directory)
    waits(cluster, name, reason)


def test_init_on_a_replaced_node_with_a_wrong_secret(grown, tmp_path):
    secret = tmp_path / "wrong"
    secret.write_text("the secret of another cluster")
    secret.chmod(0o600)
    flags = grown["n1"].flags
    flags[flags.index("--cluster-secret-file") + 1] = str(secret)
    with init_command(*endpoints(grown.launch("n1"), "n1")):
        keeps_waiting(grown, "n1", "cannot link to this node")


def test_init_on_a_node_that_only_a_listed_node_connects_with_the_cluster(grown):
    grown.make("n3")  # This assigns its ports.
    for name in "n1", "n3":
        grown.make(name, *listing(grown, "n1", "n3"))
    waits(grown.launch("n1"), "n1", NO_QUORUM)
    with init_command(*endpoints(grown.launch("n3"), "n3")):
        keeps_waiting(grown, "n3", "is in contact with a member of an existing cluster")


def test_init_is_still_running_when_the_last_data_is_lost(grown):
    waits(grown.launch("n1"), "n1", NO_QUORUM)
    with init_command(*endpoints(grown, "n1")) as process:
        assert any(NO_QUORUM in line for line in process.stderr)
        lose_disks(grown, "n2", "n1")
        keeps_waiting(grown.launch("n1"), "n1", "has seen a cluster")
