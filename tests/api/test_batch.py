"""POST /v1/batch: each operation behaves as if it were a separate request."""

import json

import pytest

from conftest import Raw
from tests.support.access import ADMIN, bearer, make_token
from tests.support.node import until

MIB = 1 << 20


def batch(client, requests, headers=None):
    status, _, body = client.request("POST", "/v1/batch", {"requests": requests}, headers)
    assert status == 200 and len(body["responses"]) == len(requests), body
    return body["responses"]


def statuses(responses):
    return [response["status"] for response in responses]


def put(key, value="1", **more):
    return {"op": "kv.put", "key": key, "value": value, **more}


def acquire(name, **more):
    return {"op": "lock.acquire", "name": name, "ttl": "10m", **more}


def test_responses_are_in_the_order_of_the_requests(client, name):
    def served(requests, key):
        """A slow node may reject a part of so many operations."""
        def attempt():
            responses = batch(client, requests, {"Idempotency-Key": name + key})
            return max(statuses(responses)) < 500 and responses

        return until(attempt, "the node serves the whole batch")

    written = served([put(f"{name}/{i}", str(i)) for i in range(1000)], "a")
    assert statuses(written) == [201] * 1000
    read = served([{"key": f"{name}/{i}", "op": "kv.get"} if i % 2 else put(name) for i in range(1000)], "b")
    for i in range(1, 1000, 2):
        assert (read[i]["body"]["value"], read[i]["revision"]) == (str(i), written[i]["revision"])
    assert batch(client, []) == []


@pytest.mark.parametrize("item, field", [
    (7, "op"), ({}, "op"), ({"op": 1}, "op"), ({"op": "kv.nothing"}, "op"), ({"op": "guarded"}, "op"), ({"op": "watch"}, "op"),
    ({"op": "cluster.get"}, "op"), ({"op": "batch"}, "op"), ({"op": "kv.put"}, "key"), (put("k", color=1), "color"),
    (acquire("l", wait="1s"), "wait"), (put("k", idempotency_key=1), "idempotency_key"), (put("k", fence=""), "fence"),
    (put("k", idempotency_key=""), "idempotency_key"), ({"op": "kv.get", "key": "k", "fence": "l:1"}, "fence"),
    ({"op": "txn", "then": [put("k", fence="l:1")]}, "then[0].fence"),
])
def test_an_invalid_operation_fails_alone(client, name, item, field):
    responses = batch(client, [put(name + "a", fence=None), item, put(name + "b")])
    assert statuses(responses) == [201, 400, 201] and responses[1]["body"]["field"] == field


def test_an_invalid_batch_runs_nothing(client, name):
    valid = {"requests": [put(name)]}
    for body in (None, [put(name)], {}, {"requests": put(name)}, {**valid, "more": 1}, json.dumps(valid).encode()[:-1],
                 {"requests": [put(name)] * 1001}):
        assert client.request("POST", "/v1/batch", body)[0] == 400, body
    for headers in ({"If-Match": '"1"'}, {"If-None-Match": "*"}, {"Coord-Fence": "l"}, {"Idempotency-Key": "k" * 256}):
        assert client.request("POST", "/v1/batch", valid, headers)[0] == 400, headers
    assert client.request("POST", "/v1/batch?wait=1s", valid)[0] == 400
    assert client.request("PUT", "/v1/batch", valid)[0] == 405
    assert client.request("GET", f"/v1/kv/{name}")[0] == 404


def test_an_operation_can_be_retried_alone_or_in_another_batch(client, name):
    requests = [put(name, idempotency_key=name + "p"), acquire(name, idempotency_key=name + "a")]
    written, granted = batch(client, requests)
    again = batch(client, requests[::-1])
    assert again[1] == {**written, "replayed": True} and "replayed" not in written
    assert again[0]["body"]["token"] == granted["body"]["token"]
    assert client.request("PUT", f"/v1/kv/{name}", b"1", {"Idempotency-Key": name + "p"})[2] == written["body"]
    alone = client.request("POST", f"/v1/locks/{name}/acquire?ttl=10m", None, {"Idempotency-Key": name + "a"})
    assert alone[2]["token"] == granted["body"]["token"]


def test_the_header_gives_each_write_an_idempotency_key(client, name):
    first, second = (batch(client, [put(name)] * 3, {"Idempotency-Key": name}) for _ in range(2))
    assert sorted(each["body"]["version"] for each in first) == [1, 2, 3]
    assert second == [{**each, "replayed": True} for each in first]
    assert batch(client, [put(name, idempotency_key=name + "/2")]) == second[2:]


