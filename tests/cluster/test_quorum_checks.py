"""The checks that protect the quorum do not count a member that cannot write, or has just stopped or hung."""

import re
import subprocess

import pytest

from tests.support.admin import admin_token_flags
from tests.support.cluster import STEADY, Cluster
from tests.support.full_disk import fills_a_disk
from tests.support.late_requests import ADMIN, PATIENT, TOKEN, flush, read_stale, succeed
from tests.support.node import read_answer, until
from tests.support.small_member import without_small_member, write

OPERATOR = {"rules": [{"path": "/cluster", "may": ["operate"]}]}


def problems(cluster):
    return {member["name"]: member["problem"] for member in cluster.wait_view()["members"]}


def assert_n2_is_needed(cluster, problem):
    until(lambda: problems(cluster) == {"n1": None, "n2": None, "n3": problem}, f"n3 {problem}")
    verdict = cluster["n1"].request("GET", "/v1/cluster/can-stop?node=n2")[2]
    assert not verdict["can_stop"] and "; n3 " in verdict["reason"]
    assert cluster["n1"].request("DELETE", "/v1/cluster/members/n2")[2]["code"] == "quorum_at_risk"
    until(lambda: cluster.can_stop("n3", "n1"), "n3 may stop")


def fill_disk(disk):
    subprocess.run(["cp", "/dev/zero", "--sparse=never", disk / "filler"], stderr=subprocess.DEVNULL, check=False)


def enlarge_disk(cluster, disk):
    subprocess.run(["mount", "-o", "remount,size=900m", disk], check=True)
    until(lambda: cluster.can_stop("n2"), "n2 may stop")


@fills_a_disk
def test_a_member_that_cannot_store_its_snapshot(tmp_path):
    with without_small_member(tmp_path, "96m", *STEADY) as cluster:
        write(cluster, range(200))
        cluster.restart("n3", ready=False)
        until(lambda: re.findall(r"pause_ms\D+(\d+)", cluster["n3"].log_text())[:2] == ["1000", "2000"], "the pause grows")
        assert_n2_is_needed(cluster, "cannot store the snapshot that it needs")
        assert cluster.ask("n1", "POST", "/v1/cluster/transfer?to=n3", 60)[2]["detail"].startswith("n3 ")
        enlarge_disk(cluster, tmp_path / "disk")


@fills_a_disk
def test_a_member_with_a_full_disk(tmp_path):
    with without_small_member(tmp_path, "200m", *STEADY) as cluster:
        cluster.restart("n3")
        fill_disk(tmp_path / "disk")
        assert_n2_is_needed(cluster, "has no free storage")
        enlarge_disk(cluster, tmp_path / "disk")


def disconnect(cluster, name):
    """The leader n1 has heard from the member within the election timeout, but knows that its connection has ended."""
    cluster.make_leader("n1")
    until(lambda: cluster.can_stop("n1") and not any(problems(cluster).values()), "all members are healthy")
    cluster.kill9(name)
    until(lambda: cluster.member(name, "n1")["link"] != "up", f"{name} is disconnected", pause_s=0.01)


def test_a_voter_that_has_just_stopped(tmp_path):
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        disconnect(cluster, "n3")
        assert not cluster.can_stop("n2", "n1")
        assert cluster["n1"].request("DELETE", "/v1/cluster/members/n2")[2]["code"] == "quorum_at_risk"
        assert cluster.ask("n1", "POST", "/v1/cluster/transfer?to=n3", 60)[2]["detail"] == "n3 does not respond"
        assert cluster["n1"].request("DELETE", "/v1/cluster/members/n3")[0] == 200


def hang(cluster, *names):
    """The leader n1 has heard from the members within the election timeout, and their connections stay open."""
    cluster.make_leader("n1")
    until(lambda: not any(problems(cluster).values()), "all members are healthy")
    for name in names:
        cluster.pause(name)


@pytest.mark.parametrize("at", ["n1", "n2"])
def test_a_voter_that_has_just_hung_prevents_a_stop(tmp_path, at):
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        hang(cluster, "n3")
        assert cluster.can_stop("n3", at)
        verdict = cluster.ask(at, "GET", "/v1/cluster/can-stop?node=n2", 60)[2]
        assert not verdict["can_stop"] and verdict["reason"].endswith("; n3 does not respond")


