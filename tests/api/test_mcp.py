"""The MCP endpoint, with handwritten JSON-RPC. test_mcp_agents.py, test_mcp_protocol.py and test_mcp_sizes.py continue it,
and tests/cluster/test_mcp_clients.py uses the official clients."""

import json
import re

import pytest

from tests.support.mcp import ADMIN, rpc, tool, tools
from tests.support.node import until


@pytest.mark.parametrize("asked, agreed", [("2025-03-26", "2025-03-26"), ("2025-11-25", "2025-11-25"), ("1999", "2025-11-25")])
def test_initialize_agrees_on_a_version(node, asked, agreed):
    result = rpc(node, "initialize", {"protocolVersion": asked})[2]["result"]
    assert (result["protocolVersion"], result["capabilities"]) == (agreed, {"tools": {}})
    assert result["serverInfo"] == {"name": "coordd", "version": node.request("GET", "/version")[2]["version"]}
    assert "renew" in result["instructions"] and "resultType" not in result


def test_a_notification_is_accepted_and_runs_no_tool(client, name):
    message = {"jsonrpc": "2.0", "method": "tools/call", "params": {"name": "kv_put", "arguments": {"key": name, "value": "x"}}}
    status, headers, body = client.request("POST", "/mcp", message)
    assert (status, headers["Content-Length"], body) == (202, "0", "")
    assert client.request("GET", f"/v1/kv/{name}")[0] == 404
    status, headers, _ = client.request("GET", "/mcp")
    assert (status, headers["Allow"]) == (405, "POST")


@pytest.mark.parametrize("body, status, code, echoed", [
    (b"", 400, -32700, None), (b'{"jsonrpc":', 400, -32700, None), (b"[]", 400, -32600, None), (b"7", 400, -32600, None),
    (b'{"jsonrpc":"2.0","id":null,"method":"ping"}', 400, -32600, None),
    (b'{"jsonrpc":"2.0","id":"%s","method":"ping"}' % (b"x" * 300), 400, -32600, None),
    (b'{"id":"a\\"b","method":"ping"}', 400, -32600, 'a"b'), (b'{"jsonrpc":"2.0","id":1,"method":5}', 400, -32600, 1),
    (b'{"jsonrpc":"2.0","id":1,"method":"resources/list"}', 200, -32601, 1),
    (b'{"jsonrpc":"2.0","id":1,"method":"ping","params":[]}', 200, -32602, 1),
    (b'{"jsonrpc":"2.0","id":1,"method":"tools/call"}', 200, -32602, 1),
    (b'{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"lock_break"}}', 200, -32602, 1),
    (b'{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"kv_list","arguments":[]}}', 200, -32602, 1),
], ids=lambda value: str(value)[-30:])
def test_malformed_messages_get_the_json_rpc_error(node, body, status, code, echoed):
    got, _, response = node.request("POST", "/mcp", body)
    assert (got, response["error"]["code"], response["id"]) == (status, code, echoed)


def test_the_list_is_small_and_describes_everything(node):
    _, headers, response = rpc(node, "tools/list")
    assert int(headers["Content-Length"]) < 20000
    listed = tools(node)
    assert len(listed) == 23
    for each in listed.values():
        schema = each["inputSchema"]
        assert each["description"] and all(argument["description"] for argument in schema["properties"].values())
        assert set(schema["required"]) <= set(schema["properties"])
    assert listed["kv_get"]["annotations"]["readOnlyHint"] and "readOnlyHint" not in listed["kv_put"]["annotations"]
    assert listed["lock_release"]["inputSchema"]["required"] == ["name", "token"]


def test_a_lock_tells_the_model_what_to_do_next(node, name):
    grant = tool(node, "lock_acquire", name=name, owner='agent "a"')
    assert 240000 < grant["expires_in_ms"] <= 300000 and "seconds" in grant["next"] and "lock_renew" in grant["next"]
    refused = tool(node, "lock_acquire", name=name, owner='agent "a"')
    assert refused["code"] == "lock_held" and '"agent \\"a\\""' in refused["next"] and "wait" in refused["next"]
    assert "takeover" not in json.dumps(refused), "agents often choose the same name, and must not be told to take over"
    assert "lock_renew" in tool(node, "lock_renew", name=name, token=grant["token"])["next"]
    assert tool(node, "lock_get", name=name)["holders"][0]["lease"] == grant["lease"]
    assert [lock["name"] for lock in tool(node, "lock_list", prefix=name)["locks"]][:1] == [name]
    assert "code" not in tool(node, "lock_release", name=name, token=grant["token"])
    assert "Stop" in tool(node, "lock_renew", name=name, token=grant["token"])["next"]


