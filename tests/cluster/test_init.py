"""`coordd init` creates one cluster, however often and wherever it runs. Until then, the nodes report what they wait for."""

import contextlib
import json
import re
import subprocess

import pytest

from tests.cluster.conftest import PACE, hold, holds, works
from tests.support.admin import admin_token_flags
from tests.support.backups import coordd, put
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.cluster_state import agreed
from tests.support.node import WAITING, Node, binary, until
from tests.support.releases import LAST_RELEASE, RELEASES, SHIPPED, level, needs_released, run, swap
from tests.support.waiting import NO_CLUSTER, NOT_ADDED, all_vote, endpoints, init_command, listing, lose_disks, waits

CREATING = "creating the cluster"


@pytest.fixture
def empty(tmp_path):
    """Three nodes with the same --initial-cluster that have not been started."""
    with contextlib.closing(Cluster(tmp_path, 3, *STEADY)) as cluster:
        yield cluster
        cluster.end()


def command(*arguments):
    return subprocess.run([binary(), *arguments], capture_output=True, text=True, timeout=120, check=False)


def init(cluster, name, *options):
    return coordd("init", *endpoints(cluster, name), *options)


def result(process):
    output, errors = process.communicate(timeout=120)
    assert process.returncode == 0, errors
    return output


def wait_printed(process, text):
    assert any(text in line for line in process.stderr), f"the command has ended without printing '{text}'"


def creators(cluster):
    return [name for name in cluster.running() if f'fact="{CREATING}"' in cluster[name].log_text()]


def test_waiting_nodes_name_the_command_which_creates_one_cluster(empty):
    empty.launch()
    ways_forward = "start its other members", "--join", "restore a backup", "`coordd init`"
    for name in empty.nodes:
        waits(empty, name, NO_CLUSTER)
    problem = empty.ask("n2", "GET", "/v1/kv/a")[2]
    (logged, *_) = [line for line in empty["n2"].log_text().splitlines() if WAITING in line]
    doctor = command("doctor", *endpoints(empty, *empty.nodes))
    assert problem["code"] == "starting" and doctor.returncode != 0
    for text in problem["detail"], logged, doctor.stdout + doctor.stderr:
        assert all(way in text for way in ways_forward), text
    assert "coordd init" in str(empty.ask("n2", "GET", "/readyz")[2])
    assert empty.ask("n2", "GET", "/livez")[0] == 200

    output = init(empty, "n2")
    view = empty.view("n2")
    assert output == f"Created cluster {view['cluster_id']} with 3 voters.\n"
    assert sorted(member["role"] for member in view["members"]) == ["follower", "follower", "leader"]
    token = hold(empty, "n1", "kept")
    for name in empty.nodes:
        assert init(empty, name) == f"Found the existing cluster {view['cluster_id']} with 3 voters.\n"
    assert json.loads(init(empty, "n3", "--json")) == {"cluster_id": view["cluster_id"], "created": False, "voters": 3}

    empty.kill9(*empty.nodes)
    empty.launch()  # An existing cluster needs no command.
    after = agreed(empty)
    assert after["cluster_id"] == view["cluster_id"] and after["term"] > view["term"]
    assert all(holds(empty, name, "kept", token) for name in empty.nodes)


@pytest.mark.parametrize("count", [pytest.param(3, marks=pytest.mark.campaign), 5])
def test_on_all_nodes_concurrently(tmp_path, count):
    with contextlib.closing(Cluster(tmp_path, count, *STEADY)) as cluster, contextlib.ExitStack() as stack:
        commands = [stack.enter_context(init_command(*endpoints(cluster, name), "--json")) for name in cluster.nodes]
        cluster.launch()
        results = [json.loads(result(each)) for each in commands]
        all_vote(cluster)
        assert {each["cluster_id"] for each in results} == {agreed(cluster)["cluster_id"]}
        assert sum(each["created"] for each in results) == len(creators(cluster)) == 1
        works(cluster)
        (creator,) = creators(cluster)
        changes = {(f"/cluster/members/{name}", reason)
                   for name in cluster.nodes.keys() - {creator} for reason in ("added", "role")}
        until(lambda: changes <= {(event["path"], event["reason"])
                                  for event in cluster[creator].request("GET", "/v1/events?kind=member")[2]["events"]},
              "the journal records how each member has joined")
        cluster.end()


