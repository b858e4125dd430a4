"""A client whose token is deleted while it waits gets no lock and learns why."""

import json

import pytest

from tests.support.node import Node, read_answer, until

ADMIN = {"Authorization": "Bearer an-admin-token-for-tests"}
TOOL_CALL = {"jsonrpc": "2.0", "id": 1, "method": "tools/call",
             "params": {"name": "lock_acquire", "arguments": {"name": "mcp", "wait": "50s"}}}
WAITS = {"acquire": ("/v1/locks/acquire/acquire?wait=2m", None), "hold": ("/v1/locks/hold/hold?wait=2m", None),
         "mcp": ("/mcp", TOOL_CALL)}


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    directory = tmp_path_factory.mktemp("revoked")
    (directory / "admin").write_text(ADMIN["Authorization"].split()[1])
    with Node(directory, "--admin-token-file", str(directory / "admin")) as node:
        rules = [{"path": "/locks/*", "may": ["read", "use"]}]
        assert node.request("PUT", "/v1/auth/policies/locks", {"rules": rules}, ADMIN)[0] == 200
        yield node


@pytest.mark.parametrize("name", WAITS)
def test_a_revoked_waiter_gets_the_cause_instead_of_the_lock(guarded, name):
    lock, (path, body) = f"/v1/locks/{name}", WAITS[name]
    token = guarded.request("POST", "/v1/auth/tokens", {"name": name, "policies": ["locks"]}, ADMIN)[2]["token"]
    held = guarded.request("POST", f"{lock}/acquire?ttl=1h", headers=ADMIN)[2]["token"]
    with guarded.client() as waiter:
        waiter.send("POST", path, body, {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
        until(lambda: guarded.request("GET", lock, headers=ADMIN)[2]["waiter_count"] == 1, "the request waits")
        assert guarded.request("DELETE", f"/v1/auth/tokens/{name}", headers=ADMIN)[0] == 204
        assert guarded.request("POST", f"{lock}/release?token={held}", headers=ADMIN)[0] == 200
        assert "was revoked" in json.dumps(read_answer(waiter.connection)[2])
    assert not guarded.request("GET", lock, headers=ADMIN)[2]["holders"]
