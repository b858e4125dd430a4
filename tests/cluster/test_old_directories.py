"""A data directory in any state that version 0.10 leaves behind opens, or the node says what to do and deletes nothing."""

import contextlib
import hashlib
import shutil

import pytest

from tests.cluster.conftest import PACE, hold, holds, works
from tests.support.backups import back_up, coordd
from tests.support.cluster import Cluster
from tests.support.node import WAITING, until
from tests.support.releases import RELEASES, needs_released, run
from tests.support.waiting import NO_CLUSTER, all_vote, listing, lose_disks, waits

pytestmark = needs_released

NEEDS_PEERS = "this node needs a peer setting; start it with --peer-listen"


def old(action, *arguments):
    return run(RELEASES[9], lambda: action(*arguments))


@pytest.fixture
def nodes(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3, *PACE)) as cluster:
        yield cluster
        cluster.end()


def run_and_kill(cluster):
    """Runs the cluster with version 0.10, and returns the token of its lock `job`."""
    old(cluster.start)
    all_vote(cluster)
    token = hold(cluster, "n1", "job")
    assert all(holds(cluster, name, "job", token) for name in cluster.nodes)
    until(lambda: all((node.data / "members").exists() for node in cluster.nodes.values()), "all have stored the members")
    cluster.kill9(*cluster.nodes)
    return token


def serve(cluster, token):
    all_vote(cluster, *cluster.nodes)
    assert all(holds(cluster, name, "job", token) for name in cluster.nodes)


def contents(directory):
    files = [path for path in directory.rglob("*") if path.is_file() and path.name not in ("LOCK", "lock.mdb", "ballast")]
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


def refuses(cluster, name, advice):
    node = cluster[name]
    before = contents(node.data)
    assert node.launch().wait_exit() == 2 and advice in node.log_text(), node.log_text()
    assert before and before.items() <= contents(node.data).items()


def without(node, *flags):
    for flag in flags:
        del node.flags[node.flags.index(flag):node.flags.index(flag) + 2]


def test_members_after_rejoin(nodes):
    token = run_and_kill(nodes)
    flags = list(nodes["n2"].flags)
    old(coordd, "recover", "--rejoin", "--data-dir", nodes["n2"].data)
    assert list(nodes["n2"].data.glob("quarantine/state-*/data.mdb"))
    for removed in ("--peer-listen", "--advertise-peer", "--initial-cluster"), ("--name",):
        without(nodes["n2"], *removed)
        refuses(nodes, "n2", NEEDS_PEERS)

    nodes["n2"].flags = list(flags)
    without(nodes["n2"], "--name", "--initial-cluster", "--advertise-peer")  # The directory still has the name.
    waits(nodes.launch("n2"), "n2", NO_CLUSTER)
    assert list(nodes["n2"].data.glob("quarantine/state-*/data.mdb"))
    serve(nodes.launch("n1", "n3"), token)
    nodes.stop("n2")
    nodes["n2"].flags = flags
    serve(nodes.launch("n2"), token)


def test_a_recovered_member_with_former_members_and_the_others_after_rejoin(nodes):
    token = run_and_kill(nodes)
    old(coordd, "recover", "--data-dir", nodes["n2"].data)
    assert (nodes["n2"].data / "former-members").exists()
    lose_disks(nodes, "n3")
    for name in "n1", "n3":
        old(coordd, "recover", "--rejoin", "--data-dir", nodes[name].data)
        waits(nodes.launch(name), name, NO_CLUSTER)
    serve(nodes.launch("n2"), token)


@pytest.mark.parametrize("has_name", [False, True])
def test_an_empty_directory_after_rejoin(nodes, has_name):
    node = nodes.make("n1")
    old(coordd, "recover", "--rejoin", "--data-dir", node.data)
    without(node, "--peer-listen", "--advertise-peer", *["--name"] * (not has_name))
    refuses(nodes, "n1", NEEDS_PEERS)
    node.flags += ["--peer-listen", nodes.address("n1")]
    waits(nodes.launch("n1"), "n1", NO_CLUSTER)
    works(nodes.init("n1"))
    nodes.stop("n1")
    without(node, "--peer-listen")  # The old marker means nothing once the directory has data.
    nodes.restart("n1")