def test_it_names_a_missing_node_and_waits_for_it(empty):
    missing = f"waiting for n3 ({empty.address('n3')})"
    with init_command(*endpoints(empty, "n1")) as process:
        wait_printed(process, str(empty.ports["n1"]))  # Nothing listens there yet.
        empty.launch("n1", "n2")
        wait_printed(process, missing)
        waits(empty, "n1", missing)
        impatient = command("init", *endpoints(empty, "n1"), "--wait", "200ms")
        assert impatient.returncode == 124 and missing in impatient.stderr and not impatient.stdout
        empty.kill9("n1")  # The node does not store the request, so the command must repeat it.
        empty.launch("n1", "n3")
        assert result(process).endswith("with 3 voters.\n")
    works(empty)


def test_an_abandoned_request_lapses(empty):
    empty.launch("n1", "n2")
    with init_command(*endpoints(empty, "n1")):
        waits(empty, "n1", "waiting for n3")
    waits(empty, "n1", NO_CLUSTER)
    empty.launch("n3")
    waits(empty, "n3", NO_CLUSTER)
    assert init(empty, "n3").startswith("Created") and creators(empty) == ["n3"]


def test_differing_lists_create_no_cluster(empty):
    empty.make("n4")
    empty.make("n3", *listing(empty, "n1", "n2", "n3", "n4"))
    empty.launch("n1", "n2", "n3")
    with init_command(*endpoints(empty, "n1")) as process:
        wait_printed(process, "n3 was started with a different --initial-cluster")
        waits(empty, "n1", "Give all nodes the same list")
        empty.stop("n3")
        empty.make("n3", *listing(empty, "n3", "n1", "n2"))  # The order of the list does not matter.
        empty.launch("n3")
        assert result(process).endswith("with 3 voters.\n")


def test_it_needs_the_admin_token(tmp_path):
    flags = admin_token_flags(tmp_path, "an-admin-token-for-tests")
    (tmp_path / "wrong").write_text("a-different-token-for-tests")
    (tmp_path / "wrong").chmod(0o600)

    def is_rejected():
        for options in (), ("--token-file", str(tmp_path / "wrong")):
            done = command("init", *endpoints(cluster, "n1"), *options)
            assert done.returncode == 4 and "token" in done.stderr, done.stderr

    with contextlib.closing(Cluster(tmp_path, 1, *flags).launch()) as cluster:
        is_rejected()
        waits(cluster, "n1", NO_CLUSTER)
        assert re.fullmatch(r"Created cluster \w{16} with 1 voter\.\n", init(cluster, "n1", "--token-file", flags[1]))
        is_rejected()
        cluster.end()


def test_a_node_with_join_creates_no_cluster(empty):
    """n3 has both settings, and n1 counts it as an empty node of its list."""
    empty["n3"].flags += ["--join", empty.address("n1")]
    empty.join("n4", "n1").launch("n3")
    for name in "n3", "n4":
        done = command("init", *endpoints(empty, name))
        assert done.returncode == 1 and "this node has --join" in done.stderr, done.stderr
        waits(empty, name, f"{NOT_ADDED} {empty.address('n1')}")
    empty.launch("n1", "n2")
    assert init(empty, "n1").startswith("Created")
    all_vote(empty)
    assert init(empty, "n4").endswith("with 4 voters.\n")


