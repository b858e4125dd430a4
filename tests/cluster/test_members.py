"""Who belongs to the cluster: join, promote, remove, new addresses, emptied disks, and members that were long away."""

import shutil
import time

import pytest

from tests.cluster.conftest import PACE, SLOW, Load, hold, holds, refused, works
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.cluster_state import REMOVED, VOTERS, has_all, remove, write_much
from tests.support.node import until
from tests.support.releases import LAST_RELEASE, needs_released, run


def role(cluster, name, at=None):
    member = cluster.member(name, at)
    return member["role"] if member else None


def are_voters(cluster, names, at=None):
    def told():
        view = cluster.view(at)
        return view and sorted(m["name"] for m in view["members"] if m["role"] in ("leader", "follower")) == sorted(names)

    until(told, f"the voters are {names}", pause_s=0.01)


def test_join_promote_remove_under_load(cluster):
    with Load(cluster, seed=21) as load:
        load.goes_on(10)
        cluster.join("n4")
        cluster.wait_ready("n4")
        until(lambda: role(cluster, "n4") in VOTERS, "n4 caught up and votes")
        load.goes_on(10)
        cluster.join("n5", cluster.followers()[0])  # through a follower
        until(lambda: role(cluster, "n5") in VOTERS, "n5 caught up and votes")
        are_voters(cluster, ["n1", "n2", "n3", "n4", "n5"])
        load.goes_on(10)
        cluster.wait_ready()
        works(cluster)
        for name in ("n2", "n1"):
            remove(cluster, name, "n3")
            cluster.kill9(name)
            cluster.nodes.pop(name)
            load.goes_on(10)
        are_voters(cluster, ["n3", "n4", "n5"])
        load.goes_on(10)
    works(cluster)


def test_a_joined_node_remembers_after_restart(quick):
    cluster = quick
    cluster.join("n4")
    until(lambda: role(cluster, "n4") in VOTERS, "n4 votes")
    cluster.kill9("n4")
    cluster.restart("n4")  # with --join, and a directory that has its place already
    cluster.kill9("n1", "n4")
    cluster.restart("n4")
    works(cluster)
    cluster.restart("n1")
    cluster.kill9(*cluster.nodes)
    cluster.launch()
    cluster.wait_ready()
    are_voters(cluster, ["n1", "n2", "n3", "n4"])


def test_the_leader_is_removed(calm):
    calm.join("n4")
    until(lambda: role(calm, "n4") in VOTERS, "n4 votes")
    leader = calm.wait_leader()
    others = [name for name in calm.nodes if name != leader]
    until(lambda: calm.wait_view(leader)["level"] >= 3, "there is a journal")
    remove(calm, leader, leader)
    are_voters(calm, others, calm.wait_leader(but=leader, among=others))
    events = calm[others[0]].request("GET", "/v1/events")[2]["events"]
    told = [event["operation"] or event["reason"] for event in events if event["kind"] in ("member", "action")]
    assert told[:2] == ["cluster.remove", "removed"]
    for name in others:
        hold(calm, name, f"after-{name}")
    until(lambda: REMOVED in calm[leader].log_text(), "the removed one says so")
    status, _, answer = calm.ask(leader, "POST", "/v1/locks/x/acquire?ttl=10s", timeout_s=60)
    assert status == 503 and answer["detail"] == REMOVED, answer
    begun = time.monotonic()
    until(lambda: time.monotonic() - begun > 3, "three election timeouts")
    said = calm[leader].log_text()
    assert "starting an election" not in said[said.index(REMOVED):], "the removed one disturbs"
    calm.stop(leader)