def test_tasks(node, name):
    first, second = (tool(node, "queue_enqueue", queue=name, payload={"n": n})["id"] for n in (1, 2))
    claim = tool(node, "queue_claim", queue=name, worker="a")
    assert claim["tasks"][0]["payload"] == {"n": 1} and claim["expires_in_ms"] > 240000 and "queue_extend" in claim["next"]
    assert "queue_extend" in tool(node, "queue_extend", queue=name, id=first, token=claim["token"])["next"]
    assert "code" not in tool(node, "queue_complete", queue=name, id=first, token=claim["token"], result=[1])
    assert tool(node, "queue_get_task", queue=name, id=first)["result"] == [1]
    token = tool(node, "queue_claim", queue=name)["token"]
    assert "code" not in tool(node, "queue_fail", queue=name, id=second, token=token, error="no", permanent=True)
    assert "Stop" in tool(node, "queue_extend", queue=name, id=second, token=token)["next"]
    assert "No task" in tool(node, "queue_claim", queue=name)["next"]
    assert tool(node, "queue_get", queue=name)["dead"] == 1


def test_keys_and_members(node, name):
    revision = tool(node, "kv_put", key=f"{name}/a", value="ü\n", if_none_match=True)["revision"]
    assert tool(node, "kv_put", key=f"{name}/a", value="x", if_match=revision + 1)["code"] == "precondition_failed"
    assert tool(node, "kv_get", key=f"{name}/a")["value"] == "ü\n"
    assert [key["key"] for key in tool(node, "kv_list", prefix=f"{name}/")["keys"]] == [f"{name}/a"]
    assert "code" not in tool(node, "kv_delete", key=f"{name}/a")
    assert tool(node, "kv_get", key=f"{name}/a")["code"] == "key_not_found"
    assert node.request("PUT", f"/v1/groups/{name}/members/n1?ttl=1h")[0] == 201
    assert [member["id"] for member in tool(node, "group_members", group=name)["members"]] == ["n1"]


def test_repeated_calls_and_fences(node, name):
    key = tool(node, "idempotency_key_create")["idempotency_key"]
    first, again = (tool(node, "lock_acquire", name=name, idempotency_key=key) for _ in range(2))
    assert first["token"] == again["token"]
    assert "code" not in tool(node, "kv_put", key=name, value="1", fence=f"{name}:{first['token']}", idempotency_key="")
    stale = tool(node, "kv_put", key=name, value="2", fence=f"{name}:{first['token'] + 1}")
    assert stale["code"] == "fenced" and "Stop" in stale["next"]
    assert tool(node, "kv_get", key=name)["value"] == "1"


@pytest.mark.parametrize("arguments, field", [
    ({"wait": "51s"}, "wait"), ({"ttl": 600}, "ttl"), ({"ttl": "600"}, "ttl"), ({"on_conflict": "takeover"}, "on_conflict"),
    ({"name": None}, "name"), ({"fence": 5}, "fence"), ({"fence": "no token"}, "fence"),
    ({"idempotency_key": "two words"}, "idempotency_key"), ({"owner": ["a"]}, "owner")])
def test_an_invalid_argument_is_a_result_that_names_it(node, name, arguments, field):
    problem = tool(node, "lock_acquire", **{"name": name} | arguments)
    assert (problem["code"], problem["field"]) == ("bad_field", field)
    assert not node.request("GET", f"/v1/locks/{name}")[2]["holders"]


def test_a_waiter_that_disconnects_leaves_the_queue(node, name):
    def waiters():
        return node.request("POST", f"/v1/locks/{name}/acquire")[2]["waiters"]

    tool(node, "lock_acquire", name=name)
    with node.client() as client:
        client.send("POST", "/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call",
                                     "params": {"name": "lock_acquire", "arguments": {"name": name, "wait": "50s"}}})
        until(waiters, "the agent waits")
    until(lambda: not waiters(), "the agent has left", limit_s=40)


def test_host_and_origin_are_checked(node):
    assert rpc(node, "ping", Host="evil.example")[2]["code"] == "bad_host"
    assert rpc(node, "ping", Origin="http://evil.example")[0] == 403


