"""The names of debounced tasks. tests/script/queue/queue_debounce.script covers their timing and order."""

from typing import Any

import pytest


def change(node: Any, queue: str, payload: Any, **options: Any) -> tuple[int, Any]:
    arguments = {"payload": payload, "key": "k", "debounce": "1h", "named": True} | options
    status, _, response = node.request("POST", f"/v1/queues/{queue}/tasks", arguments)
    return status, response


@pytest.mark.parametrize("dedup", ["live", "waiting"])
def test_a_running_task_keeps_its_key_from_other_names(node: Any, dedup: str) -> None:
    queue = f"running-{dedup}"
    node.request("POST", f"/v1/queues/{queue}/tasks", {"payload": {"task": "bill"}, "key": "k", "dedup": dedup})
    [task] = node.request("POST", f"/v1/queues/{queue}/claim?ttl=1h")[2]["tasks"]
    status, problem = change(node, queue, {"task": "mail"})
    assert (status, problem["code"], problem["id"]) == (409, "task_duplicate", task["id"])
    node.request("POST", f"/v1/queues/{queue}/tasks/{task['id']}/complete?token={task['token']}")
    assert change(node, queue, {"task": "mail"})[0] == 201


def test_names_are_compared_only_on_request(node: Any) -> None:
    holder = change(node, "names", {"task": "bill"})[1]["id"]
    assert change(node, "names", {"task": "mail"})[0] == 409
    assert change(node, "names", {"task": "mail"}, named=False)[1]["replaced"]
    assert change(node, "names", {"task": "next"}, after=[holder])[0] == 201
    for nameless in (None, "text", ["task"], {}, {"task": 7}):
        assert change(node, "names", nameless)[1]["replaced"]
        assert change(node, "names", {"task": "bill"})[0] == 409


def test_escapes_in_a_name_make_no_difference(node: Any) -> None:
    change(node, "escapes", {"task": "bill"})
    body = rb'{"key": "k", "debounce": "1h", "named": true, "payload": { "t\u0061sk" : "\u0062ill" }}'
    assert node.request("POST", "/v1/queues/escapes/tasks", body, {"Content-Type": "application/json"})[2]["replaced"]
