"""Results and dead tasks stay, so a queue with the default settings can fill a disk. That must stop only new tasks."""

import random
from pathlib import Path
from subprocess import run
from typing import Any

import pytest

from tests.support.full_disk import figure, fills_a_disk, one_node
from tests.support.node import binary, until

pytestmark = fills_a_disk

QUEUE = "/v1/queues/jobs"
BACKLOG = 20


def text() -> str:
    return random.randbytes(30_000).hex()


def has_problem(client: Any, words: str) -> bool:
    problems = client.request("GET", "/v1/cluster")[2]["problems"]
    return any((each["code"], each["object"]) == ("queue_large", "/queues/jobs") and words in each["detail"] for each in problems)


def work(client: Any, state: str) -> None:
    task, = client.request("POST", f"{QUEUE}/claim?worker=w&ttl=1h")[2]["tasks"]
    failure = {"error": text()[:16_000], "permanent": True}
    action, body = ("complete", {"result": text()}) if state == "done" else ("fail", failure)
    assert client.request("POST", f"{QUEUE}/tasks/{task['id']}/{action}?token={task['token']}", body)[0] == 200


def use_lock(client: Any) -> None:
    status, _, grant = client.request("POST", "/v1/locks/job/acquire?ttl=1h")
    assert status == 201, grant
    token = grant["token"]
    assert [client.request("POST", f"/v1/locks/job/{action}?token={token}")[0] for action in ("renew", "release")] == [200, 200]


@pytest.mark.expects("storage_full")
@pytest.mark.parametrize("state", ["done", "dead"])
def test_a_queue_that_fills_the_disk_stops_only_new_tasks(tmp_path: Path, state: str) -> None:
    with one_node(tmp_path, "192m") as node, node.client() as client:
        added, is_named = 0, False
        while (response := client.request("POST", f"{QUEUE}/tasks", {"payload": text()}))[0] == 201:
            added += 1
            if added > BACKLOG:
                work(client, state)
            if added % 100 == 0:
                use_lock(client)
            if not is_named and client.request("GET", "/v1/usage?path=/queues/")[2]["bytes"] > 42_000_000:
                is_named = until(lambda: has_problem(client, "left for new tasks"), "the queue is named in advance")
        assert is_named and response[0] == 507 and "reserved" in response[2]["detail"], (added, response)

        for _ in range(BACKLOG):
            work(client, state)
            use_lock(client)
        enqueue = {"op": "queue.enqueue", "queue": "jobs", "payload": text()}
        while (response := client.request("POST", "/v1/txn", {"then": [enqueue]}))[0] == 200:
            pass  # The log may have freed a segment.
        assert "reserved" in response[2]["detail"]
        assert client.request("POST", "/v1/leases", {"ttl": "1h", "on_expire": [enqueue | {"payload": 1}]})[0] == 201
        assert client.request("GET", QUEUE)[2][state] == added and figure(node, "storage_full") == 0
        doctor = run([binary(), "doctor", "--endpoints", f"127.0.0.1:{node.port}"], capture_output=True, text=True, check=False)
        assert "The queue jobs has" in doctor.stdout

        until(lambda: not client.request("POST", f"{QUEUE}/purge?state={state}")[2]["more"], "the queue is purged")
        until(lambda: client.request("POST", f"{QUEUE}/tasks", {"payload": 1})[0] == 201, "enqueues resume")


def test_the_history_does_not_stop_new_tasks(tmp_path: Path) -> None:
    """No purge would free that space, and the history shrinks by itself when other data needs it."""
    with one_node(tmp_path, "160m") as node, node.client() as client:
        for _ in range(150):
            assert client.request("PUT", "/v1/kv/only", random.randbytes(500_000))[0] < 300
            assert client.request("POST", f"{QUEUE}/tasks", {"payload": 1})[0] == 201


@pytest.mark.expects("storage_full")
def test_the_results_of_a_backlog_stop_only_claims(tmp_path: Path) -> None:
    with one_node(tmp_path, "128m") as node, node.client() as client:
        for _ in range(25):
            assert client.request("POST", f"{QUEUE}/tasks", [{"payload": 1}] * 100)[0] < 300
        late, = client.request("POST", f"{QUEUE}/claim?worker=w&ttl=1h")[2]["tasks"]
        while (response := client.request("POST", f"{QUEUE}/claim?worker=w&ttl=1h&max=10"))[0] < 300:
            use_lock(client)
            for task in response[2]["tasks"]:
                path = f"{QUEUE}/tasks/{task['id']}/complete?token={task['token']}"
                assert client.request("POST", path, {"result": text()})[0] == 200
            if client.request("GET", QUEUE)[2]["done"] == 500:
                until(lambda: has_problem(client, " 500 done"), "the periodic survey has seen the results")
        assert response[0] == 507 and "more results" in response[2]["detail"]
        report = {"done": [{"id": late["id"], "token": late["token"], "result": 1}]}
        assert client.request("POST", f"{QUEUE}/next", report | {"claim": {"worker": "w"}})[0] == 507
        assert client.request("POST", f"{QUEUE}/next", report)[0] == 200
        use_lock(client)
        until(lambda: not client.request("POST", f"{QUEUE}/purge?state=done")[2]["more"], "the results are purged")
        until(lambda: client.request("POST", f"{QUEUE}/claim?worker=w")[0] < 300, "claims resume")
