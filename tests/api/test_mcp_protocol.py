"""What the revisions of MCP require of a server: headers, _meta and batches."""

import base64

import pytest

from tests.support.mcp import rpc, tool

VERSION, CAPABILITIES = "io.modelcontextprotocol/protocolVersion", "io.modelcontextprotocol/clientCapabilities"
META = {VERSION: "2026-07-28", CAPABILITIES: {}}


def modern(node, method, params=None, changes=None):
    """`changes` replaces headers and fields of _meta, and None removes one."""
    headers = {"MCP-Protocol-Version": "2026-07-28", "Mcp-Method": method, "Mcp-Name": (params or {}).get("name")}
    parts = {key: value for key, value in (META | headers | (changes or {})).items() if value is not None}
    meta = {key: parts.pop(key) for key in META if key in parts}
    return rpc(node, method, (params or {}) | {"_meta": meta}, **parts)


def call(request_id, tool_name, **arguments):
    return {"jsonrpc": "2.0", "id": request_id, "method": "tools/call", "params": {"name": tool_name, "arguments": arguments}}


def encoded(text):
    return f"=?base64?{base64.b64encode(text.encode()).decode()}?="


def test_the_revision_without_a_handshake(node):
    _, headers, response = modern(node, "server/discover")
    assert "2026-07-28" in response["result"]["supportedVersions"] and "Mcp-Session-Id" not in headers
    listed = modern(node, "tools/list")[2]["result"]
    assert (listed["resultType"], listed["cacheScope"]) == ("complete", "private") and listed["ttlMs"] > 0
    assert not modern(node, "tools/call", {"name": "lock_list"}, {"Mcp-Name": encoded("lock_list")})[2]["result"]["isError"]
    assert modern(node, "resources/list")[0] == 404
    status, _, response = rpc(node, "ping", **{"MCP-Protocol-Version": "2031-01-01"})
    assert (status, response["error"]["code"], response["error"]["data"]["requested"]) == (400, -32022, "2031-01-01")


@pytest.mark.parametrize("changes, code", [
    *(({header: value}, -32020) for header in ("MCP-Protocol-Version", "Mcp-Method", "Mcp-Name")
      for value in (None, "2025-11-25")),
    ({"Mcp-Name": encoded("kv_get")}, -32020), ({"Mcp-Name": "=?base64?!?="}, -32020), ({"Mcp-Name": "=?base64?="}, -32020),
    ({"Mcp-Name": "kv_get", "mcp-name": "kv_put"}, -32020),
    ({VERSION: None}, -32602), ({CAPABILITIES: None}, -32602), ({CAPABILITIES: []}, -32602),
    ({VERSION: None, CAPABILITIES: None}, -32602)])
def test_a_request_without_the_required_metadata_does_not_run(node, name, changes, code):
    status, _, response = modern(node, "tools/call", {"name": "kv_put", "arguments": {"key": name, "value": "1"}}, changes)
    assert (status, response["error"]["code"]) == (400, code)
    assert tool(node, "kv_get", key=name)["code"] == "key_not_found"


def test_a_batch_runs_in_order_and_has_a_response_for_each_request(client, name):
    notification = {"jsonrpc": "2.0", "method": "notifications/initialized"}
    batch = [call(1, "kv_put", key=name, value="1"), notification, 5, {"jsonrpc": "2.0", "id": 2, "method": "ping"},
             call(3, "lock_acquire", name=name, wait="1s"), call(4, "kv_get"), call(5, "kv_get", key=name)]
    status, _, responses = client.request("POST", "/mcp", batch)
    assert (status, [each["id"] for each in responses]) == (200, [1, None, 2, 3, 4, 5])
    assert responses[1]["error"]["code"] == -32600 and responses[2]["result"] == {}
    waits, invalid, read = (each["result"]["structuredContent"] for each in responses[3:])
    assert (waits["field"], invalid["field"], read["value"]) == ("wait", "key", "1")
    assert client.request("POST", "/mcp", [notification] * 2)[::2] == (202, "")
    assert len(client.request("POST", "/mcp", [call(n, "kv_get", key=name) for n in range(100)])[2]) == 100
    assert client.request("POST", "/mcp", [notification] * 101)[0] == 400
    assert client.request("POST", "/mcp", batch, {"MCP-Protocol-Version": "2025-06-18"})[0] == 400


def test_each_message_of_a_batch_counts_with_its_own_size(own_node, name):
    with own_node("--client-bytes-per-second", "200000").client() as client:
        responses = client.request("POST", "/mcp", [call(n, "kv_put", key=name, value="x" * 300) for n in range(100)])[2]
    assert [each for each in responses if each["result"].get("isError")] == []


def test_a_client_can_disconnect_during_a_batch(node, name):
    for _ in range(5):
        with node.client() as client:
            client.send("POST", "/mcp", [call(n, "lock_acquire", name=f"{name}/{n}", ttl="1s") for n in range(5)])
    assert rpc(node, "ping")[0] == 200