@pytest.mark.parametrize("how", ["down", pytest.param("paused", marks=pytest.mark.campaign)])
def test_who_was_away_hears_that_it_was_removed(calm, how):
    """Nothing of it comes by the log: who greets without being a member is told. It says so, and keeps its data."""
    leader, victim, stays = calm.roles()
    if how == "down":
        calm.kill9(victim)
    else:
        calm.pause(victim)
    until(lambda: not calm.member(victim, leader)["healthy"], "it is missed")
    remove(calm, victim, leader)
    token = hold(calm, leader, "later")
    begun = time.monotonic()
    until(lambda: time.monotonic() - begun > 2.5, "longer than the leader goes on sending it the log")
    if how == "down":
        calm.launch(victim)
    else:
        calm.resume(victim)
    until(lambda: REMOVED in calm[victim].log_text(), "it says so")
    view = until(lambda: [v for v in [calm.view(victim)] if v and v["note"] == REMOVED], "its view says so")[0]
    assert view["leader"] is None and victim not in [m["name"] for m in view["members"]], view
    for method, path in (("POST", "/v1/locks/x/acquire?ttl=10s"), ("GET", "/v1/locks/later"), ("POST", "/v1/cluster/transfer?to=" + stays)):
        status, _, answer = calm.ask(victim, method, path, timeout_s=60)
        assert status == 503 and answer["detail"] == REMOVED, answer
    assert calm.ask(victim, "GET", "/readyz", timeout_s=60)[0] == 503
    assert until(lambda: calm.view(leader), "the others tell nothing of it")["note"] is None
    assert calm[victim].log_text().count(REMOVED) == 1
    calm.stop(victim)
    assert (calm[victim].data / "log").is_dir() and any(calm[victim].data.glob("state-*/data.mdb"))
    assert holds(calm, stays, "later", token)
    calm.nodes.pop(victim)


def test_refusals(calm):
    leader = calm.wait_leader()
    nobody = {"name": "n9", "id": "00000000000000aa", "peer": "127.0.0.1:1"}
    for method, path, body, expected in (("DELETE", "/members/nobody", None, 404), ("POST", "/transfer", {"to": "nobody"}, 404),
                                         ("POST", "/members", nobody | {"name": "n2"}, 409),
                                         ("POST", "/members", nobody | {"id": calm.member("n2")["id"]}, 409)):
        status, _, answer = calm[leader].request(method, f"/v1/cluster{path}", body)
        assert status == expected, answer
    # A learner that is not there never becomes a voter.
    status, _, answer = calm[leader].request("POST", "/v1/cluster/members", nobody)
    assert status in (200, 201) and answer["role"] == "learner", answer
    status, _, answer = calm.ask(leader, "POST", "/v1/cluster/members/n9/promote", timeout_s=60)
    assert status in (409, 503) and role(calm, "n9") == "learner", answer
    at = calm[calm.followers()[0]]
    for wrong, expected in (("ab", 404), ("", 400), ("0", 422), ("n9", 422), ("a" * 17, 400)):
        assert at.request("DELETE", f"/v1/cluster/members/n9?id={wrong}")[0] == expected, wrong
        assert at.request("POST", "/v1/cluster/members/n9/promote", {"id": wrong})[0] == expected, wrong
    assert at.request("DELETE", "/v1/cluster/members/n9?id=AA")[2]["role"] == "removed"
    # With one of three down, the removal of another would leave one of two.
    leader, dead, follower = calm.roles()
    calm.kill9(dead)
    until(lambda: not calm.member(dead)["healthy"], "it is missed")
    status, _, answer = calm.ask(leader, "DELETE", f"/v1/cluster/members/{follower}", timeout_s=60)
    assert status in (409, 503), answer
    are_voters(calm, calm.founders)
    works(calm)
    # The dead one may go: two of two are left.
    remove(calm, dead, leader)
    works(calm)


@needs_released
def test_changes_between_versions(tmp_path):
    with run(LAST_RELEASE, lambda: Cluster(tmp_path, 3, *STEADY).start()) as cluster:
        old, new, _ = cluster.roles()
        cluster.stop(new)
        cluster.restart(new)  # It now runs this version.
        for leader, at, by_id in (old, new, "?id=aa"), (new, old, ""):
            cluster.make_leader(leader)
            until(lambda: cluster.can_stop(leader, at), "the leader may stop")
            member = {"name": "o1", "id": "aa", "peer": f"127.0.0.1:{free_ports(1)[0]}", "observer": True}
            assert cluster[at].request("POST", "/v1/cluster/members", member)[0] == 200
            assert cluster[new].request("DELETE", "/v1/cluster/members/o1?id=bb")[0] == 404
            assert [cluster[at].request("DELETE", "/v1/cluster/members/o1" + by_id)[0] for _ in range(2)] == [200, 404]


