"""The KV service: what the differential test cannot compare, such as large ranges, limits, permissions and the native API."""

import base64
import os
import random
import threading

import pytest

from tests.etcd.client import prefix_range
from tests.support.etcd_keys import ADMIN, keys_of, put, put_all, read, successful_calls
from tests.support.node import until
from tests.support.state_map import SHIM, fill, small_map, small_map_program  # noqa: F401 (a fixture)

MIB = 1 << 20
VALUE_MAX = MIB * 3 // 2
COMPACTED = "etcdserver: mvcc: required revision has been compacted"
FUTURE = "etcdserver: mvcc: required revision is a future revision"
DUPLICATE = "etcdserver: duplicate key given in txn request"
DENIED = "etcdserver: permission denied: "
NO_SPACE = "etcdserver: mvcc: database space exceeded"


def delete(**fields):
    return {"request_delete_range": fields}


def nested(**fields):
    return {"request_txn": fields}


# --- both APIs ---

def test_a_key_is_the_same_in_both_apis(node, any_client, prefix):
    path = "/v1/kv/" + prefix.decode().replace("/", "%2F")
    revision = any_client.put(prefix + b"a", b"from etcd")
    _, headers, value = node.request("GET", path + "a")
    assert (value, headers["ETag"]) == ("from etcd", f'"{revision}"')
    written = node.request("PUT", f"{path}a?if_match={revision}&ttl=1h", b"native")[2]
    kv = any_client.get(prefix + b"a")
    assert (kv.value, kv.create_revision, kv.mod_revision, kv.version) == (b"native", revision, written["revision"], 2)
    assert f"L{kv.lease:x}" == written["lease"]
    assert any_client.call("DeleteRange", key=prefix + b"a").deleted == 1
    assert node.request("GET", path + "a")[0] == 404


def test_headers_have_the_revisions_that_recipes_need(client, prefix):
    key = prefix + b"a"
    made = client.call("Txn", compare=[{"key": key, "target": "CREATE", "create_revision": 0}], success=[put(key), read(key=key)])
    inner = made.responses[1].response_range
    assert made.succeeded and made.header.revision == inner.header.revision == inner.kvs[0].create_revision
    later = client.put(key, b"2")
    old = client.call("Range", key=key, revision=made.header.revision)
    assert old.kvs[0].value == b"" and old.header.revision >= later
    missing = client.call("Range", key=prefix + b"none").header.revision
    assert later <= missing < client.put(prefix + b"none")


# --- large ranges ---

@pytest.fixture(scope="module")
def many(node):
    """A range that the node reads in three parts."""
    dice = random.Random(1)
    pairs = [(b"/many/%05d" % i, b"%03d" % dice.randrange(1000)) for i in range(41000)]
    dice.shuffle(pairs)
    with node.grpc() as client:
        put_all(client, pairs)
        kvs = client.call("Range", **prefix_range(b"/many/")).kvs
    assert [(kv.key, kv.value) for kv in kvs] == sorted(pairs)
    return kvs


@pytest.mark.parametrize("target, field", [("KEY", "key"), ("MOD", "mod_revision"), ("VALUE", "value")])
@pytest.mark.parametrize("order, limit", [("ASCEND", 7), ("DESCEND", 7), ("DESCEND", 22000)])
def test_parts_are_merged_in_order(client, many, target, field, order, limit):
    got = client.call("Range", **prefix_range(b"/many/"), sort_target=target, sort_order=order, limit=limit, keys_only=True)
    wanted = sorted(many, key=lambda kv: getattr(kv, field), reverse=order == "DESCEND")[:limit]
    assert keys_of(got) == [kv.key for kv in wanted]
    assert (got.count, got.more, got.kvs[0].value) == (len(many), True, b"")


