"""Keys of 4 KiB in every interface, and the deletion of more of them than one log entry can take."""

import concurrent.futures
import json
import subprocess

import pytest

from tests.etcd.client import prefix_range
from tests.support.etcd_keys import ADMIN, keys_of, put_all
from tests.support.node import binary, until
from tests.support.stream import Stream

TOO_MANY = 2100  # Their total size exceeds 8 MiB.


def long_keys(prefix, count):
    """The keys differ only in their last bytes."""
    return [prefix.ljust(4091, b"k") + b"%05d" % i for i in range(count)]


def fill(client, prefix, count):
    keys = long_keys(prefix, count)
    put_all(client, [(key, b"v") for key in keys])
    return keys


def encoded(key):
    return "".join(f"%{byte:02X}" for byte in key)


def listed(page):
    return [item["key"].encode() for item in page["keys"]]


def test_fully_encoded_urls(node, prefix):
    keys = long_keys(prefix, 5)
    stem = encoded(keys[0][:-1])
    with Stream(node.port, f"/v1/watch?prefix=/kv/{stem}&initial=true", headers={"X-Filler": "x" * 15000}) as watch:
        for key in keys:
            assert node.request("PUT", f"/v1/kv/{encoded(key)}", "v")[0] == 201
        assert [event["path"].encode() for event in watch.events(5)] == [b"/kv/" + key for key in keys]
    assert node.request("GET", f"/v1/kv/{encoded(keys[0])}")[2] == "v"
    query = f"/v1/kv?prefix={stem}&from={encoded(keys[0])}&to={encoded(keys[4])}"
    assert listed(node.request("GET", f"{query}&cursor={encoded(keys[1])}")[2]) == keys[2:4]
    assert listed(node.request("GET", f"{query}&cursor={encoded(keys[2])}&reverse=true")[2]) == [keys[1], keys[0]]
    assert node.request("DELETE", query)[2]["deleted"] == 4
    assert node.request("GET", "/v1/events?limit=1")[2]["events"][0]["path"] == f"/kv/{keys[0][:-1].decode()}*"
    assert node.request("GET", "/v1/kv?prefix=" + "x" * 66000)[0] == 431
    assert node.request("GET", query, headers={"X-Filler": "x" * 17000})[0] == 431


def test_guards(node, prefix):
    first, second, free = (key.decode() for key in long_keys(prefix, 3))
    for key in (first, second):
        assert node.request("PUT", f"/v1/guards/{encoded(key.encode())}?lock=l")[0] == 201
    assert [node.request("PUT", f"/v1/kv/{encoded(key.encode())}", "v")[0] for key in (second, free)] == [428, 201]
    assert node.request("GET", f"/v1/guards?prefix={first[:-1]}&limit=1")[2]["cursor"] == first
    assert [guard["prefix"] for guard in node.request("GET", f"/v1/guards?cursor={first}")[2]["guards"]] == [second]


def test_leases_locks_and_on_expire(node, client, prefix):
    *keys, last = long_keys(prefix, 3)
    node.request("POST", "/v1/leases", {"ttl": "1s", "on_expire": [{"op": "kv.put", "key": last.decode(), "value": "v"}]})
    holder, waiter, name = client.grant(), client.grant(), prefix.ljust(4079, b"n")
    for key in keys:
        client.put(key, lease=holder)
    held = client.call("Lock", name=name, lease=holder).key
    assert list(client.call("LeaseTimeToLive", ID=holder, keys=True).keys) == [*keys, held]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(client.call, "Lock", name=name, lease=waiter)
        until(lambda: client.call("Range", **prefix_range(name)).count == 2, "the second client waits")
        client.call("LeaseRevoke", ID=holder)
        won = waiting.result().key
    until(lambda: client.get(last), "the action has run")
    assert keys_of(client.call("Range", **prefix_range(prefix))) == [last, won]


def test_policies(own_node, tmp_path):
    token = tmp_path / "token"
    token.touch(0o600)
    token.write_text(ADMIN)
    node, admin = own_node("--admin-token-file", str(token)), {"Authorization": f"Bearer {ADMIN}"}
    with node.grpc(token=ADMIN) as client:
        keys = fill(client, b"a/", TOO_MANY)
        rules = [{"path": "/kv/" + key.decode(), "may": ["read"]} for key in (keys[1], keys[3])]
        assert node.request("PUT", "/v1/auth/policies/anonymous", {"rules": rules}, admin)[0] == 200
        assert [node.request("GET", "/v1/kv/" + key.decode())[0] for key in keys[:2]] == [401, 200]
        assert listed(node.request("GET", "/v1/kv")[2]) == [keys[1], keys[3]]
        assert listed(node.request("GET", "/v1/kv?reverse=true")[2]) == [keys[3], keys[1]]
        assert node.request("GET", "/v1/summary")[2]["counts"]["keys"] == 2
        assert client.call("DeleteRange", **prefix_range(b"a/")).deleted == TOO_MANY


@pytest.mark.parametrize("filler", [b"k", b"\x01", b"\xff"], ids=["text", "escaped", "binary"])
def test_mcp_returns_keys_and_cursors_whole(node, client, prefix, filler):
    def tool(name, **arguments):
        request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        return node.request("POST", "/mcp", request, {"Content-Type": "application/json"})[2]["result"]["structuredContent"]

    fill(client, prefix.ljust(4091, filler), 3)
    found, page = [], {"cursor": ""}
    while page["cursor"] is not None:
        page = tool("kv_list", prefix=prefix.decode(), limit=2, cursor=page["cursor"], max_bytes=8000)
        found += [tool("kv_get", key=item["key"], max_bytes=8000)["value"] for item in page["keys"]]
    assert found == ["v"] * 3


def test_pages_of_the_command_line_and_of_a_range(node, client, prefix):
    def run(*words):
        return subprocess.check_output([binary(), *words, "--endpoints", f"127.0.0.1:{node.port}"], timeout=120)

    keys = fill(client, prefix, 600)
    run("put", keys[0], "new")
    assert run("get", keys[0]).strip() == b"new"
    assert listed({"keys": map(json.loads, run("list", prefix, "--json").splitlines())}) == keys
    revision = 0
    for start in (0, 10, 20):
        page = client.call("Range", key=keys[start], range_end=keys[-1], limit=10, revision=revision)
        assert (keys_of(page), page.count) == (keys[start:start + 10], 599 - start)
        revision = revision or page.header.revision


def test_a_watcher_sees_all_of_a_large_deletion_through_a_follower(cluster):
    follower = cluster[cluster.followers()[0]]
    with follower.grpc() as client:
        keys = fill(client, b"a/", TOO_MANY)
    with Stream(follower.port, "/v1/watch?prefix=/kv/a/") as watch:
        done = follower.request("DELETE", "/v1/kv?prefix=a/")[2]
        assert (done["deleted"], done["more"]) == (TOO_MANY, False)
        events = watch.events(TOO_MANY)
    assert [event["path"].encode() for event in events] == [b"/kv/" + key for key in keys]
    assert done["first_revision"] < events[0]["revision"] < events[-1]["revision"] <= done["revision"]
