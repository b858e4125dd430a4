"""The command line shows an operator what a script waits for, and support staff the tasks of one customer."""

import json
import select
from collections.abc import Callable
from subprocess import Popen
from typing import Any

import pytest

from tests.clients.relay import PASS, Relay, response
from tests.support.client import ended
from tests.support.node import Node, until

Start = Callable[..., Popen[str]]


def post(node: Node, path: str, body: Any = None) -> Any:
    status, _, result = node.request("POST", f"/v1/{path}", body)
    assert status < 300, result
    return result


def output(client: Start, *arguments: str) -> list[str]:
    code, out, error = ended(client(*arguments))
    assert code == 0, error
    return list(out.splitlines())


def first_message(process: Popen[str]) -> str:
    assert process.stderr
    until(lambda: select.select([process.stderr], [], [], 0)[0], "the command prints a message")
    return process.stderr.readline()


def test_only_lock_and_elect_name_the_holder_without_a_terminal(node: Node, client: Start) -> None:
    """The silent commands wait first, so they have waited longest when the others have printed their lines."""
    run = post(node, "once/job/begin?ttl=1h")["token"]
    post(node, "locks/rest/release?cooldown=1h", {"token": post(node, "locks/rest/acquire")["token"]})
    held = post(node, "locks/job/acquire?ttl=1h", {"owner": "ann\u009b%s"})["token"]
    term = post(node, "elections/job/campaign?ttl=1h&candidate=bob")["token"]
    once, work = (client(*command, "--ttl", "1h", "--", "true") for command in (("once", "job"), ("work", "q", "--tasks", "1")))
    until(lambda: len(node.request("GET", "/v1/leases")[2]["leases"]) == 5, "once and work have their leases")
    lock, elect, resting = (client(*command, "--ttl", "1h", "--", "true")
                            for command in (("lock", "job"), ("elect", "job"), ("lock", "rest")))
    assert first_message(lock) == "coordd lock: waiting for the lock job, which is held by ann\\x9b%s\n"
    assert first_message(elect) == "coordd elect: waiting for the leadership of job, which is held by bob\n"
    assert first_message(resting).startswith("coordd lock: waiting for the lock rest, which stays unavailable for ")
    post(node, f"locks/job/release?token={held}")
    post(node, f"elections/job/resign?token={term}")
    post(node, f"once/job/fail?token={run}")
    post(node, "queues/q/tasks", {})
    assert [ended(process) for process in (lock, elect, once, work)] == [(0, "", "")] * 4


def test_a_client_that_may_not_read_the_lock_learns_its_holder(node: Node, client: Start) -> None:
    post(node, "locks/job/acquire?ttl=1h&owner=ann")
    with Relay(node.port, lambda request: response(403, "forbidden") if request.target == "/v1/locks/job" else PASS) as relay:
        lock = client("lock", "job", "--ttl", "1h", "--endpoints", relay.url, "--", "true")
        assert first_message(lock) == "coordd lock: waiting for the lock job, which is held by ann\n"
        until(lambda: node.request("GET", "/v1/locks/job")[2]["waiter_count"] == 1, "it still waits")


def test_locks_shows_every_holder(node: Node, client: Start) -> None:
    for owner in "ann", "bob\u009bx":
        post(node, "locks/reboot/acquire?mode=semaphore&limit=3&ttl=1h", {"owner": owner})
    post(node, "locks/single/acquire?ttl=1h&owner=eve")
    assert [line.split()[:4] for line in output(client, "locks")[1:]] == [
        ["reboot", "semaphore", "ann", "2"], ["reboot", "semaphore", "bob\\x9bx", "2"], ["single", "exclusive", "eve", "1"]]
    assert len(output(client, "locks", "--json")) == 2


