"""max_hold ends a lock or a leadership term however often it is renewed, and never before the time that a response promised."""

import time

import pytest

from tests.support.node import until
from tests.support.stream import Stream

KINDS = [("locks", "acquire?owner=me"), ("elections", "campaign?candidate=me")]


def post(client, path, body=None):
    status, _, result = client.request("POST", path, body)
    assert status < 300, result
    return result


@pytest.mark.parametrize("kind, take", KINDS)
def test_no_response_promises_more_than_max_hold(client, name, kind, take):
    path = f"/v1/{kind}/{name}"
    grant = post(client, f"{path}/{take}&ttl=2h&max_hold=1h")
    _, headers, renewal = client.request("POST", f"{path}/renew?token={grant['token']}")
    assert headers["Coord-Expires-In-Ms"] == str(renewal["expires_in_ms"])
    for result in (grant, renewal, post(client, f"/v1/leases/{grant['lease']}/renew"),
                   post(client, "/v1/leases/renew", {"ids": [grant["lease"]]})["renewed"][0],
                   client.request("GET", f"{path}/check?token={grant['token']}")[2]):
        assert 3000000 < result["expires_in_ms"] == result["max_hold_left_ms"] <= 3600000


def test_a_named_lease_keeps_its_ttl(client, name):
    lease = post(client, "/v1/leases?ttl=2h")["lease"]
    operations = [{"op": "lock.acquire", "name": name, "lease": lease, "max_hold": "1h"},
                  {"op": "lock.acquire_many", "names": [name + "-a", name + "-b"], "lease": lease, "max_hold": "3h"},
                  {"op": "lock.acquire", "name": name + "-c", "lease": lease}]
    results = [result["result"] for result in post(client, "/v1/txn", {"then": operations})["results"]]
    assert [(result["expires_in_ms"], result.get("max_hold_left_ms")) for result in results] == [
        (3600000, 3600000), (7200000, 10800000), (7200000, None)]
    renewal = post(client, f"/v1/leases/{lease}/renew")
    assert renewal["expires_in_ms"] == 7200000 and "max_hold_left_ms" not in renewal


def test_renewals_do_not_keep_the_lock(client, name):
    promised = time.monotonic() + 1
    token = post(client, f"/v1/locks/{name}/acquire?ttl=1h&max_hold=1s")["token"]

    def rejected():
        status, _, result = client.request("POST", f"/v1/locks/{name}/renew?token={token}")
        return status != 200 and result

    error = until(rejected, "the hold has ended", pause_s=0.05)
    assert time.monotonic() >= promised
    assert (error["code"], error["ended"]["reason"]) == ("stale_token", "max_hold")


def test_the_keepalives_of_a_stream_that_waited_end_at_max_hold(node, client, name):
    path = f"/v1/locks/{name}"
    token = post(client, f"{path}/acquire")["token"]
    with Stream(node.port, f"{path}/hold?wait=5m&max_hold=1s", method="POST", form="ndjson") as stream:
        until(lambda: client.request("GET", path)[2]["waiter_count"], "the stream waits")
        post(client, f"{path}/release?token={token}")
        held, keepalive = stream.any(), stream.any()
        assert held["type"] == "held" and held["data"]["expires_in_ms"] <= held["data"]["max_hold_left_ms"] <= 1000
        assert keepalive["type"] == "keepalive" and keepalive["expires_in_ms"] <= 500
        assert stream.event()["type"] == "max_hold"
        stream.rest()
