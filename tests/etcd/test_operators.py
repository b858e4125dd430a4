"""The requests behind backup and maintenance jobs."""

import hashlib
import random
import shutil
import subprocess

import pytest

from tests.etcd.client import EtcdError
from tests.etcd.http2 import Connection, message
from tests.etcd.servers import environment_without_etcd_settings
from tests.support.node import binary, until
from tests.support.short_history import shorten_history
from tests.support.small_disk import small_disk  # noqa: F401

VALUE = random.Random(1).randbytes(1 << 20)


def member_ids(client):
    return {member.name: member.ID for member in client.call("MemberList", linearizable=True).members}


@pytest.mark.skipif(not shutil.which("etcdctl"), reason="etcdctl is not installed")
def test_a_backup_job_with_etcdctl(node, client, own_node, tmp_path):
    client.put(b"saved", VALUE, lease=client.grant())
    for command in ["defrag"], ["endpoint", "hashkv"], ["snapshot", "save", tmp_path / "backup"]:
        subprocess.run(["etcdctl", "--endpoints", node.etcd_url, "--dial-timeout", "60s", "--command-timeout", "60s", *command],
                       env=environment_without_etcd_settings(), check=True, timeout=120)
    lost = client.put(b"lost")
    subprocess.run([binary(), "restore", tmp_path / "backup", "--data-dir", tmp_path / "restored"], check=True, timeout=120)
    with own_node(data=tmp_path / "restored").grpc() as restored:
        assert restored.get(b"saved") == client.get(b"saved")
        assert restored.call("Status").header.revision > lost


def test_a_snapshot_ends_with_its_hash_and_abandoned_ones_free_their_slots(node, any_client):
    any_client.put(b"saved", VALUE)
    for _ in range(10):
        with Connection(node.etcd_port, window=1000) as raw:
            response = raw.responses[raw.start("Snapshot", message("Snapshot"))]
            raw.read_until(lambda response=response: response.body or response.status)
            assert not response.status
    with any_client.stream("Snapshot", {}) as stream:
        *parts, trailer = iter(stream.receive, None)
    data = b"".join(part.blob for part in parts)
    assert len(data) % 512 == 0 and trailer.blob == hashlib.sha256(data).digest()
    assert parts[0].remaining_bytes == len(data) - len(parts[0].blob) > 0


def test_members_have_the_same_hash_at_a_revision(shared_cluster):
    clients = [shared_cluster[name].gateway() for name in shared_cluster.running()]
    revisions = [clients[0].put(key, VALUE) for key in (b"a", b"b", b"c", b"\xff", b"\xff")]
    clients[0].call("Compact", revision=revisions[1])
    hashes = []
    for client in clients:
        client.get(b"none")  # The node catches up.
        hashes.append([client.call("HashKV", revision=revision).hash for revision in revisions[1:]])
        newest = client.call("HashKV")
        assert (newest.hash, newest.hash_revision, newest.compact_revision) == (hashes[0][-1], revisions[-1], revisions[1])
    assert hashes == [hashes[0]] * 3 and len(set(hashes[0])) == 4
    assert "compacted" in clients[0].error("HashKV", revision=revisions[0]).message
    assert "future" in clients[0].error("HashKV", revision=revisions[-1] + 1).message


def test_leadership_and_membership_change(cluster):
    old, (target, other) = cluster.leader(), cluster.followers()
    with cluster[old].grpc() as client:
        client.call("MoveLeader", targetID=member_ids(client)[target])
        assert cluster.wait_leader(but=old) == target
        cluster.join("n4", None, "--observer")
        cluster.wait_ready("n4")
        ids = member_ids(client)
        for wrong in 7, ids["n4"]:
            assert client.error("MoveLeader", targetID=wrong).message == "etcdserver: bad leader transferee"
        assert client.error("MemberPromote", ID=ids[old]).message == "etcdserver: can only promote a learner member"
        assert [member.isLearner for member in client.call("MemberPromote", ID=ids["n4"]).members] == [False] * 4
        assert cluster.member("n4")["role"] == "follower"
        remaining = {member.name for member in client.call("MemberRemove", ID=ids[other]).members}
        assert remaining == set(member_ids(client)) == {old, target, "n4"}
        assert client.error("MemberRemove", ID=ids[other]).args == ("NOT_FOUND", "etcdserver: member not found")
        cluster.kill9("n4")
        until(lambda: not cluster.member("n4")["healthy"], "the leader misses the member", pause_s=0.05)
        assert client.error("MemberRemove", ID=ids[old]).message == "etcdserver: unhealthy cluster"


@pytest.mark.parametrize("small_disk", ["600m"], indirect=True)
def test_defragment_succeeds_only_when_a_mostly_unused_file_has_shrunk(small_disk, own_node):  # noqa: F811
    node = shorten_history(own_node(data=small_disk / "data"))
    with node.grpc() as client:
        def lacks_space():
            try:
                client.call("Defragment")
            except EtcdError as error:
                assert "no space for a copy" in error.message
                return True

        def is_large():
            node.request("PUT", f"/v1/kv/deleted{next(numbers)}", VALUE)
            return client.call("Status").dbSize > 460 << 20

        numbers = iter(range(10**6))
        for number in range(130):  # A copy of these needs more space than the file will leave.
            client.put(b"kept%d" % number, VALUE)
        until(is_large, "the file takes most of the disk", 120)
        until(lambda: node.request("DELETE", "/v1/kv?prefix=deleted&limit=25")[2].get("deleted") == 0, "the keys are deleted")
        until(lacks_space, "Defragment fails", 120, 0.05)
        subprocess.run(["mount", "-o", "remount,size=2g", small_disk], check=True, timeout=60)
        until(lambda: not lacks_space(), "Defragment succeeds", 120, 0.05)
        assert client.call("Status").dbSize < 300 << 20