def test_locks_reports_the_holders_that_a_node_does_not_list(node: Node, client: Start) -> None:
    acquire = {"op": "lock.acquire", "name": "many", "mode": "shared", "ttl": "1h"}
    for count in 500, 502:
        post(node, "batch", {"requests": [acquire] * count})
    held = node.request("GET", "/v1/locks/many")[2]["used"]
    for _ in range(1002 - held):  # A busy node may reject a part of a batch.
        post(node, "locks/many/acquire?mode=shared&ttl=1h")
    code, out, error = ended(client("locks"))
    assert (code, len(out.splitlines())) == (0, 1001) and "only the first 1000 holders of many" in error


def test_tasks_follows_one_customer(node: Node, client: Start) -> None:
    first, second, other = (post(node, "queues/q/tasks", {"group": group, "key": key, "payload": key})["id"]
                            for group, key in (("a&b", "k1"), ("a&b", "k2"), ("c", "k3")))
    claim = post(node, "queues/q/claim?worker=w&ttl=1h")
    post(node, f"queues/q/tasks/{first}/progress", {"token": claim["token"], "progress": {"row": 900}})

    def ids(*options: str) -> list[str]:
        return sorted(json.loads(line)["id"] for line in output(client, "tasks", "q", "--json", *options))

    assert ids("--group", "a&b") == [first, second] and ids("--key", "k3") == ids("--search", "K3") == [other]
    assert ids("--group", "a&b", "--state", "ready") == [second]
    assert ids("--dedup-key", "k2") == [second]
    past, future = "2001-01-01T00:00:00+01:00", "2200-01-01T00:00:00Z"
    assert ids("--enqueued-after", past, "--enqueued-before", future) == [first, second, other]
    assert ids("--enqueued-after", future) == ids("--enqueued-before", past) == []
    for options in ["--group="], ["--key="], ["--dedup-key="], ["--key=k1", "--dedup-key=k2"]:
        assert ended(client("tasks", "q", *options))[:2] == (2, ""), "a mistake must not select every customer"
    table = output(client, "tasks", "q", "--key", "k1")
    assert output(client, "queue", "list_tasks", "q", "key=k1") == table
    shown = dict(zip(*map(str.split, table), strict=True))
    assert shown | {"SINCE": ""} == {"TASK": first, "STATE": "claimed", "GROUP": "a&b", "KEY": "k1", "ATTEMPTS": "1",
                                     "WORKER": "w", "SINCE": "", "PROGRESS": '{"row":900}', "PAYLOAD": "k1", "ERROR": "-"}
    assert output(client, "queue", "list_tasks", "q", "key=k1", "payload=false")[1].split()[-2] == "-"


ERROR = "Traceback:\r\n\tat \x9b2J\u202e%s\n\n" + "x" * 100 + "\n"
LINES = ["  |     at \\x9b2J\\u202e%s", "  |", "  | " + "x" * 100]


@pytest.mark.parametrize("command", ["tasks q", "tasks q --error", "queue list_tasks q", "queue get_task q", "enqueue"])
def test_an_error_keeps_its_lines_and_controls_no_terminal(node: Node, client: Start, command: str) -> None:
    producer = client("enqueue", "q", "work", "--wait=1h")
    [task] = until(lambda: node.request("POST", "/v1/queues/q/claim?wait=1s&ttl=1h")[2].get("tasks"), "the task exists")
    post(node, f"queues/q/tasks/{task['id']}/fail", {"token": task["token"], "permanent": True, "error": ERROR})
    last = {"tasks q --error": [ERROR], "queue get_task q": [task["id"]]}.get(command, [])
    lines = ended(producer)[2].splitlines() if command.startswith("enqueue") else output(client, *command.split(), *last)
    starts = [number for number, line in enumerate(lines) if line.endswith(" Traceback:")]
    assert len(starts) == (2 if "get_task" in command else 1), lines  # The history repeats the error.
    assert all(lines[start + 1:start + 4] == LINES for start in starts), lines
    assert sum(line.startswith("  |") for line in lines) == len(starts) * len(LINES)
