"""A transaction that only reads needs no log entry, in both APIs."""

import pytest

from tests.etcd.client import EtcdError
from tests.etcd.servers import metric
from tests.support.admin import admin_token_flags
from tests.support.node import until


def ranges(*keys, **options):
    return [{"request_range": {"key": key, **options}} for key in keys]


def txn(node, body, headers=None):
    return node.request("POST", "/v1/txn", body, headers)


def test_it_adds_no_entry(node, any_client, prefix):
    any_client.call("Put", key=prefix, value=b"1")
    before = metric(node, "raft_last_index")
    assert before
    for _ in range(30):
        assert any_client.call("Txn", success=ranges(prefix)).responses[0].response_range.kvs[0].value == b"1"
        nested = {"op": "txn", "then": [{"op": "kv.get", "key": prefix.decode()}]}
        assert txn(node, {"if": [{"op": "kv.get", "key": prefix.decode()}], "then": [nested]})[2]["succeeded"]
    assert metric(node, "raft_last_index") < before + 10


def test_it_can_read_at_the_newest_revision_but_not_after_it(client, prefix):
    revision = client.call("Put", key=prefix, value=b"1").header.revision
    response = client.call("Txn", success=ranges(prefix, revision=revision))
    assert response.header.revision >= revision and response.responses[0].response_range.kvs[0].mod_revision == revision
    with pytest.raises(EtcdError, match="future revision"):
        client.call("Txn", success=ranges(prefix, revision=revision + 1000))


def test_a_write_in_either_branch_is_applied(node):
    put = {"op": "txn", "then": [{"op": "kv.put", "key": "in-else", "value": "1"}]}
    assert txn(node, {"if": [{"op": "kv.get", "key": "absent"}], "else": [put]})[0] == 200
    assert node.request("GET", "/v1/kv/in-else")[0] == 200


def test_its_fence_is_checked(node):
    token = node.request("POST", "/v1/locks/fence/acquire?ttl=1h")[2]["token"]
    read, fence = {"then": [{"op": "lock.get", "name": "fence"}]}, {"Coord-Fence": f"fence:{token}"}
    assert txn(node, read, fence)[0] == 200
    node.request("POST", f"/v1/locks/fence/release?token={token}")
    assert txn(node, read, fence)[2]["code"] == "fenced"


def test_an_idempotency_key_still_replays_the_response(node):
    read, key = {"if": [{"op": "kv.get", "key": "replayed"}]}, {"Idempotency-Key": "read-only"}
    first = txn(node, read, key)[2]
    node.request("PUT", "/v1/kv/replayed", "1")
    _, headers, second = txn(node, read, key)
    assert second == first and not second["succeeded"] and headers["Idempotency-Replayed"] == "true"


def test_it_needs_permission_for_what_it_reads(own_node, tmp_path):
    token = "an-admin-token-for-tests"
    node, admin = own_node(*admin_token_flags(tmp_path, token)), {"Authorization": f"Bearer {token}"}
    node.request("PUT", "/v1/auth/policies/anonymous", {"rules": [{"path": "/kv/open*", "may": ["read"]}]}, admin)
    for key in ("open", "secret"):
        assert node.request("PUT", f"/v1/kv/{key}", key, admin)[0] == 201
    assert txn(node, {"then": [{"op": "kv.get", "key": "open"}]})[0] == 200
    assert txn(node, {"then": [{"op": "kv.get", "key": "secret"}]})[0] in (401, 403)
    listed = txn(node, {"then": [{"op": "kv.list"}]})
    assert "secret" not in str(listed[2])


def test_it_is_linearizable_unless_all_ranges_are_serializable(cluster):
    leader, (follower, other) = cluster.wait_leader(), cluster.followers()
    with cluster[leader].grpc() as writer, cluster[follower].grpc() as reader:
        for number in range(30):
            writer.call("Put", key=b"a", value=b"%d" % number)
            assert reader.call("Txn", success=ranges(b"a")).responses[0].response_range.kvs[0].value == b"%d" % number
        cluster.kill9(leader, other)
        assert reader.call("Txn", success=ranges(b"a", b"b", serializable=True)).responses[0].response_range.count == 1
        until(lambda: not cluster[follower].request("GET", "/version")[1].get("Coord-Leader"), "no leader is known")
        with pytest.raises(EtcdError):
            reader.call("Txn", success=ranges(b"a", serializable=True), failure=ranges(b"b"))
