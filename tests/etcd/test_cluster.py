"""MemberList, Status and Alarm."""

import subprocess

import pytest

from tests.etcd.servers import EtcdCluster, EtcdNode
from tests.support.cluster import STEADY, free_ports
from tests.support.node import until
from tests.support.small_disk import fill, small_disk  # noqa: F401

NOSPACE = 1


def client_urls(member, **request):
    with member.grpc() as client:
        return {each.name: list(each.clientURLs) for each in client.call("MemberList", **request).members}


def wait_for_urls(member, expected):
    until(lambda: client_urls(member) == expected, f"the member list has the URLs {expected}", pause_s=0.02)


def own_urls(cluster):
    return {name: [member.etcd_url] for name, member in cluster.nodes.items()}


def test_a_single_node_lists_itself(node, any_client):
    response = any_client.call("MemberList")
    member, = response.members
    assert (member.ID, member.name, member.clientURLs) == (response.header.member_id, "n1", [node.etcd_url])


@pytest.mark.parametrize("advertised, host", [("[127.0.0.1]", "127.0.0.1"), ("[::1]", "[::1]")])
def test_a_peer_url_has_brackets_only_around_an_ipv6_address(tmp_path, advertised, host):
    """The Helm chart puts brackets around a pod's address of either version."""
    port, = free_ports(1)
    flags = "--peer-listen", f"127.0.0.1:{port}", "--advertise-peer", f"{advertised}:{port}"
    with EtcdNode(tmp_path, *flags) as node, node.grpc() as client:
        assert client.call("MemberList").members[0].peerURLs == [f"tcp://{host}:{port}"]


def test_status_has_a_version_that_turns_progress_requests_on(any_client):
    revision = any_client.put(b"a")
    status = any_client.call("Status")
    assert [3, 5, 13] <= [int(number) for number in status.version.split(".")]
    assert status.raftIndex >= status.raftAppliedIndex == status.header.revision >= revision
    assert status.leader == status.header.member_id and not status.errors
    assert status.dbSize >= status.dbSizeInUse > 0


def test_every_node_reports_the_same_members_and_leader(shared_cluster):
    leader = shared_cluster.wait_leader()
    view = shared_cluster.wait_view()
    ids = {member["name"]: int(member["id"], 16) for member in view["members"]}
    for name, member in shared_cluster.nodes.items():
        wait_for_urls(member, own_urls(shared_cluster))
        with member.grpc() as client:
            listed, status = client.call("MemberList"), client.call("Status")
        assert {each.name: each.ID for each in listed.members} == ids
        assert all(each.peerURLs == [f"tcp://{shared_cluster.address(each.name)}"] for each in listed.members)
        assert (status.header.cluster_id, status.header.member_id) == (int(view["cluster_id"], 16), ids[name])
        assert (status.leader, status.raftTerm) == (ids[leader], view["term"])
    for member in shared_cluster.nodes.values():
        assert client_urls(member, linearizable=True) == own_urls(shared_cluster)
    assert {each["name"]: [each["etcd_url"]] for each in shared_cluster.wait_view()["members"]} == own_urls(shared_cluster)


@pytest.fixture
def own_cluster(tmp_path):
    with EtcdCluster(tmp_path, 3, *STEADY) as running:
        yield running


def test_the_member_list_follows_changes_and_needs_no_leader(own_cluster):
    cluster = own_cluster
    leader, survivor, moved = cluster.roles()
    cluster.stop(moved)
    cluster[moved].flags += ["--etcd-advertise", "http://localhost:1"]
    cluster.restart(moved)
    cluster.join("observer", leader, "--observer")
    expected = own_urls(cluster) | {moved: ["http://localhost:1"]}
    wait_for_urls(cluster[survivor], expected)
    assert client_urls(cluster[survivor], linearizable=True) == expected

    cluster.kill9(moved, leader)  # In this order, the followers cannot elect a leader between the two kills.
    with cluster[survivor].grpc() as client:
        assert [each.name for each in client.call("MemberList").members if each.isLearner] == ["observer"]
        until(lambda: client.call("Status").errors == ["etcdserver: no leader"], "the node has no leader", pause_s=0.02)
        assert client.call("Status").leader == 0
        assert client.error("MemberList", linearizable=True).args == ("UNAVAILABLE", "etcdserver: no leader")
    assert client_urls(cluster[survivor]) == expected


def test_clients_cannot_raise_alarms(any_client):
    assert any_client.error("Alarm", action="ACTIVATE", alarm="NOSPACE").code == "UNIMPLEMENTED"
    assert any_client.error("Alarm", action=7).code == "INVALID_ARGUMENT"
    assert not any_client.call("Alarm", action="DEACTIVATE", alarm="NOSPACE").alarms
    assert not any_client.call("Alarm").alarms


@pytest.mark.parametrize("small_disk", ["48m"], indirect=True)
def test_a_full_disk_raises_an_alarm_until_there_is_space(small_disk, cluster):  # noqa: F811
    cluster.make("full", "--join", cluster.address(cluster.wait_leader()), "--observer", data=small_disk / "data")
    cluster.launch("full").wait_ready("full")
    with cluster["n1"].grpc() as client, cluster["full"].grpc() as full:
        member_id = full.call("Status").header.member_id

        def alarms():
            return [(each.memberID, each.alarm) for each in client.call("Alarm").alarms]

        fill(small_disk)
        for _ in range(30):  # The observer's log fills up before its next periodic report.
            client.put(b"a", b"x" * 1500000)
        assert until(alarms, "the alarm is raised", pause_s=0.05) == [(member_id, NOSPACE)]
        assert not client.call("Alarm", alarm="CORRUPT").alarms
        assert f"memberID:{member_id} alarm:NOSPACE " in full.call("Status").errors
        assert client.error("Alarm", action="DEACTIVATE", memberID=member_id, alarm="NOSPACE").code == "FAILED_PRECONDITION"
        # Removing the filler may not be enough for the values that the other members have accepted meanwhile.
        subprocess.run(["mount", "-o", "remount,size=512m", str(small_disk)], check=True)
        until(lambda: not client.call("Alarm").alarms, "the alarm clears", pause_s=0.05)


def test_the_version_is_a_setting_whose_default_satisfies_current_clients(client, own_node):
    status = client.call("Status")
    assert [int(part) for part in status.version.split(".")] >= [3, 7, 0]
    assert status.storageVersion == "3.7.0" and status.dbSizeQuota > status.dbSize and status.HasField("downgradeInfo")
    gateway = own_node("--etcd-version", "3.6.11").gateway()
    assert gateway.call("Status").version == "3.6.11"
    assert gateway.request("GET", "/version")[2] == b'{"etcdserver":"3.6.11","etcdcluster":"3.6.0","storage":"3.6.0"}'
