"""What is done when leases expire: those that end together share an entry where nothing speaks against it."""

import pytest

from tests.support.node import until


def lease(*operations):
    return {"op": "lease.create", "ttl": "500ms", "on_expire": list(operations)}


def put(key):
    return {"op": "kv.put", "key": key, "value": "x"}


def make(client, *leases):
    """In one entry, so that they end together."""
    assert client.request("POST", "/v1/txn", {"then": list(leases)})[0] == 200


def made(client, prefix, count):
    def keys():
        return client.request("GET", f"/v1/kv?prefix={prefix}")[2]["keys"]
    until(lambda: sum(key["version"] for key in keys()) == count, "all was done")
    return keys()


def test_many_share_an_entry(client, name):
    """How many depends on the disk: sixteen at least."""
    make(client, *(lease(put(f"{name}/{i}")) for i in range(60)))
    assert len({key["revision"] for key in made(client, f"{name}/", 60)}) <= 4


def test_each_is_done_also_where_an_entry_can_do_it_once(client, name):
    """A key is changed once in an entry."""
    taken = {"op": "lock.acquire", "name": name, "ttl": "1h", "owner": "heir"}
    make(client, lease(put(f"{name}/a"), put(f"{name}/same")), lease(put(f"{name}/b"), put(f"{name}/same")),
         lease(taken), lease(put(f"{name}/c")))
    assert len(made(client, f"{name}/", 5)) == 4
    holders = until(lambda: client.request("GET", f"/v1/locks/{name}")[2]["holders"], "the lock is taken")
    assert holders[0]["owner"] == "heir"


@pytest.mark.parametrize("branch", ["if", "then"])
@pytest.mark.parametrize("operation", ["lease.get", "lease.list"])
def test_reading_a_large_on_expire_counts_against_the_budget_of_a_transaction(node, operation, branch):
    """Each read decodes the whole list, and every node does that while it applies the transaction."""
    puts = [{"op": "kv.put", "key": "large", "value": "v" * 4000}] * 128
    lease = node.request("POST", "/v1/leases", {"ttl": "1h", "owner": "large", "on_expire": puts})[2]["lease"]
    read = {"op": operation} | ({"id": lease} if operation == "lease.get" else {"prefix": "large"})
    try:
        assert node.request("POST", "/v1/txn", {branch: [read] * 2})[0] == 200
        status, _, problem = node.request("POST", "/v1/txn", {branch: [read] * 20})
        assert (status, problem.get("code")) == (422, "budget_exceeded")
    finally:
        node.request("DELETE", f"/v1/leases/{lease}")


def test_a_failure_is_logged(node, client, name):
    make(client, {**lease({"op": "lock.release", "name": name, "token": 1}), "owner": name})
    line = until(lambda: next((line for line in node.log_text().splitlines() if name in line), None), "the warning")
    assert "on_expire" in line and "lock.release: stale_token" in line