def test_a_learner_that_has_just_hung_is_not_promoted(tmp_path):
    def begin_adding(name, *flags):
        for follower in followers:
            cluster.proxy.set(follower, leader, hold=True)
        cluster.join(name, leader, *flags)
        until(lambda: cluster.member(name, leader), f"the addition of {name} waits for its commit")

    with Cluster(tmp_path, 3, *PATIENT, proxied=True) as cluster:
        leader, *followers = cluster.roles()
        begin_adding("l1")
        cluster.pause("l1")
        cluster.proxy.heal()
        flush(cluster[leader])
        begin_adding("o1", "--observer")  # No learner is promoted during another change.
        cluster.resume("l1")
        until(lambda: cluster.member("l1", leader)["lag"] == 0, "the learner has caught up")
        cluster.pause("l1")
        cluster.proxy.heal()
        flush(cluster[leader])
        assert cluster.member("l1", leader)["role"] == "learner"
        cluster.resume("l1")
        until(lambda: cluster.member("l1", leader)["role"] == "follower", "the learner is promoted")


@pytest.mark.parametrize(("at", "statuses"), [(0, [401]), (1, [401, 503])], ids=["leader", "follower"])
def test_a_waiting_removal_ends_when_its_token_is_revoked(tmp_path, at, statuses):
    with Cluster(tmp_path, 3, *PATIENT, *admin_token_flags(tmp_path, TOKEN)) as cluster:
        leader, follower, hung = cluster.roles()
        node = cluster[(leader, follower)[at]]
        succeed(node, "PUT", "/v1/auth/policies/operator", OPERATOR)
        token = succeed(node, "POST", "/v1/auth/tokens", {"name": "operator", "policies": ["operator"]})["token"]
        flush(node)
        cluster.pause(hung)
        with node.client() as client:
            client.send("DELETE", f"/v1/cluster/members/{follower}", None, {"Authorization": "Bearer " + token})
            read_stale(node)
            for _ in range(3):  # A follower needs three round trips to forward the removal.
                flush(node)
            succeed(node, "DELETE", "/v1/auth/tokens/operator")
            cluster.resume(hung)
            assert read_answer(client.connection)[0] in statuses
        assert len(succeed(cluster[leader], "GET", "/v1/cluster")["members"]) == 3


def test_a_waiting_transfer_survives_the_revocation_of_another_token(tmp_path):
    with Cluster(tmp_path, 3, *PATIENT, *admin_token_flags(tmp_path, TOKEN)) as cluster:
        leader, _, hung = cluster.roles()
        succeed(cluster[leader], "PUT", "/v1/auth/policies/operator", OPERATOR)
        succeed(cluster[leader], "POST", "/v1/auth/tokens", {"name": "other", "policies": ["operator"]})
        flush(cluster[hung])
        cluster.pause(hung)
        with cluster[leader].client() as client:
            client.send("POST", f"/v1/cluster/transfer?to={hung}", None, ADMIN)
            read_stale(cluster[leader])
            succeed(cluster[leader], "DELETE", "/v1/auth/tokens/other")
            cluster.resume(hung)
            assert read_answer(client.connection)[0] == 200


@pytest.mark.parametrize("delayed", [False, True])
def test_a_transfer_over_a_slow_link_ends_before_the_follower_gives_up(tmp_path, delayed):
    """Otherwise it would begin after its client got a 504."""
    with Cluster(tmp_path, 3, "--heartbeat-ms", "50", "--election-timeout-ms", "700", proxied=True) as cluster:
        cluster.make_leader("n1")
        cluster.proxy.set("n1", "n3", rate=100_000)
        until(lambda: succeed(cluster["n1"], "PUT", "/v1/kv/key", "x" * 8000) and cluster.member("n3", "n1")["lag"] >= 150,
              "the link has a backlog", pause_s=0)
        cluster.proxy.set("n2", "n1", hold=delayed)
        with cluster["n2"].client() as client:
            client.send("POST", "/v1/cluster/transfer?to=n3")
            assert cluster.ask("n1", "POST", "/v1/cluster/transfer?to=n3", 60)[0] == 503
            cluster.proxy.set("n2", "n1", hold=False)
            assert read_answer(client.connection)[0] == 503
