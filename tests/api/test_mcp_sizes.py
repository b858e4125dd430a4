"""No result of an MCP tool exceeds its size limit, and cursors lead to everything that was left out."""

import json

import pytest

from tests.support.mcp import rpc, tool

TEXT = 'ü"\\\n😀\x01 a note. ' * 5000


def limited(node, tool_name, **arguments):
    """The limit covers the whole response, because some hosts give a model the text and the structured content."""
    _, headers, response = rpc(node, "tools/call", {"name": tool_name, "arguments": arguments})
    assert int(headers["Content-Length"]) <= arguments.get("max_bytes", 20000)
    return response["result"]["structuredContent"]


def pages(node, tool_name, **arguments):
    results = [limited(node, tool_name, **arguments)]
    while results[-1]["cursor"]:
        results.append(limited(node, tool_name, **arguments | {"cursor": results[-1]["cursor"]}))
    assert len(results) > 1
    return results


def test_a_large_value_comes_in_parts(node, name):
    tool(node, "kv_put", key=name, value=TEXT)
    first, *rest = pages(node, "kv_get", key=name)
    assert (first["value"], first["field"], list(first["omitted"])) == (None, "value", ["value"]) and first["revision"]
    assert "".join(each["part"] for each in [first, *rest]) == TEXT
    assert limited(node, "kv_get", key=name, max_bytes=500000)["value"] == TEXT
    field, _, checksum = first["cursor"].split(":")
    for offset in (1, 10**9):
        assert tool(node, "kv_get", key=name, cursor=f"{field}:{offset}:{checksum}")["code"] == "precondition_failed"
    tool(node, "kv_put", key=name, value=TEXT.replace("note", "mote"))
    assert tool(node, "kv_get", key=name, cursor=first["cursor"])["code"] == "precondition_failed"


@pytest.mark.parametrize("character", ["a", '"', "\\", "\n", "\x01", "\x7f", "😀"], ids=range(7))
def test_the_limit_counts_escapes_and_both_copies(node, name, character):
    for length in (1000, 3000, 9000, 19000):
        tool(node, "kv_put", key=f"{name}/{length}", value=character * length)
        limited(node, "kv_get", key=f"{name}/{length}")
        tool(node, "queue_enqueue", queue=name, payload=character * length)
        assert limited(node, "queue_claim", queue=name)["token"]
    limited(node, "kv_list", prefix=f"{name}/")
    assert "".join(each["part"] for each in pages(node, "kv_get", key=f"{name}/19000")) == character * 19000


def test_a_large_payload_keeps_the_claim_and_is_read_from_the_task(node, name):
    task = tool(node, "queue_enqueue", queue=name, payload={"text": TEXT})["id"]
    claim = limited(node, "queue_claim", queue=name)
    assert claim["tasks"][0]["id"] == task and "payload" in claim["tasks"][0]["omitted"] and "queue_get_task" in claim["next"]
    tool(node, "queue_complete", queue=name, id=task, token=claim["token"], result="r" * 30000)
    assert json.loads("".join(each["part"] for each in pages(node, "queue_get_task", queue=name, id=task))) == {"text": TEXT}
    results = pages(node, "queue_get_task", queue=name, id=task, cursor="result")
    assert json.loads("".join(each["part"] for each in results)) == "r" * 30000


def test_a_list_of_keys_omits_large_values_and_continues(node, name):
    values = {f"{name}/{n:02}": "v" * (30000 if n % 10 == 0 else 900) for n in range(40)}
    node.request("POST", "/v1/txn", {"then": [{"op": "kv.put", "key": key, "value": value} for key, value in values.items()]})
    results = pages(node, "kv_list", prefix=f"{name}/")
    assert all(each["count"] == len(each["keys"]) and each["more"] == bool(each["cursor"]) for each in results)
    listed = [(each["key"], each["value"], "omitted" in each) for page in results for each in page["keys"]]
    assert listed == [(key, None, True) if len(value) > 900 else (key, value, False) for key, value in values.items()]


def test_the_other_lists_continue(node, name):
    names = [f"{name}-{n:02}-{'x' * 100}" for n in range(36)]
    tool(node, "lock_acquire_many", names=names)
    for each in names:
        tool(node, "queue_enqueue", queue=each, payload=1)
        node.request("PUT", f"/v1/groups/{name}/members/{each}?ttl=1h")
    for tool_name, arguments, items, field in (("lock_list", {"prefix": f"{name}-"}, "locks", "name"),
                                               ("queue_list", {"prefix": f"{name}-"}, "queues", "queue"),
                                               ("group_members", {"group": name}, "members", "id"),
                                               ("group_members", {"group": name, "state": "alive"}, "members", "id")):
        assert [each[field] for page in pages(node, tool_name, **arguments, max_bytes=8000) for each in page[items]] == names


def test_the_holders_of_a_lock_come_in_parts(node, name):
    leases = [node.request("POST", f"/v1/locks/{name}/acquire", {"mode": "shared", "ttl": "1h", "meta": "m" * 1000})[2]["lease"]
              for _ in range(20)]
    assert [each["lease"] for page in pages(node, "lock_get", name=name) for each in page["part"]] == leases


@pytest.mark.parametrize("arguments, field", [
    ({"max_bytes": 10}, "max_bytes"), ({"max_bytes": "a"}, "max_bytes"), ({"cursor": "other"}, "cursor"),
    ({"cursor": "value:-1"}, "cursor"), ({"cursor": 5}, "cursor"), ({"x" * 100000: 1}, None)], ids=range(6))
def test_invalid_options_get_a_small_error(node, arguments, field):
    problem = tool(node, "kv_get", key="a", **arguments)
    assert problem["code"] == "bad_field" and field in (problem["field"], None) and len(json.dumps(problem)) < 8000
