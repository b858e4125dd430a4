"""The headers of a task, in every operation that creates, copies or returns a task."""

import json
from urllib.parse import quote

import pytest

HEADERS = {"traceparent": "00-1-2-01", "Tenant": 'ä "x"\n', "tenant": ""}
LIMIT = 16 * 1024


def call(client, method, path, body=None):
    status, _, response = client.request(method, "/v1/" + path, body)
    assert status < 300, response
    return response


def claim(client, queue):
    return call(client, "POST", f"queues/{queue}/claim?worker=w&max=256&wait=1m")["tasks"]


def fail(client, queue, task):
    call(client, "POST", f"queues/{queue}/tasks/{task['id']}/fail?token={task['token']}&permanent=true")


def test_every_enqueue_stores_them_and_every_read_returns_them(client, name):
    tasks = f"queues/{name}/tasks"
    first = call(client, "POST", tasks, {"headers": HEADERS})["id"]
    call(client, "POST", f"{tasks}?headers={quote(json.dumps(HEADERS, indent=1))}", {})
    call(client, "POST", "txn", {"then": [{"op": "queue.enqueue", "queue": name, "headers": HEADERS}]})
    call(client, "POST", tasks, [{"headers": HEADERS}, {"headers": {}}, {"headers": None}])
    expected = [HEADERS] * 4 + [None] * 2
    assert call(client, "GET", f"{tasks}/{first}")["headers"] == HEADERS
    assert [task.get("headers") for task in call(client, "GET", f"{tasks}?payload=true")["tasks"]] == expected
    assert not any("headers" in task for task in call(client, "GET", tasks)["tasks"])
    claimed = call(client, "POST", f"queues/{name}/next", {"claim": {"worker": "w", "max": 1}})["tasks"] + claim(client, name)
    assert [task.get("headers") for task in claimed] == expected


def test_a_retry_may_have_a_new_trace_context(client, name):
    for headers in HEADERS, {"traceparent": "00-3-4-01"}, None:
        assert client.request("POST", f"/v1/queues/{name}/tasks", {"headers": headers}, {"Idempotency-Key": name})[0] == 201
    assert [task["headers"] for task in claim(client, name)] == [HEADERS]


def test_only_a_replacement_changes_them(client, name):
    for duplicate, sent, kept in [("existing", None, None), ("replace", HEADERS, HEADERS), ("existing", {"a": "b"}, HEADERS),
                                  ("replace", None, None)]:
        task = call(client, "POST", f"queues/{name}/tasks", {"key": "k", "duplicate": duplicate, "headers": sent})
        assert call(client, "GET", f"queues/{name}/tasks/{task['id']}").get("headers") == kept


@pytest.mark.parametrize("original_deleted", [False, True])
def test_dead_letters_and_redrives_keep_them(client, name, original_deleted):
    dead = f"{name}-dead"
    call(client, "PUT", f"queues/{name}?dead_letter={dead}")
    call(client, "POST", f"queues/{name}/tasks", {"headers": HEADERS})
    fail(client, name, *claim(client, name))
    assert call(client, "GET", f"queues/{dead}/tasks?payload=true")["tasks"][0]["headers"] == HEADERS
    if original_deleted:
        call(client, "POST", f"queues/{name}/purge?state=dead")
    call(client, "POST", f"queues/{dead}/redrive")
    assert claim(client, name)[0]["headers"] == HEADERS


def test_a_schedule_gives_them_to_its_tasks(client, name):
    call(client, "PUT", f"schedules/{name}", {"queue": name, "every": "1d", "paused": True, "headers": HEADERS})
    assert call(client, "PATCH", f"schedules/{name}", {"priority": 1})["headers"] == HEADERS
    call(client, "POST", f"schedules/{name}/run")
    assert claim(client, name)[0]["headers"] == HEADERS
    assert "headers" not in call(client, "PATCH", f"schedules/{name}", {"headers": None})


def test_they_count_toward_the_size_of_a_claim(client, name):
    for _ in range(2):
        call(client, "POST", f"queues/{name}/tasks", [{"headers": {"a": "x" * (LIMIT - len('{"a":""}'))}}] * 40)
    assert 50 < len(claim(client, name)) <= 2**20 // LIMIT


@pytest.mark.parametrize("headers", [["a"], "a", 1, {"a": 1}, {"a": None}, {"a": {}}, {"": "a"}, {"a": "x" * LIMIT}])
def test_anything_but_a_small_object_of_strings_is_rejected(client, name, headers):
    status, _, problem = client.request("POST", f"/v1/queues/{name}/tasks", {"headers": headers})
    assert status in (400, 413) and "headers must be" in problem["detail"], problem


@pytest.mark.parametrize("text", ["a=b", "{", " ", '{"a":"1","a":"2"}'])
def test_a_query_parameter_must_be_valid_json(client, name, text):
    status, _, problem = client.request("POST", f"/v1/queues/{name}/tasks?headers={quote(text)}")
    assert status == 400 and "headers must be" in problem["detail"], problem