def test_more_depends_on_the_filters_in_later_parts(client, many):
    bounds = {"min_mod_revision": many[-1].mod_revision, "max_mod_revision": many[-1].mod_revision}
    matching = [kv.key for kv in many if kv.mod_revision == many[-1].mod_revision]
    for limit in 1, len(matching) - 1, len(matching):
        got = client.call("Range", **prefix_range(b"/many/"), **bounds, limit=limit)
        assert (keys_of(got), got.more, got.count) == (matching[:limit], limit < len(matching), len(many))


def test_paging_counts_the_range_only_once(node, client, many):
    first = client.call("Range", **prefix_range(b"/many/"), limit=100)
    assert first.count == len(many)
    request = {"range_end": b"/many0", "limit": 100, "revision": first.header.revision}
    client.put(b"/many/99999")
    try:
        # Kubernetes continues in the middle of a page if it has a selector. Another client may start further back.
        for start in 100, 130, 130, 21500, 40950, 50, 40900:
            calls = successful_calls(node)
            page = client.call("Range", key=many[start - 1].key + b"\0", **request)
            assert keys_of(page) == [kv.key for kv in many[start:start + 100]]
            assert (page.count, page.more) == (len(many) - start, start + 100 < len(many))
            if start in (100, 130):
                assert successful_calls(node) - calls == 2  # the page, and the keys since the previous page
    finally:
        client.call("DeleteRange", key=b"/many/99999")


def test_a_range_is_one_snapshot_while_keys_change(node, client, prefix):
    for i in range(6):
        client.put(prefix + b"m%d" % i, bytes(MIB))
    ends, stop = (prefix + b"a", prefix + b"z"), threading.Event()

    def write():
        with node.grpc() as writer:
            while not stop.is_set():
                writer.call("Txn", success=[put(key) for key in ends])

    client.call("Txn", success=[put(key) for key in ends])
    thread = threading.Thread(target=write)
    thread.start()
    try:
        for _ in range(10):
            got = client.call("Range", **prefix_range(prefix))
            assert (len(got.kvs), got.count, got.more) == (8, 8, False)
            assert got.kvs[0].mod_revision == got.kvs[-1].mod_revision <= got.header.revision
    finally:
        stop.set()
        thread.join()


@pytest.mark.campaign
def test_a_deletion_takes_64000_keys_at_one_revision(cluster):
    keys = [b"/perf/%05d".ljust(130, b"k") % i for i in range(64001)]
    with cluster[cluster.followers()[0]].grpc() as client:
        put_all(client, [(key, b"") for key in keys])
        done = client.call("DeleteRange", key=keys[0], range_end=keys[-1])
        assert done.deleted == 64000
        assert client.get(keys[0], revision=done.header.revision - 1)
        assert keys_of(client.call("Range", **prefix_range(b"/perf/"), revision=done.header.revision)) == keys[-1:]


def test_only_the_etcd_api_deletes_more_than_10000_keys_atomically(node, client, prefix):
    put_all(client, [(prefix + b"%d" % i, b"") for i in range(10001)])
    assert node.request("DELETE", "/v1/kv?prev=true&prefix=" + prefix.decode())[2]["code"] == "too_many_keys"
    assert client.call("DeleteRange", **prefix_range(prefix), prev_kv=True).deleted == 10001


# --- sizes ---

def test_long_keys_cannot_be_written_but_can_be_bounds(client, prefix):
    longest = prefix.ljust(4096, b"k")
    client.put(longest)
    error = client.error("Put", key=longest + b"k")
    assert error.code == "INVALID_ARGUMENT" and "4096 bytes" in error.message
    assert client.get(longest + b"k") is None and client.get(longest + b"\0") is None
    assert client.call("DeleteRange", key=longest + b"k").deleted == 0
    assert keys_of(client.call("Range", key=prefix, range_end=longest + b"k" * 100)) == [longest]
    assert keys_of(client.call("Range", key=longest + b"\0\0", range_end=prefix + b"z")) == []
    assert client.call("Txn", compare=[{"key": longest + b"k", "target": "VERSION", "version": 0}]).succeeded


