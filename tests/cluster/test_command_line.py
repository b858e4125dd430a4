"""One command line for ever: it starts a node again, finds the others anywhere, replaces a lost disk."""

import re
import shutil

import pytest

from tests.cluster.conftest import PACE, Load, hold, holds, refused, works
from tests.support.cluster import Cluster, free_ports
from tests.support.cluster_state import agreed
from tests.support.node import until
from tests.support.releases import LAST_RELEASE, needs_released, run
from tests.support.waiting import NO_CLUSTER, waits


def founders(cluster, names=None):
    return ",".join(f"{name}={cluster.address(name)}" for name in names or cluster.founders)


def give(cluster, name, *flags):
    """The command line of a container: it listens at every address, and is told no other one than by these flags."""
    cluster[name].flags = ["--name", name, "--listen", f"127.0.0.1:{cluster.ports[name]}",
                           "--peer-listen", f"0.0.0.0:{cluster.peer_ports[name]}",
                           "--cluster-secret-file", str(cluster.secret), *PACE, *flags]


def with_usual_flags(directory):
    cluster = Cluster(directory, 3)
    for name in cluster.founders:
        give(cluster, name, "--initial-cluster", founders(cluster))
    return cluster


@pytest.fixture
def usual(request, spares):
    """Three ready nodes with such command lines."""
    yield from spares.provide(request, with_usual_flags)


def voters(cluster):
    view = cluster.view() or {"members": []}
    return sorted((m["name"], m["peer"]) for m in view["members"] if m["role"] in ("leader", "follower") and m["healthy"])


def all_vote(cluster):
    expected = sorted((name, cluster.address(name)) for name in cluster.nodes)
    until(lambda: voters(cluster) == expected, "all vote, where they are", pause_s=0.01)


def lose_disk(cluster, *names):
    cluster.kill9(*names)
    for name in names:
        shutil.rmtree(cluster[name].data)


# -- the same again


def test_it_starts_again(usual):
    before = agreed(usual)
    for name in usual.founders:
        usual.stop(name)
        usual.restart(name)
    usual.kill9(*usual.founders)
    usual.start()
    after = agreed(usual)
    assert after["cluster_id"] == before["cluster_id"]
    all_vote(usual)
    # What the others know it by is enough.
    usual.stop("n2")
    give(usual, "n2")
    usual.restart("n2")
    all_vote(usual)


def test_a_given_address_wins(usual):
    usual.stop("n3")
    give(usual, "n3", "--initial-cluster", founders(usual), "--advertise-peer", f"localhost:{usual.peer_ports['n3']}")
    usual.restart("n3")
    until(lambda: usual.member("n3", "n1")["peer"] == f"localhost:{usual.peer_ports['n3']}", "it is known by that", pause_s=0.01)


def test_a_flag_that_cannot_be_read_does_not_stop_a_member(usual):
    usual.stop("n1")
    data = usual["n1"].data
    for flag, said in (("--initial-cluster", "must be NAME=HOST:PORT"), ("--join", "must be HOST:PORT")):
        give(usual, "n1", flag, "n1")
        usual.restart("n1")
        assert f"{flag} {said}" in usual["n1"].log_text()
        usual.stop("n1")
        usual["n1"].data = usual.directory / "empty"  # without data it is needed
        usual.launch("n1")
        assert usual["n1"].wait_exit() == 2
        assert f"{flag} {said}" in usual["n1"].log_text()
        usual["n1"].data = data


# -- new addresses


def move(cluster, *names):
    for name in names:
        cluster.peer_ports[name] = free_ports(1)[0]


@pytest.mark.parametrize("told", ["--initial-cluster", pytest.param("--join", marks=pytest.mark.campaign)])
def test_all_at_new_addresses(usual, told):
    token = hold(usual, "n1", "kept")
    usual.kill9(*usual.founders)
    move(usual, *usual.founders)
    for name in usual.founders:
        if told == "--join":
            give(usual, name, told, usual.address("n2"), "--advertise-peer", usual.address(name))
        else:
            give(usual, name, told, founders(usual))
    usual.start()
    all_vote(usual)
    assert holds(usual, "n3", "kept", token)
    works(usual)


@pytest.mark.campaign
def test_all_at_new_addresses_and_a_lost_disk(usual):
    cluster_id, old = usual.wait_view()["cluster_id"], usual.member("n1")["id"]
    token = hold(usual, "n1", "kept")
    lose_disk(usual, "n1")
    usual.kill9("n2", "n3")
    move(usual, *usual.founders)
    for name in usual.founders:
        give(usual, name, "--initial-cluster", founders(usual))
    usual.start()
    all_vote(usual)
    assert usual.wait_view("n1")["cluster_id"] == cluster_id and usual.member("n1")["id"] != old
    assert holds(usual, "n1", "kept", token)


