"""Requests to a node's MCP endpoint."""

import json

ADMIN = "an-admin-token-for-tests"


def rpc(node, method, params=None, bearer=None, **headers):
    message = {"jsonrpc": "2.0", "id": 7, "method": method} | ({} if params is None else {"params": params})
    authorization = {"Authorization": f"Bearer {bearer}"} if bearer else {}
    return node.request("POST", "/mcp", message, {"Accept": "application/json, text/event-stream"} | authorization | headers)


def tool(node, tool_name, bearer=None, **arguments):
    """Returns the structured result. Only an error has a `code`."""
    status, _, response = rpc(node, "tools/call", {"name": tool_name, "arguments": arguments}, bearer)
    assert (status, response["id"]) == (200, 7), response
    result = response["result"]
    assert [json.loads(part["text"]) for part in result["content"]] == [result["structuredContent"]]
    assert result["isError"] == ("code" in result["structuredContent"])
    return result["structuredContent"]


def tools(node, bearer=None):
    return {each["name"]: each for each in rpc(node, "tools/list", bearer=bearer)[2]["result"]["tools"]}