def test_a_claimed_node(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, *PACE)) as cluster:
        for name in "n2", "n3":
            cluster.make(name, "--join", cluster.address("n1"))
        token = run_and_kill(cluster)
        lose_disks(cluster, "n1")
        old(cluster.restart, "n1")
        wrong = hold(cluster, "n1", "job")
        old(cluster.launch, "n2", "n3")
        marker = cluster["n1"].data / "claimed"
        until(marker.exists, "n1 is claimed", pause_s=0.02)
        cluster.kill9(*cluster.nodes)
        refuses(cluster, "n1", "move the directory away, and start the node again")

        assert f"delete the file {marker}" in cluster["n1"].log_text()
        marker.unlink()
        cluster.restart("n1")
        assert holds(cluster, "n1", "job", wrong)
        cluster.stop("n1")
        cluster["n1"].data.rename(tmp_path / "away")
        serve(cluster.launch(), token)


def test_empty_nodes_that_were_waiting(nodes):
    for name in "n1", "n2":
        old(nodes.launch, name)
        until(lambda name=name: WAITING in nodes[name].log_text(), "it waits")
    nodes.kill9("n1", "n2")
    for name in nodes.nodes:
        waits(nodes.launch(name), name, NO_CLUSTER)
    works(nodes.init())


@pytest.mark.parametrize("behind", ["n3", "n2 n3"])
def test_founders_that_had_not_entered_yet(nodes, tmp_path, behind):
    """The first founder has stored a configuration with the IDs of the others, which were killed before they stored it."""
    for name in behind.split():
        old(nodes.launch, name)
        until(lambda name=name: WAITING in nodes[name].log_text(), "it has an ID")
        shutil.copytree(nodes[name].data, tmp_path / f"{name}-waiting")
    old(nodes.launch, *nodes.nodes.keys() - behind.split())
    until(lambda: all("created a new data directory" in nodes[name].log_text() for name in nodes.nodes.keys() - behind.split()),
          "the others have entered", pause_s=0.0005)
    nodes.kill9(*nodes.nodes)
    for name in behind.split():
        shutil.rmtree(nodes[name].data)
        (tmp_path / f"{name}-waiting").rename(nodes[name].data)
    all_vote(nodes.launch())
    nodes.make_leader("n3")
    works(nodes)


@pytest.mark.parametrize("restored", ["n2", pytest.param("n1 n2 n3", marks=pytest.mark.campaign)])
def test_an_unused_restore(nodes, tmp_path, restored):
    token = run_and_kill(nodes)
    old(nodes.start)
    old(back_up, nodes, "n1", tmp_path / "backup")
    lose_disks(nodes, *nodes.nodes)
    for name in restored.split():
        old(coordd, "restore", tmp_path / "backup", "--data-dir", nodes[name].data, "--name", name)
    waits(nodes.launch("n2"), "n2", "this node was restored from a backup: waiting for n1")
    serve(nodes.launch("n1", "n3"), token)


def test_a_repair_that_was_waiting_for_a_quorum(nodes):
    token, node = run_and_kill(nodes), nodes["n2"]
    shutil.rmtree(node.data / "log")
    waits(old(nodes.launch, "n2"), "n2", "damaged")
    nodes.kill9("n2")
    without(node, "--peer-listen", "--advertise-peer", "--initial-cluster")
    refuses(nodes, "n2", NEEDS_PEERS)
    nodes.make("n2", *listing(nodes, *nodes.founders))
    waits(nodes.launch("n2"), "n2", "it is repaired once the other members form a quorum")
    serve(nodes.launch("n1", "n3"), token)
    until(lambda: "repair finished" in nodes["n2"].log_text(), "the repair ends")


def test_a_repair_that_was_catching_up(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3, *PACE, proxied=True)) as cluster:
        token, node = run_and_kill(cluster), cluster["n2"]
        old(cluster.launch, "n1", "n3").wait_ready("n1", "n3")
        cluster["n1"].request("PUT", "/v1/kv/large", "x" * 1_000_000)
        for name in "n1", "n3":
            cluster.proxy.set(name, "n2", rate=100_000)
        shutil.rmtree(node.data / "log")
        old(cluster.launch, "n2")
        until((node.data / "repairing").exists, "the node has its new ID")
        cluster.kill9(*cluster.nodes)
        assert (node.data / "repairing").exists()
        cluster.proxy.heal()
        serve(cluster.launch(), token)
        until(lambda: "repair finished" in node.log_text(), "the repair ends")