def test_a_new_leader_keeps_a_new_address(tmp_path):
    """It has not heard the member since that moved, only the configuration has."""
    with Cluster(tmp_path, 3, *PACE, proxied=True) as cluster:
        links = [(a, b) for a in cluster.nodes for b in cluster.nodes]
        until(lambda: all((cluster.member(b, a) or {}).get("link") == "up" for a, b in links), "all are linked")
        first, second, moved = cluster.roles()
        cluster.proxy.set(second, moved, hold=True)
        cluster.proxy.set(moved, second, hold=True)
        cluster.stop(moved)
        address = cluster.address(moved).replace("127.0.0.1", "localhost")
        cluster[moved].flags[cluster[moved].flags.index("--advertise-peer") + 1] = address
        cluster.launch(moved)

        def leads(name):
            return cluster.leader() == name or cluster.ask(name, "POST", f"/v1/cluster/transfer?to={name}")[0] == 200

        until(lambda: leads(first) and cluster.member(moved, second)["peer"] == address, "the cluster knows it", pause_s=0.01)
        until(lambda: leads(second), "the other one leads", pause_s=0.1)
        for number in range(3):
            hold(cluster, second, f"after-{number}")
        assert cluster.member(moved, second)["peer"] == address
        assert "a member has a new address" not in cluster[second].log_text()
        cluster.proxy.heal()


@pytest.mark.parametrize("behind", [pytest.param(False, marks=pytest.mark.campaign), True])
def test_two_of_three_at_new_addresses(usual, behind):
    """Nobody tells them where the others are. The third one does, also when it cannot lead."""
    if behind:
        usual.kill9("n1")
        hold(usual, "n2", "kept")
    usual.kill9(*usual.running())
    move(usual, "n2", "n3")
    for name in ("n2", "n3"):
        give(usual, name, "--advertise-peer", usual.address(name))
    usual.start()
    all_vote(usual)
    works(usual)


# -- lost disks


@pytest.mark.parametrize("whose", [pytest.param("follower", marks=pytest.mark.campaign), "leader"])
def test_a_lost_disk_is_replaced(usual, whose):
    victim = usual.wait_leader() if whose == "leader" else usual.followers()[0]
    old = usual.member(victim)["id"]
    token = hold(usual, victim, "kept")
    with Load(usual, seed=31) as load:
        load.goes_on(10)
        lose_disk(usual, victim)
        usual.launch(victim)
        # A leader reports the old member as a healthy voter for an election timeout after its last response.
        until(lambda: (usual.member(victim) or {"id": old})["id"] != old, "it is replaced", pause_s=0.01)
        all_vote(usual)
        load.goes_on(10)
    usual.wait_ready()
    assert usual.member(victim)["id"] != old
    assert holds(usual, victim, "kept", token)
    # And it counts: with another one dead the two serve.
    usual.kill9([name for name in usual.founders if name != victim][0])
    hold(usual, victim, "later")


def test_a_joined_node_is_replaced_by_its_command_line(usual):
    join(usual, "n4")
    lose_disk(usual, "n4")
    usual.launch("n4")
    until(lambda: "replacing an unreachable member" in "".join(node.log_text() for node in usual.nodes.values()),
          "it is replaced", pause_s=0.01)
    all_vote(usual)


@pytest.mark.campaign
def test_two_lost_disks_of_five(tmp_path):
    with Cluster(tmp_path, 5, *PACE) as cluster:
        token = hold(cluster, "n1", "kept")
        victims = cluster.followers()[:2]
        lose_disk(cluster, *victims)
        cluster.launch(*victims)
        all_vote(cluster)
        cluster.wait_ready()
        for name in victims:
            assert holds(cluster, name, "kept", token)


def lose_two_of_three(usual):
    """Those that come back know the cluster, and wait for a quorum of it. Its id."""
    cluster_id = usual.wait_view()["cluster_id"]
    lose_disk(usual, "n2", "n3")
    usual.launch("n2", "n3")
    for name in ("n2", "n3"):
        until(lambda: "replaces it once" in usual[name].log_text(), "it knows the cluster", pause_s=0.01)
    return cluster_id


def test_two_lost_disks_of_three_found_nothing_new(usual):
    """The one that is left has what the cluster knew, and no quorum."""
    cluster_id = lose_two_of_three(usual)
    status, _, answer = refused(usual, "n2")
    assert status == 503 and "a different ID" in answer["detail"], answer
    assert until(lambda: usual.view("n1"), "the one that is left tells what it knows", pause_s=0.01)["cluster_id"] == cluster_id


