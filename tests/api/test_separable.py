"""Each task of a separable array is enqueued once, whether the array or its single retry arrives first."""

import pytest

from tests.support.access import ask, make_token


def array(name, count=12):
    return {"op": "queue.enqueue_many", "queue": name, "separable": True, "tasks": [{"payload": i} for i in range(count)]}


def send(client, operation, key):
    return client.request("POST", "/v1/batch", {"requests": [operation | {"idempotency_key": key}]})[2]["responses"][0]


def single(client, name, key):
    status, _, body = client.request("POST", f"/v1/queues/{name}/tasks", {}, {"Idempotency-Key": key})
    return {"status": status, "body": body}


def ready(client, name):
    return client.request("GET", f"/v1/queues/{name}")[2]["ready"]


@pytest.mark.parametrize("count", [2, 1000])
def test_a_task_is_replayed_from_its_array(client, name, count):
    tasks = send(client, array(name, count), name)["body"]["tasks"]
    for position in 0, count - 1:
        assert single(client, name, f"{name}/{position}") == {"status": 201, "body": tasks[position]}
    assert send(client, array(name, count), name)["body"]["tasks"] == tasks and ready(client, name) == count


@pytest.mark.parametrize("position", [0, 11])
def test_a_late_array_is_rejected(client, name, position):
    first = single(client, name, f"{name}/{position}")
    assert send(client, array(name), name)["body"]["code"] == "idempotency_key_reused"
    assert single(client, name, f"{name}/{position}") == first and ready(client, name) == 1


def test_other_requests_are_not_replayed(client, name):
    send(client, array(name), name)
    assert single(client, name, f"{name}/12")["body"]["code"] == "idempotency_key_reused"
    assert single(client, name + "-other", f"{name}/0")["body"]["queue"] == name + "-other"
    send(client, array(name) | {"separable": False}, name + "-plain")
    assert single(client, name, f"{name}-plain/0")["status"] == 201 and ready(client, name) == 25


def test_only_its_own_identity_gets_a_replay(guarded):
    tokens = [make_token(guarded, name, ("/queues/q", "use")) for name in ("owner", "other")]
    batch = ask(guarded, tokens[0], "POST", "/v1/batch", {"requests": [array("q") | {"idempotency_key": "k"}]})[2]
    ids = [int(task["id"]) for task in batch["responses"][0]["body"]["tasks"]]
    retries = [ask(guarded, token, "POST", "/v1/queues/q/tasks", {}, **{"Idempotency-Key": "k/1"}) for token in tokens]
    assert [int(body["id"]) for _, _, body in retries] == [ids[1], ids[-1] + 1]


def test_a_transaction_is_not_separable(client, name):
    status, _, body = client.request("POST", "/v1/txn", {"then": [array(name)]})
    assert status == 409 and "separable is not allowed" in str(body)


def test_a_replayed_task_has_its_own_status(client, name):
    send(client, array(name) | {"tasks": [{"key": "k"}] * 2}, name)
    assert [single(client, name, f"{name}/{position}")["status"] for position in range(2)] == [201, 200]


@pytest.mark.parametrize(("separable", "status"), [(True, 429), (False, 201)])
def test_each_separable_task_counts_as_a_request(own_node, separable, status):
    node = own_node("--client-requests-per-second", "10")
    assert send(node, array("q", 1000) | {"separable": separable}, "first")["status"] == 201
    assert single(node, "q", "second")["status"] == status