def test_the_largest_value_reaches_every_node_and_can_be_read_without_a_quorum(cluster):
    leader, (follower, behind) = cluster.leader(), cluster.followers()
    first, second = (random.Random(seed).randbytes(VALUE_MAX) for seed in (1, 2))
    cluster.stop(behind)
    with cluster[follower].grpc() as client:
        revision = client.put(b"big", first)
        assert client.error("Put", key=b"big", value=first + b"x").message == "etcdserver: request is too large"
        swap = client.call("Txn", compare=[{"key": b"big", "target": "MOD", "mod_revision": revision}],
                           success=[put(b"big", second, prev_kv=True), read(key=b"big")])
        assert swap.responses[0].response_put.prev_kv.value == first
        assert swap.responses[1].response_range.kvs[0].value == second
        assert client.call("Txn", compare=[{"key": b"big", "target": "VALUE", "value": second}]).succeeded
    cluster.restart(behind)
    with cluster[behind].grpc() as client:
        assert client.get(b"big", revision=revision).value == first
        create = {"key": b"big", "start_revision": revision + 1, "prev_kv": True}
        with client.stream("Watch", {"create_request": create}) as watch:
            assert watch.receive().created
            (event,) = watch.receive().events
            assert (event.prev_kv.value, event.kv.value) == (first, second)
    deleted = cluster[leader].request("DELETE", "/v1/kv/big?prev=true")[2]
    assert base64.b64decode(deleted["prev"]["value"]["base64"]) == second
    cluster.kill9(leader, follower)
    with cluster[behind].grpc() as client:
        assert client.get(b"big", revision=revision, serializable=True).value == first


@pytest.mark.skipif(not SHIM or bool(os.environ.get("TEST_SANITIZE")), reason="the shim needs the plain build")
@pytest.mark.usefixtures("small_map_program")
def test_a_transaction_can_free_space_in_a_full_store(own_node, tmp_path):
    (tmp_path / "no address space").touch()
    node = own_node(environment=small_map(tmp_path, 16))
    fill(node, "k")
    with node.grpc() as client:
        assert client.error("Txn", success=[delete(key=b"k0")], failure=[nested(success=[put(b"a")])]).message == NO_SPACE
        unchanged = {"key": b"k0", "target": "MOD", "mod_revision": client.get(b"k0").mod_revision}
        # Kubernetes deletes every object in this way.
        assert client.call("Txn", compare=[unchanged], success=[delete(key=b"k0")], failure=[read(key=b"k0")]).succeeded
        assert client.get(b"k0") is None
    for operation, value, status in ("kv.put", {"value": ""}, 507), ("kv.delete", {}, 200):
        request = {"then": [{"op": operation, "key": "k1", **value}]}
        assert node.request("POST", "/v1/txn", request, {"Idempotency-Key": operation})[0] == status


# --- transactions ---

def test_each_list_of_a_transaction_takes_1024_items(client, prefix):
    keys = [prefix + b"%d" % i for i in range(1024)]
    request = {"compare": [{"key": key} for key in keys], "success": [put(key) for key in keys],
               "failure": [read(key=key) for key in keys]}
    assert [client.call("Txn", **request).succeeded for _ in range(2)] == [True, False]
    request["failure"][0] = nested(success=[put(prefix)])
    assert client.error("Txn", **request).message == "etcdserver: too many operations in txn request"


def test_duplicates_are_found_in_branches_that_do_not_run(client, prefix):
    a = put(prefix + b"a")
    for failure in [a, a], [delete(**prefix_range(prefix)), a], [a, nested(failure=[a])], [nested(success=[a, a])]:
        assert client.error("Txn", failure=failure).message == DUPLICATE
    everything = delete(**prefix_range(prefix))
    assert client.call("Txn", success=[nested(success=[a], failure=[a])], failure=[everything, everything]).succeeded


