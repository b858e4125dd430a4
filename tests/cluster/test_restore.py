"""However a backup is restored on the members of a cluster, at most one cluster serves."""

import re
import shutil

import pytest

from tests.cluster.conftest import hold, holds, refused
from tests.support.backups import coordd, put
from tests.support.cluster import STEADY, Cluster
from tests.support.cluster_state import agreed
from tests.support.node import Node, until
from tests.support.waiting import NO_CLUSTER, all_vote, waits

CONFLICT = "the restored data conflicts with another node"
FOREIGN = "belong to another cluster"


@pytest.fixture(scope="module")
def backups(tmp_path_factory):
    """Two backups of one cluster. The key `day` holds the name of the backup."""
    directory = tmp_path_factory.mktemp("backups")
    with Node(directory / "node") as node:
        for day in ("monday", "tuesday"):
            put(node, "day", day)
            coordd("backup", directory / day, "--endpoints", f"http://127.0.0.1:{node.port}")
    return directory


@pytest.fixture
def members(tmp_path):
    """Three nodes with the same --initial-cluster that have not been started."""
    cluster = Cluster(tmp_path, 3, *STEADY)
    try:
        yield cluster
        cluster.end()
    finally:
        cluster.close()


def empty(cluster, *names):
    cluster.kill9(*names)
    for name in names:
        shutil.rmtree(cluster[name].data, ignore_errors=True)


def restore(cluster, file, *names):
    empty(cluster, *names)
    for name in names:
        coordd("restore", file, "--data-dir", cluster[name].data, "--name", name)


def logs(cluster, name, text):
    until(lambda: text in cluster[name].log_text(), f"{name} logs '{text}'", pause_s=0.01)


def does_not_serve(cluster, name, why):
    logs(cluster, name, why)

    def explains():
        status, _, problem = refused(cluster, name)
        assert status == 503, problem
        return why in problem["detail"]

    until(explains, f"{name} responds with '{why}'", pause_s=0.01)
    assert cluster.ask(name, "GET", "/readyz")[0] == 503


def is_one_cluster(cluster, day):
    until(lambda: [member["role"] in ("leader", "follower") for member in agreed(cluster)["members"]] == [True] * 3,
          "all three vote", pause_s=0.02)
    assert [cluster[name].request("GET", "/v1/kv/day")[2] for name in cluster.nodes] == [day] * 3


def start_alone(cluster, name):
    """Runs the node once without --initial-cluster, so that it becomes a cluster of one."""
    with Node(cluster[name].directory, "--name", name) as node:
        put(node, "alone", name)


def test_the_same_backup_on_every_member_forms_one_cluster(members, backups):
    restore(members, backups / "monday", "n1", "n3", "n2")
    members.launch("n3")
    does_not_serve(members, "n3", "waiting for n1")
    members.launch("n1")
    does_not_serve(members, "n1", "waiting for n2")
    members.kill9("n3")
    members.launch("n2", "n3")
    is_one_cluster(members, "monday")
    assert "starting the cluster from the restored backup" in members["n2"].log_text()  # It was restored last.
    token = hold(members, "n1", "job")
    assert [refused(members, name, "job")[0] for name in members.nodes] == [423] * 3
    members.kill9("n2")
    assert holds(members, "n3", "job", token)

    restore(members, backups / "monday", "n2")  # The others still run, and they began with this very backup.
    members.launch("n2")
    does_not_serve(members, "n2", "belongs to another cluster")
    assert CONFLICT in members["n2"].log_text()
    assert holds(members, "n1", "job", token)

    restore(members, backups / "monday", "n1", "n3")
    members.launch("n1", "n3")
    is_one_cluster(members, "monday")
    assert hold(members, "n3", "job") > token


def test_different_backups_form_no_cluster_and_none_is_deleted(members, backups):
    restore(members, backups / "monday", "n1")
    restore(members, backups / "tuesday", "n2")
    restore(members, backups / "monday", "n3")
    members.launch()
    for name in members.nodes:
        does_not_serve(members, name, "was restored from a different backup")
    empty(members, "n2", "n3")
    members.launch("n2")
    members.join("n3", "n1")
    is_one_cluster(members, "monday")


def test_flags_that_contradict_a_restore(members, backups):
    restore(members, backups / "monday", "n1", "n2")
    members.make("n2", "--initial-cluster", f"n1={members.address('n1')},n2={members.address('n2')}")
    members.launch("n1", "n2")
    for name in ("n1", "n2"):
        does_not_serve(members, name, "a different --initial-cluster")
    members.kill9("n2")
    members.join("n2", "n1")
    assert members["n2"].wait_exit() == 2 and "remove --join to use the backup" in members["n2"].log_text()


def test_nodes_that_do_not_name_the_restored_one_follow_the_printed_setting(members, backups):
    restored = members.make("n4")
    settings = members.directory / "settings"
    settings.write_text(f"peer-listen = {members.address('n4')}\n")
    report = coordd("restore", backups / "monday", "--data-dir", restored.data, "--name", "n4", "--config", settings)
    members.launch().wait_ready("n4")
    for name in members.founders:
        waits(members, name, NO_CLUSTER)
    members.stop("n2")
    settings.write_text(report[report.index("  join = "):].splitlines()[0])
    members["n2"].flags += ["--config", str(settings)]
    all_vote(members.launch("n2"))  # The other two find the cluster through n2.
    assert members["n1"].request("GET", "/v1/kv/day")[2] == "monday"


def test_separate_clusters_that_name_each_other_do_not_serve(members, backups):
    restore(members, backups / "monday", *members.nodes)
    for name in members.nodes:
        start_alone(members, name)
    members.restart("n1")
    members.launch("n2")
    does_not_serve(members, "n2", FOREIGN)
    hold(members, "n1", "job")  # One of three is too few to stop a node that already serves.
    members.launch("n3")
    for name in members.nodes:
        does_not_serve(members, name, FOREIGN)
    coordd("backup", members.directory / "saved", "--endpoints", f"http://127.0.0.1:{members.ports['n3']}")
    logged = len(members["n1"].log_text())
    empty(members, "n2", "n3")
    until(lambda: all(re.search(f"cannot connect to a peer.*{members.address(name)}", members["n1"].log_text()[logged:])
                      for name in ("n2", "n3")), "n1 finds both peers unreachable", pause_s=0.05)
    does_not_serve(members, "n1", FOREIGN)  # For all that n1 knows, they still serve.
    members.launch("n2", "n3")
    is_one_cluster(members, "monday")


@pytest.mark.campaign
def test_an_unnamed_member_of_the_old_cluster_holds_the_restore_back(members, backups):
    members.start().join("n4")
    members.wait_ready("n4")
    restore(members, backups / "monday", "n1", "n2", "n3")
    members.launch("n1", "n2", "n3")
    for name in members.founders:
        does_not_serve(members, name, "n4 belongs to another cluster")
    members.kill9("n4")
    del members.nodes["n4"]
    is_one_cluster(members, "monday")


def test_blanks_in_the_member_list_are_ignored(members):
    listed = ", ".join(f"{name} = {members.address(name)}" for name in members.founders)
    for name in members.founders:
        members.make(name, "--initial-cluster", f" {listed},\r\n")
    members.start()
    assert sorted((member["name"], member["peer"]) for member in agreed(members)["members"]) == [
        (name, members.address(name)) for name in members.founders]