def test_an_emptied_disk_does_not_vote(quick):
    """Its votes and entries are gone with it. It is replaced, which takes a quorum of the others."""
    cluster = quick
    leader, victim, other = cluster.roles()
    old = cluster.member(victim)["id"]
    token = hold(cluster, leader, "kept")
    cluster.kill9(victim, other)
    shutil.rmtree(cluster[victim].data)
    cluster.launch(victim)
    until(lambda: "a member with this name and a different ID" in cluster[victim].log_text(), "it knows the cluster", pause_s=0.01)
    status, _, answer = refused(cluster, leader, "b")
    assert status in (503, 504), answer
    assert cluster.ask(victim, "GET", "/readyz", timeout_s=60)[0] == 503
    cluster.restart(other, ready=False)
    until(lambda: (cluster.member(victim, other) or {"id": old})["id"] != old and role(cluster, victim, other) in VOTERS, "it is a member again")
    cluster.wait_ready(victim)
    assert holds(cluster, victim, "kept", token)


@pytest.mark.campaign
def test_a_new_address_heals_by_itself(quick):
    cluster = quick
    for victim in (cluster.followers()[0], cluster.wait_leader()):
        cluster.kill9(victim)
        cluster.wait_leader()
        cluster.peer_ports[victim] = free_ports(1)[0]
        cluster.make(victim, "--initial-cluster", ",".join(f"{n}={cluster.address(n)}" for n in cluster.founders))
        cluster.restart(victim)
        until(lambda: cluster.member(victim)["peer"] == cluster.address(victim) and cluster.member(victim)["healthy"], "the new address is known")
        works(cluster)
    # All of them know: the two that moved find each other without the third.
    assert all(cluster.member(name)["peer"] == cluster.address(name) for name in cluster.nodes)
    cluster.kill9(*cluster.nodes)
    cluster.launch()
    cluster.wait_ready()
    works(cluster)


@pytest.mark.skipif(SLOW, reason="much to write")
@pytest.mark.parametrize("how", ["away", pytest.param("joins", marks=pytest.mark.campaign)])
def test_a_member_that_is_far_behind_gets_a_snapshot(tmp_path, how):
    """The log it needs is trimmed: it gets the state, with everything in it, and votes afterwards."""
    with Cluster(tmp_path, 3, *PACE, "--log-keep-mb", "0") as cluster:
        before = write_much(cluster, ["n1"], 1, "before")
        late = "n4" if how == "joins" else cluster.followers()[0]
        if how == "away":
            cluster.kill9(late)
        stayed = [name for name in cluster.nodes if name != late]
        while_away = write_much(cluster, [cluster.wait_leader(among=stayed)], 16, "away")
        name, token = while_away.popitem()
        assert cluster[stayed[0]].request("POST", f"/v1/locks/{name}/release?token={token}")[0] == 200
        with Load(cluster, seed=22) as load:
            if how == "joins":
                cluster.join(late)
                cluster.wait_ready(late)
            else:
                cluster.restart(late)
            load.goes_on()
        until(lambda: cluster.is_near_leader(late), "it has caught up")
        until(lambda: role(cluster, late) in ("follower", "leader"), "it votes")
        assert "installed a snapshot" in cluster[late].log_text()
        some = dict(list(while_away.items())[::10])
        has_all(cluster, late, before)
        has_all(cluster, late, some)
        assert cluster[late].request("GET", f"/v1/locks/{name}")[2]["holders"] == []
        # Killed right after: what it switched to is durable.
        cluster.kill9(late)
        cluster.restart(late)
        has_all(cluster, late, some)
        # And it counts: with another one dead the two serve.
        if how == "away":
            dead = [n for n in cluster.followers() if n != late][0]
            cluster.kill9(dead)
            works(cluster)


@pytest.mark.campaign
@pytest.mark.skipif(SLOW, reason="much to write")
def test_a_snapshot_is_interrupted(tmp_path):
    """The receiver is killed while it receives, then the sender."""
    with Cluster(tmp_path, 3, *PACE, "--log-keep-mb", "0", proxied=True) as cluster:
        leader, late, _ = cluster.roles()
        cluster.kill9(late)
        tokens = write_much(cluster, [leader], 16, "away")
        for other in cluster.running():
            cluster.proxy.set(other, late, rate=1_500_000)  # The transfer would take ten seconds.
        cluster.launch(late)
        until(lambda: "receiving a snapshot" in cluster[late].log_text(), "it receives")
        cluster.kill9(late)
        cluster.launch(late)
        until(lambda: "receiving a snapshot" in cluster[late].log_text(), "it receives again")
        leader = cluster.wait_leader()
        cluster.kill9(leader)
        cluster.proxy.heal()
        cluster.restart(leader, ready=False)
        cluster.wait_ready()
        until(lambda: "installed a snapshot" in cluster[late].log_text(), "it has it")
        has_all(cluster, late, dict(list(tokens.items())[::10]))