@pytest.mark.parametrize("key_size", [0, 255])
def test_the_key_of_a_batch_cannot_repeat_a_part_of_it(client, name, key_size):
    header, add = {"Idempotency-Key": name.ljust(key_size, "x")}, {"op": "counter.add", "name": name}
    requests = [put(name, if_exists=True), add]
    failed, added = batch(client, requests, header)
    status, _, error = client.request("POST", f"/v1/counters/{name}/add", None, header)
    assert status == 422 and "batch" in error["detail"] and statuses(batch(client, [add], header)) == [422]
    batch(client, [put(name)])
    (written,) = batch(client, [{**requests[0], "idempotency_key": failed["idempotency_key"]}])
    assert batch(client, requests, header) == [{**each, "replayed": True} for each in (written, added)]


def test_the_header_can_have_the_longest_key(client, name):
    responses = [batch(client, [put(name)], {"Idempotency-Key": name.ljust(254, "x") + last})[0] for last in "aba"]
    assert [each["body"]["version"] for each in responses] == [1, 2, 1]


def test_fences(client, name):
    token = batch(client, [acquire(name + " %")])[0]["body"]["token"]
    current, stale = batch(client, [put(name, fence=f"{name} %:{token + more}") for more in (0, 1)])
    assert (current["status"], stale["body"]["code"]) == (201, "fenced")
    requests = [put(name), {"op": "kv.get", "key": name}, put(name, fence=f"{name} %:{token}")]
    assert statuses(batch(client, requests, {"Coord-Fence": f"{name}%20%25:{token}"})) == [200, 200, 400]
    assert statuses(batch(client, requests, {"Coord-Fence": f"{name}%20%25:1"})) == [stale["status"], 200, 400]


def test_one_contender_gets_a_lock_and_renews_it(client, name):
    responses = sorted(batch(client, [acquire(name)] * 5), key=lambda each: each["status"])
    assert statuses(responses) == [201] + [423] * 4
    renewal = {"op": "lock.renew", "name": name, "token": responses[0]["body"]["token"]}
    assert statuses(batch(client, [put(name), renewal])) == [201, 200]


def test_large_responses_are_limited(client, name):
    assert client.request("PUT", f"/v1/kv/{name}", b"x" * (MIB // 4))[0] == 201
    *reads, small = batch(client, [{"op": "kv.get", "key": name}] * 200 + [put(name + "s")])
    assert small["status"] == 201 and 0 < statuses(reads).count(200) <= 64
    assert {(each["body"]["code"], each["retry_after"]) for each in reads if each["status"] != 200} == {("overloaded", 1)}


def test_each_operation_is_authorized_and_audited(guarded):
    token = make_token(guarded, "team", ("/kv/team/*", "read use"))
    requests = [put("team/a"), put("other"), *({"op": op, "key": "other"} for op in ("kv.get", "kv.compare"))]
    assert statuses(batch(guarded, requests, bearer(token))) == [201, 403, 403, 403]
    assert statuses(batch(guarded, requests, bearer("wrong"))) == [401] * 4
    created, = batch(guarded, [{"op": "token.create", "name": "new", "policies": ["team"]}],
                     bearer(ADMIN) | {"Coord-Reason": "a test"})
    assert statuses(batch(guarded, requests[:1], bearer(created["body"]["token"]))) == [200]
    journal = json.dumps(guarded.request("GET", "/v1/events", None, bearer(ADMIN))[2])
    assert created["request_id"] in journal and "a test" in journal


def test_each_operation_counts_against_the_quota(own_node):
    node = own_node("--client-requests-per-second", "10")
    lease = node.request("POST", "/v1/leases?ttl=10m")[2]["lease"]
    *writes, renewal = batch(node, [put("k")] * 999 + [{"op": "lease.renew", "id": lease}])
    assert 201 in statuses(writes) and statuses(writes).count(429) > 500 and renewal["status"] == 200


@pytest.mark.parametrize("leave", [Raw.reset, Raw.close])
def test_grants_are_undone_if_the_client_leaves_before_the_batch_ends(fake, leave):
    edge = fake()
    body = json.dumps({"requests": [{"op": "thing.take", "name": name} for name in ("now", "late")]})
    client = Raw(edge.port).request("POST", "/v1/batch", body=body.encode())
    edge.line("call late")
    leave(client)
    edge.line("undelivered now")
    edge.tell("answer")
    edge.line("undelivered late")


def test_a_node_that_stops_finishes_its_batches(fake):
    edge = fake()
    body = json.dumps({"requests": [{"op": "thing.take", "name": name} for name in ("now", "late")]})
    client = Raw(edge.port).request("POST", "/v1/batch", body=body.encode())
    edge.line("call late")
    edge.stop()
    assert statuses(json.loads(client.reply().body)["responses"]) == [201, 201]