def test_it_prefers_a_restored_node_to_an_empty_cluster(empty, tmp_path):
    with Node(tmp_path / "old") as old:
        put(old, "order", "paid")
        coordd("backup", tmp_path / "backup", "--endpoints", f"http://127.0.0.1:{old.port}")
    coordd("restore", tmp_path / "backup", "--data-dir", empty["n3"].data, "--name", "n3")
    empty.launch("n1", "n2")
    with init_command(*endpoints(empty, "n1")) as first, init_command(*endpoints(empty, "n3")) as second:
        waits(empty, "n1", "waiting for n3")
        empty.launch("n3")
        assert result(first).startswith("Found") and result(second).startswith("Found")
    all_vote(empty)
    assert not creators(empty) and empty["n1"].request("GET", "/v1/kv/order")[2] == "paid"


def test_it_stays_with_the_first_endpoint_that_responds(tmp_path):
    """The nodes do not name each other, so each would create a cluster."""
    with contextlib.closing(Cluster(tmp_path, 0)) as cluster:
        for name in "n1", "n2", "n3":
            cluster.make(name)
        for name in "n2", "n3":
            waits(cluster.launch(name), name, NO_CLUSTER)
        with init_command(*endpoints(cluster, "n1", "n2", "n3")) as process:
            until(lambda: "about to create a cluster" in cluster["n2"].log_text(), "n2 has the request")
            cluster.kill9("n2")
            wait_printed(process, str(cluster.ports["n2"]))
            cluster.launch("n1", "n2")
            assert result(process).endswith("with 1 voter.\n")
        assert cluster.ask("n2", "GET", "/readyz")[0] == 200
        for name in "n1", "n3":
            waits(cluster, name, NO_CLUSTER)


def test_it_gives_up_when_no_node_responds():
    done = command("init", "--endpoints", f"http://127.0.0.1:{free_ports(1)[0]}", "--wait", "300ms")
    assert done.returncode == 124 and "is the node running there?" in done.stderr


@pytest.mark.parametrize("moment", [CREATING, "changing the cluster membership",
                                    pytest.param("receiving a snapshot", marks=pytest.mark.campaign),
                                    pytest.param("promoting it to voter", marks=pytest.mark.campaign)])
def test_all_nodes_are_killed_while_the_cluster_forms(tmp_path, moment):
    with contextlib.closing(Cluster(tmp_path, 3, *PACE).launch()) as cluster:
        with init_command(*endpoints(cluster, "n1")):
            until(lambda: any(moment in node.log_text() for node in cluster.nodes.values()), moment, pause_s=0.0005)
            cluster.kill9(*cluster.nodes)
        cluster.launch()
        init(cluster, "n2")
        all_vote(cluster)
        agreed(cluster)
        works(cluster)
        cluster.end()


def test_a_node_joins_although_the_entry_that_added_it_is_lost(tmp_path):
    with Cluster(tmp_path, 3, *STEADY, proxied=True) as cluster:
        cluster.make_leader("n1")
        cluster.make("n4", "--join", cluster.address("n1"))
        cluster.proxy.split(["n1", "n4"], ["n2", "n3"])
        cluster.launch("n4")
        cluster.wait_leader(but="n1", among=["n2", "n3"])
        cluster.proxy.heal()
        all_vote(cluster)


@needs_released
def test_during_an_upgrade_it_finds_the_cluster(tmp_path):
    with run(LAST_RELEASE, Cluster(tmp_path, 3, *PACE).start) as cluster:
        found = f"Found the existing cluster {cluster.wait_view()['cluster_id']} with 3 voters.\n"
        token = hold(cluster, "n1", "kept")
        done = command("init", *endpoints(cluster, "n1"))
        assert done.returncode == 3 and "has no such operation" in done.stderr
        swap(cluster, "n2", SHIPPED)
        assert init(cluster, "n2") == found
        lose_disks(cluster, "n2")
        cluster.launch("n2")
        assert init(cluster, "n2") == found
        assert level(cluster, "n2") == len(RELEASES) and holds(cluster, "n2", "kept", token)
