"""Grants that are taken away, where the request's identity or headers matter. The scripts named *_taken_away have the rules."""

from typing import Any

import pytest

from tests.support.access import ADMIN, ask, make_token
from tests.support.node import Client, Node, until


def test_a_revocation_waits_only_for_another_identity(guarded: Node) -> None:
    app = make_token(guarded, "app", ("/locks/", "use"))

    def revoke(lock: str, revoker: str, query: str = "") -> tuple[int, int]:
        lease = ask(guarded, app, "POST", f"/v1/locks/{lock}/acquire?ttl=1h")[2]["lease"]
        status = ask(guarded, revoker, "DELETE", f"/v1/leases/{lease}{query}")[0]
        assert ask(guarded, app, "POST", f"/v1/leases/{lease}/renew")[0] == 410
        return status, ask(guarded, app, "POST", f"/v1/locks/{lock}/acquire")[0]

    assert revoke("a", app) == revoke("b", ADMIN, "?assume_dead=true") == (204, 201)
    assert revoke("c", ADMIN) == revoke("d", app, "?assume_dead=false") == (200, 423)


def test_another_identity_cannot_report_that_the_holder_has_stopped(guarded: Node) -> None:
    holder, other = (make_token(guarded, name, ("/locks/", "use")) for name in ("holder", "other"))
    token = ask(guarded, holder, "POST", "/v1/locks/a/acquire?ttl=1h")[2]["token"]
    assert ask(guarded, ADMIN, "POST", "/v1/locks/a/break")[0] == 200
    assert "may still be working" in ask(guarded, other, "POST", "/v1/locks/a/acquire")[2]["detail"]
    for reporter, status in (other, 423), (holder, 201):
        ask(guarded, reporter, "POST", f"/v1/locks/a/release?token={token}")
        assert ask(guarded, other, "POST", "/v1/locks/a/acquire")[0] == status


def test_a_retried_join_waits_for_nothing(client: Client, name: str) -> None:
    def join(key: str) -> Any:
        return client.request("PUT", f"/v1/groups/{name}/members/m?ttl=1h", None, {"Idempotency-Key": name + key})[2]

    client.request("PUT", f"/v1/groups/{name}?leader=true")
    first, retried = join("a"), join("a")
    assert (retried["token"], retried["next_grant_in_ms"]) == (first["token"], None)
    assert client.request("GET", f"/v1/groups/{name}")[2]["leader"] == "m"
    assert join("b")["next_grant_in_ms"] > 0 and client.request("GET", f"/v1/groups/{name}")[2]["leader"] is None


@pytest.mark.parametrize("kind", ["task", "member", "shard", "once"])
def test_each_grant_is_a_fence_for_those_with_a_right_on_it(guarded: Node, kind: str) -> None:
    """The names have the largest size, and contain slashes."""
    def admin(method: str, path: str, body: Any = None) -> Any:
        status, _, response = ask(guarded, ADMIN, method, "/v1/" + path, body)
        assert status < 300, response
        return response

    def write(caller: str, token: int) -> int:
        status: int = ask(guarded, caller, "PUT", "/v1/kv/k", "v", **{"Coord-Fence": f"{kind}/{fence}:{token}"})[0]
        return status

    name, member = "a%2F" + "b" * 253, "m" * 128
    if kind == "task":
        parent, fence = "queues", f"{name}/{admin('POST', f'queues/{name}/tasks', {})['id']}"
        grant = admin("POST", f"queues/{name}/claim?ttl=1h")
    elif kind == "once":
        parent, fence, grant = "once", name, admin("POST", f"once/{name}/begin?ttl=1h")
    else:
        admin("PUT", f"groups/{name}?shards=1")
        parent, fence, grant = "groups", f"{name}/{member}", admin("PUT", f"groups/{name}/members/{member}?ttl=1h")
    token = grant["token"]
    if kind == "shard":
        fence, token = f"{name}/0", until(lambda: admin("GET", f"groups/{name}/shards")["shards"][0]["token"], "an owner")
    reader = make_token(guarded, "reader", ("/kv/", "use"), (f"/{parent}/", "read"))
    stranger = make_token(guarded, "stranger", ("/kv/", "use"))
    assert [write(reader, token), write(reader, token + 1), write(stranger, token)] == [201, 412, 403]
    admin("DELETE", f"leases/{grant['lease']}?assume_dead=false")
    assert write(reader, token) == 412
