"""No error has another client's token or lease where a grant has its own."""

import pytest

from tests.support.node import Client

CASES = [
    ("POST locks/{}/acquire", "POST locks/{}/acquire", "lock_held"),
    ("POST locks/{}/acquire", "POST locks/{}/acquire?wait=1ms", "lock_held"),
    ("POST locks/{}/acquire", "POST locks/acquire?names={}", "lock_held"),
    ("POST locks/{}/acquire", "POST locks/{}/acquire?mode=semaphore&limit=2", "mode_conflict"),
    ("POST locks/{}/acquire", "POST locks/{}/renew?token=1", "stale_token"),
    ("POST locks/{}/acquire", "GET locks/{}/check?token=1", "fenced"),
    ("POST elections/{}/campaign?candidate=a", "POST elections/{}/campaign?candidate=b", "election_held"),
    ("POST elections/{}/campaign?candidate=a", "POST elections/{}/renew?token=1", "not_leader"),
    ("POST once/{}/begin", "POST once/{}/begin", "once_held"),
    ("POST once/{}/begin", "POST once/{}/complete?token=1", "stale_token"),
    ("POST barriers/{}/enter?id=a&parties=1", "POST barriers/{}/enter?id=b&parties=2", "barrier_closed"),
    ("PUT groups/{}/members/m", "PUT groups/{}/members/m?on_conflict=reject", "member_alive"),
    ("PUT groups/{}/members/m", "POST groups/{}/members/m/heartbeat?token=1", "member_fenced")]


@pytest.mark.parametrize("first, second, code", CASES)
def test_an_error_has_no_token(client: Client, name: str, first: str, second: str, code: str) -> None:
    method, path = first.format(name).split()
    assert client.request(method, "/v1/" + path)[2]["token"]
    method, path = second.format(name).split()
    _, headers, error = client.request(method, "/v1/" + path)
    assert (error["code"], error["token"], error.get("lease")) == (code, None, None)
    assert "coord-token" not in headers and "coord-lease" not in headers


def test_the_error_in_a_transaction_has_no_token(client: Client, name: str) -> None:
    token = client.request("POST", f"/v1/locks/{name}/acquire")[2]["token"]
    error = client.request("POST", "/v1/txn", {"then": [{"op": "lock.acquire", "name": name}]})[2]["refused"][0]["result"]
    assert (error["token"], error["holder"]["token"]) == (None, token)