def join(cluster, *names):
    for name in names:
        cluster.make(name)
        give(cluster, name, "--join", cluster.address("n1"), "--advertise-peer", cluster.address(name))
        cluster.launch(name)
    all_vote(cluster)


def test_all_lost_disks_need_a_new_init(usual):
    """Also when some have known the cluster while one had its data."""
    cluster_id = lose_two_of_three(usual)
    lose_disk(usual, "n1")
    usual.launch("n1")
    waits(usual, "n1", NO_CLUSTER)
    for name in "n2", "n3":
        waits(usual, name, "if it no longer exists, restart this node")
        usual.stop(name)
        usual.launch(name)
    assert agreed(usual.init())["cluster_id"] != cluster_id


def test_lost_observers_come_back_as_observers(usual):
    names = ["o1", "o2"]
    for name in names:
        usual.make(name)
        give(usual, name, "--join", "127.0.0.1:1", "--advertise-peer", usual.address(name))
        usual.launch(name)
        found = until(lambda: re.search(r"belongs to no cluster yet.* id=([0-9a-f]{16})", usual[name].log_text()), "it has an id")
        observer = {"name": name, "id": found.group(1), "peer": usual.address(name), "observer": True}
        until(lambda: usual["n1"].request("POST", "/v1/cluster/members", observer)[0] == 200, "it is added", pause_s=0.05)
    usual.wait_ready()
    old = {name: usual.member(name)["id"] for name in names}
    lose_disk(usual, *names)
    for name in names:
        give(usual, name, "--join", usual.address("n1"), "--advertise-peer", usual.address(name))
    usual.launch(*names)
    for name in names:
        until(lambda: (usual.member(name) or {"id": old[name]})["id"] != old[name], "it is replaced", pause_s=0.01)
    usual.wait_ready()
    assert [usual.member(name)["role"] for name in names] == ["observer"] * 2
    assert not any('promoting it to voter" name=o' in node.log_text() for node in usual.nodes.values())


def test_whoever_is_alive_is_not_replaced(usual):
    ids = [usual.member(name)["id"] for name in usual.founders]
    port, peer_port = free_ports(2)
    for flag, where in (("--initial-cluster", founders(usual)), ("--join", usual.address("n1"))):
        usual.ports["second"], usual.peer_ports["second"] = port, peer_port
        usual.make("second")
        usual["second"].flags = ["--name", "n2", "--listen", f"127.0.0.1:{port}", "--peer-listen", f"127.0.0.1:{peer_port}",
                                 "--cluster-secret-file", str(usual.secret), flag, where]
        usual.launch("second")
        assert usual["second"].wait_exit() == 1
        said = usual["second"].log_text()
        assert "a member with this name is already running" in said and "name=n2" in said, said
        usual.nodes.pop("second")
    assert ids == [usual.member(name)["id"] for name in usual.founders]
    works(usual)


def test_a_larger_list_adds_a_node(usual):
    usual.make("n4")
    give(usual, "n4", "--initial-cluster", founders(usual, [*usual.founders, "n4"]))
    usual.launch("n4")
    all_vote(usual)


def test_the_address_in_a_list_decides_and_not_the_name(usual):
    usual.make("x")
    give(usual, "x", "--initial-cluster", f"x={usual.address('x')},y={usual.address('n1')}")
    usual.launch("x")
    all_vote(usual)


@needs_released
def test_a_cluster_that_had_moved_is_upgraded(tmp_path):
    """The settings still list the members' former addresses."""
    cluster = Cluster(tmp_path, 3, *PACE)
    for name in cluster.founders:
        cluster[name].flags = ["--name", name, "--listen", f"127.0.0.1:{cluster.ports[name]}",
                               "--peer-listen", cluster.address(name),
                               "--cluster-secret-file", str(cluster.secret), *PACE, "--initial-cluster", founders(cluster)]
    try:
        run(LAST_RELEASE, cluster.start)
        for name in cluster.founders:
            cluster.stop(name)
            cluster.peer_ports[name] = free_ports(1)[0]
            flags = cluster[name].flags
            flags[flags.index("--peer-listen") + 1] = cluster.address(name)
            run(LAST_RELEASE, lambda name=name: cluster.restart(name))
            all_vote(cluster)
        for _ in range(2):  # The first start upgrades the data.
            cluster.kill9(*cluster.founders)
            cluster.start()
            all_vote(cluster)
        cluster.end()
    finally:
        cluster.close()
