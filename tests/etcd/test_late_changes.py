"""Changes of the cluster that meet an outdated or an uncommitted list of members."""

from contextlib import ExitStack

import pytest

from tests.etcd.http2 import Connection, message
from tests.etcd.servers import EtcdCluster
from tests.support.late_requests import (OBSERVER, PATIENT, allow_round_trip, flush, observer, observer_ids, patient_cluster,
                                         read_stale, replace_observer, replace_observer_before_delivery, succeed)
from tests.support.node import read_answer, until

NOT_FOUND = "NOT_FOUND", "etcdserver: member not found"


@pytest.fixture
def patient(tmp_path):
    with patient_cluster(EtcdCluster, tmp_path) as parts:
        yield parts


@pytest.mark.parametrize("method", ["MemberRemove", "MemberPromote"])
def test_a_change_by_id_spares_a_new_member_of_the_same_name(patient, method):
    """The leader lists the old member, but the follower gets that list only after the replacement."""
    cluster, leader, follower = patient
    cluster.proxy.set(leader, follower, hold=True)
    with Connection(cluster[follower].etcd_port) as raw, cluster[follower].client() as writer:
        stream = raw.start(method, message(method, ID=0xAAAA))
        raw.ping()
        writer.send("PUT", "/v1/kv/after", "listed")
        until(lambda: read_stale(cluster[leader]) == "listed", "the leader has received both requests")
        replace_observer(cluster[leader])
        cluster.proxy.heal()
        status = raw.status(stream)
    assert observer_ids(cluster[leader]) == [0xBBBB]
    assert status == NOT_FOUND


@pytest.mark.parametrize("method", ["MemberRemove", "MemberPromote"])
def test_a_change_that_reaches_the_leader_after_the_replacement_finds_no_member(patient, method):
    cluster, leader, follower = patient
    cluster.proxy.both(leader, follower, hold=True)
    with Connection(cluster[follower].etcd_port) as raw:
        stream = raw.start(method, message(method, ID=0xAAAA))
        raw.ping()
        allow_round_trip(cluster, leader, follower)  # The member list.
        allow_round_trip(cluster, leader, follower)  # The leader's view.
        replace_observer_before_delivery(cluster, leader, follower)
        status = raw.status(stream)
    assert observer_ids(cluster[leader]) == [0xBBBB]
    # The follower reports success if it sees the old member's removal first.
    assert status == NOT_FOUND or (method == "MemberRemove" and status[0] == "OK")


def test_a_member_is_not_reported_as_gone_before_its_removal_is_committed(patient):
    cluster, leader, _ = patient
    for name in cluster.roles()[1:]:
        cluster.proxy.set(leader, name, hold=True)
    with Connection(cluster[leader].etcd_port) as raw, cluster[leader].client() as client:
        client.send("DELETE", OBSERVER)
        until(lambda: not observer_ids(cluster[leader]), "the leader has proposed the removal")
        assert raw.call("MemberRemove", ID=0xAAAA)[0] == "UNAVAILABLE"
        assert raw.call("MoveLeader", targetID=0xAAAA)[0] == "UNAVAILABLE"
        assert cluster.ask(leader, "POST", "/v1/cluster/transfer?to=o1", 60)[2]["code"] == "transfer_failed"
        cluster.proxy.heal()
        succeed(cluster[leader], "PUT", "/v1/kv/after", "committed")
        assert raw.call("MemberRemove", ID=0xAAAA) == NOT_FOUND


def test_a_member_is_not_reported_as_a_voter_before_its_promotion_is_committed(tmp_path):
    with EtcdCluster(tmp_path, 3, *PATIENT, proxied=True) as cluster:
        leader, *followers = cluster.roles()
        cluster.join("o1", leader, "--observer")
        cluster.wait_ready("o1")
        flush(cluster["o1"])
        for name in followers:
            cluster.proxy.set(leader, name, hold=True)
        with Connection(cluster[leader].etcd_port) as raw, cluster[leader].client() as client:
            client.send("POST", OBSERVER + "/promote")
            until(lambda: cluster.member("o1", leader)["role"] != "observer", "the leader has proposed the promotion")
            assert raw.call("MemberPromote", ID=observer_ids(cluster[leader])[0])[0] == "UNAVAILABLE"
            cluster.proxy.heal()
            flush(cluster[leader])
            assert raw.call("MemberPromote", ID=observer_ids(cluster[leader])[0])[0] == "FAILED_PRECONDITION"


def test_a_deposed_leader_gives_no_final_response_from_its_old_members(patient):
    """The old leader does not hear that its transfer has succeeded."""
    cluster, old, _ = patient
    others = cluster.roles()[1:]
    for name in others:
        flush(cluster[name])
    for name in others:
        cluster.proxy.set(name, old, hold=True)
    with ExitStack() as stack:
        transfer, *clients = (stack.enter_context(cluster[old].client()) for _ in range(7))
        transfer.send("POST", "/v1/cluster/transfer")
        new = cluster.wait_leader(among=others)
        succeed(cluster[new], "DELETE", OBSERVER)
        succeed(cluster[new], "POST", "/v1/cluster/members", {**observer("bbbb"), "name": "o2"})
        raw = stack.enter_context(Connection(cluster[old].etcd_port))
        requests = [("POST", "/v1/cluster/members/o2/promote"), ("GET", "/v1/cluster/can-stop?node=o2"),
                    ("POST", "/v1/cluster/members", observer("aaaa")), ("POST", f"/v1/cluster/transfer?to={old}"),
                    ("POST", "/v1/cluster/members", observer("cccc")), ("GET", "/v1/cluster/can-stop?node=o1")]
        for client, request in zip(clients, requests):
            client.send(*request)
        removal = raw.start("MemberRemove", message("MemberRemove", ID=0xBBBB))
        listing = raw.start("MemberList", message("MemberList", linearizable=True))
        statuses = [read_answer(client.connection)[0] for client in clients]
        assert set(statuses) <= {503, 504}, statuses
        assert raw.status(removal)[0] == raw.status(listing)[0] == "UNAVAILABLE"
        cluster.proxy.heal()


def test_a_refusal_with_another_reason_is_reported(tmp_path):
    with EtcdCluster(tmp_path, 1) as cluster:
        node = cluster[cluster.wait_leader()]
        with Connection(node.etcd_port) as raw:
            code, text = raw.call("MemberRemove", ID=int(succeed(node, "GET", "/v1/cluster")["members"][0]["id"], 16))
    assert code == "INVALID_ARGUMENT" and "last voter" in text, text