def test_a_failed_operation_rolls_the_transaction_back(client, prefix):
    for failing, message in ((read(key=prefix, revision=1 << 60), FUTURE),
                             (put(prefix, ignore_value=True), "etcdserver: key not found"),
                             (put(prefix, lease=-5), "etcdserver: requested lease not found")):
        assert client.error("Txn", success=[put(prefix + b"a"), nested(success=[failing])]).message == message
    assert client.get(prefix + b"a") is None


# --- compaction, levels, guards and permissions ---

def test_compaction_survives_a_restart_and_spares_the_native_api(own_node):
    node = own_node()
    with node.grpc() as client:
        old, new = client.put(b"a", b"1"), client.put(b"a", b"2")
        assert client.error("Compact", revision=new + 1000).message == FUTURE
        client.call("Compact", revision=new, physical=True)
    node.stop()
    node.start()
    with node.grpc() as client:
        assert client.error("Range", key=b"a", revision=old).message == COMPACTED
        assert client.error("Txn", success=[read(key=b"a", revision=old)]).message == COMPACTED
        assert client.error("Compact", revision=new).message == COMPACTED
        assert client.get(b"a", revision=new).value == b"2"
    assert node.request("GET", f"/v1/kv/a?at={old}")[2] == "1"


def test_guards_apply(node, client, prefix):
    client.put(prefix + b"a")
    assert node.request("PUT", "/v1/guards/" + prefix.decode().replace("/", "%2F") + "?lock=owner")[0] == 201
    for method, request in (("Put", {"key": prefix + b"a", "ignore_value": True}), ("DeleteRange", prefix_range(prefix)),
                            ("Txn", {"success": [put(prefix + b"b")]})):
        error = client.error(method, **request)
        assert error.code == "FAILED_PRECONDITION" and "guarded" in error.message
    assert [kv.version for kv in client.call("Range", **prefix_range(prefix)).kvs] == [1]


def test_policies_apply_to_the_whole_range(own_node, tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    node, admin = own_node("--admin-token-file", str(tmp_path / "admin")), {"Authorization": f"Bearer {ADMIN}"}
    rules = [{"path": "/kv/app/", "may": ["read", "use"]}, {"path": "/kv/blind/", "may": ["use", "manage"]}]
    until(lambda: node.request("PUT", "/v1/auth/policies/app", {"rules": rules}, admin)[0] == 200, "the policy exists")
    token = node.request("POST", "/v1/auth/tokens", {"name": "app", "policies": ["app"]}, admin)[2]["token"]
    with node.grpc(token=token) as client:
        client.put(b"app/a")
        client.put(b"blind/a")
        for keys in prefix_range(b"app/"), {"key": b"app/0", "range_end": b"app0"}, {"key": b"app/a", "range_end": b"app/b"}:
            assert keys_of(client.call("Range", **keys)) == [b"app/a"]
        for keys in {"key": b"app/a", "range_end": b"app1"}, {"key": b"app/", "range_end": b"\0"}, {"key": b"blind/a"}:
            assert client.error("Range", **keys, count_only=True).message.startswith(DENIED)
            assert client.error("Txn", compare=[keys]).message.startswith(DENIED)
            assert client.error("Txn", failure=[read(**keys)]).message.startswith(DENIED)
        assert client.error("DeleteRange", **prefix_range(b"app/")).message.startswith(DENIED)
        assert client.error("DeleteRange", **prefix_range(b"blind/"), prev_kv=True).message.startswith(DENIED)
        assert client.error("Put", key=b"blind/a", prev_kv=True).message.startswith(DENIED)
        assert client.error("Compact", revision=1).message.startswith(DENIED)
        assert client.call("DeleteRange", **prefix_range(b"blind/")).deleted == 1
        assert client.call("DeleteRange", key=b"app/a").deleted == 1