def test_a_caller_sees_and_uses_only_what_its_policies_allow(own_node, tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    node, admin = own_node("--admin-token-file", str(tmp_path / "admin")), {"Authorization": f"Bearer {ADMIN}"}
    rules = [{"path": "/locks/agents/", "may": ["use"]}, {"path": "/kv/notes", "may": ["read"]}]
    assert node.request("PUT", "/v1/auth/policies/agent", {"rules": rules}, admin)[0] == 200
    token = node.request("POST", "/v1/auth/tokens", {"name": "agent", "policies": ["agent"]}, admin)[2]["token"]
    assert set(tools(node, token)) == {"lock_acquire", "lock_acquire_many", "lock_renew", "lock_release", "lock_release_many",
                                       "kv_get", "kv_list", "idempotency_key_create"}
    assert len(tools(node, ADMIN)) > 10
    assert "code" not in tool(node, "lock_acquire", token, name="agents/a")
    assert tool(node, "lock_acquire", token, name="deploy")["code"] == "forbidden"
    assert tool(node, "kv_put", token, key="notes", value="x")["code"] == "forbidden"
    for bearer in (None, "wrong"):
        assert rpc(node, "tools/list", bearer=bearer)[0] == 401
        assert rpc(node, "tools/call", {"name": "kv_get", "arguments": {"key": "notes"}}, bearer)[0] == 401


def test_quotas_apply_but_spare_renewals(own_node):
    node = own_node("--client-requests-per-second", "1")
    token = until(lambda: tool(node, "lock_acquire", name="a").get("token"), "the lock is granted", pause_s=0.1)
    advice = until(lambda: tool(node, "kv_list").get("next"), "the quota is exceeded")
    assert "Repeat" in advice and "stop that work" in advice
    until(lambda: rpc(node, "ping")[0] == 429, "other methods count too")
    assert all("code" not in tool(node, "lock_renew", name="a", token=token) for _ in range(20))


@pytest.mark.parametrize("suffix", ["100%.md", "a%20b", " ü:+"])
def test_a_fence_names_its_lock_exactly_as_lock_acquire_does(node, name, suffix):
    token = tool(node, "lock_acquire", name=name + suffix)["token"]
    assert "code" not in tool(node, "kv_put", key=name, value="1", fence=f"{name}{suffix}:{token}")


@pytest.mark.parametrize("header", ["Coord-Fence", "Idempotency-Key", "If-Match", "If-None-Match"])
def test_a_condition_in_a_header_is_not_ignored(node, name, header):
    call = {"name": "kv_put", "arguments": {"key": name, "value": "1"}}
    problem = rpc(node, "tools/call", call, **{header: "lost:1"})[2]["result"]["structuredContent"]
    assert (problem.get("code"), problem.get("field")) == ("bad_field", header)
    assert tool(node, "kv_get", key=name)["code"] == "key_not_found"


def test_an_empty_optional_argument_counts_as_absent(node, name):
    assert tool(node, "lock_acquire", name=name, ttl="", wait="", mode="", owner="")["expires_in_ms"] > 240000
    task = tool(node, "queue_enqueue", queue=name, payload="", key="", delay="")["id"]
    assert tool(node, "queue_get_task", queue=name, id=task)["payload"] == ""


def test_a_put_without_a_value_does_not_erase_the_key(node, name):
    assert "code" not in tool(node, "kv_put", key=name, value="", ttl="")
    tool(node, "kv_put", key=name, value="notes")
    assert tool(node, "kv_put", key=name, ttl="1h").get("field") == "value"
    assert tool(node, "kv_get", key=name)["value"] == "notes"
    assert tools(node)["kv_put"]["inputSchema"]["required"] == ["key", "value"]


def test_descriptions_mention_only_what_a_tool_offers(node):
    listed = tools(node)
    for each in listed.values():
        arguments = each["inputSchema"]["properties"]
        for argument in arguments.values():
            text = argument["description"]
            assert set(re.findall("`(.*?)`", text)) <= {*arguments, *argument.get("enum", [])}, text
            assert text.lower().count("default") <= 1 and "HTTP" not in text, text
    for mode in listed["lock_acquire"]["inputSchema"]["properties"]["mode"]["enum"]:
        assert "code" not in tool(node, "lock_acquire", name=f"mcp-mode-{mode}", mode=mode, ttl="1s")


def test_the_advice_covers_what_would_mislead_a_model(node, name):
    grant = tool(node, "lock_acquire", name=name, idempotency_key=name)
    tool(node, "lock_release", name=name, token=grant["token"])
    assert "new idempotency_key" in tool(node, "lock_acquire", name=name, idempotency_key=name)["next"]
    assert "new idempotency_key" in tool(node, "queue_claim", queue=name)["next"], "the same key replays the empty claim"
    task = node.request("POST", f"/v1/queues/{name}/tasks", {"payload": 1, "timeout": "1m"})[2]["id"]
    claim = tool(node, "queue_claim", queue=name)
    assert "timeout_ms" in claim["next"] and claim["tasks"][0]["timeout_ms"] < claim["expires_in_ms"]
    assert "timeout_ms" in tool(node, "queue_extend", queue=name, id=task, token=claim["token"])["next"]
