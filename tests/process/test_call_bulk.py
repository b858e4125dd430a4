"""coordd call repeats a bulk operation until it is done."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any, Callable

import pytest

from tests.clients.relay import PASS, Relay, response
from tests.support.client import ended
from tests.support.node import Node
from tests.support.wrappers import get

Start = Callable[..., subprocess.Popen[str]]
QUEUE = "/v1/queues/jobs"


def fill(node: Node, count: int, **fields: Any) -> None:
    for _ in range(count // 100):
        assert node.request("POST", f"{QUEUE}/tasks", [fields] * 100)[0] == 201


def totals(client: Start, *arguments: str) -> Any:
    code, out, said = ended(client("queue", *arguments, "--json"))
    assert code == 0, said
    return json.loads(out)


def test_a_redrive_finishes(node: Node, client: Start) -> None:
    fill(node, 1500, max_attempts=1)
    while tasks := node.request("POST", f"{QUEUE}/claim?worker=w&max=256")[2]["tasks"]:
        node.request("POST", f"{QUEUE}/next", {"failed": [{"id": task["id"], "token": task["token"]} for task in tasks]})
    assert ended(client("queue", "redrive", "jobs", "--field", "redriven")) == (0, "1500\n", "")
    assert get(node, QUEUE)["dead"] == 0


@pytest.mark.parametrize("selector", ["group=a&b", 'group:="a&b"', "@arguments"])
def test_each_request_keeps_the_selector(node: Node, client: Start, tmp_path: Path, selector: str) -> None:
    (tmp_path / "arguments").write_text('{"group": "a&b"}', encoding="utf-8-sig")
    fill(node, 1100, group="a&b")
    fill(node, 100, group="other")
    assert totals(client, "purge", "jobs", selector, "dry_run=true")["purged"] == 1100 and get(node, QUEUE)["ready"] == 1200
    result = totals(client, "purge", "jobs", selector)
    assert (result["purged"], result["more"], result["cursor"], get(node, QUEUE)["ready"]) == (1100, False, None, 100)


def test_a_purge_ends_while_producers_add_tasks(node: Node, client: Start) -> None:
    def produce(request: Any) -> Any:
        if "/purge" in request.target:
            fill(node, 1100)
        return PASS

    with Relay(node.port, produce) as relay:
        assert totals(client, "purge", "jobs", "--endpoints", relay.url)["purged"] == 1100


@pytest.mark.parametrize("limit", ["limit=150", "limit:=150"])
def test_a_limit_bounds_the_total_and_a_cursor_resumes(node: Node, client: Start, limit: str) -> None:
    """The tasks of the other group make the first request end before its limit."""
    fill(node, 100, group="a")
    fill(node, 10000, group="other")
    fill(node, 1300, group="a")
    code, out, said = ended(client("queue", "purge", "jobs", "group=a", limit, "--json"))
    first = json.loads(out)
    assert (code, first["purged"], first["more"]) == (0, 150, True) and f"cursor={first['cursor']}" in said
    assert totals(client, "purge", "jobs", "group=a", f"cursor={first['cursor']}")["purged"] == 1250


@pytest.mark.parametrize("limit", ["limit=1150", "limit:=1150"])
def test_a_limit_may_exceed_that_of_one_request(node: Node, client: Start, limit: str) -> None:
    fill(node, 1300)
    cursor = totals(client, "purge", "jobs", "limit=100")["cursor"]
    fill(node, 100)
    result = totals(client, "purge", "jobs", limit, f"cursor={cursor}")
    assert result["purged"] == 1150 and totals(client, "purge", "jobs", f"cursor={result['cursor']}")["purged"] == 50


def test_a_kept_task_means_that_the_command_is_not_done(node: Node, client: Start) -> None:
    node.request("POST", f"{QUEUE}/tasks", {"key": "k"})
    task, = node.request("POST", f"{QUEUE}/claim")[2]["tasks"]
    node.request("POST", f"{QUEUE}/tasks/{task['id']}/fail?token={task['token']}&permanent=true")
    node.request("POST", f"{QUEUE}/tasks", {"key": "k"})
    code, out, said = ended(client("queue", "redrive", "jobs", "--field", "kept"))
    assert (code, out) == (1, "1\n") and "had to keep 1 of" in said


def test_a_limited_deletion_of_keys_is_one_request(node: Node, client: Start) -> None:
    for key in "abc":
        node.request("PUT", f"/v1/kv/app/{key}", "v")
    code, out, said = ended(client("call", "kv.delete_prefix", "prefix=app/", "limit=2", "--field", "deleted"))
    assert (code, out) == (0, "2\n") and "stopped at the limit" in said


def test_a_subtree_of_znodes_is_deleted_whole(node: Node, client: Start) -> None:
    paths = ["/app", *(f"/app/{number}" for number in range(6000))]
    id = node.request("POST", "/v1/zookeeper/import", {"path": "/app"})[2]["id"]
    for first in range(0, len(paths), 500):
        batch = [{"path": path, "acl": [{"scheme": "world", "id": "anyone", "permissions": 31}]} for path in paths[first:][:500]]
        status, _, answer = node.request("POST", "/v1/zookeeper/import/add", {"id": id, "znodes": batch})
        assert status == 200, answer
    assert node.request("POST", "/v1/zookeeper/import/finish", {"id": id})[0] == 200
    assert ended(client("znode", "delete", "app", "recursive=true", "--field", "deleted")) == (0, "6001\n", "")


def test_a_failure_reports_what_was_done(node: Node, client: Start) -> None:
    fill(node, 1100)
    with Relay(node.port, lambda request: response(403, "forbidden") if "cursor=" in request.target else PASS) as relay:
        code, out, said = ended(client("queue", "purge", "jobs", "--endpoints", relay.url))
    assert (code, out) == (4, "") and f"incomplete (purged {1100 - get(node, QUEUE)['ready']}, kept 0)" in said


def test_a_terminal_shows_progress(node: Node, client: Start) -> None:
    fill(node, 1100)
    master, slave = os.openpty()
    with open(master, "rb", buffering=0) as screen, open(slave, "wb") as terminal:
        assert ended(client("queue", "purge", "jobs", "--field", "purged", stderr=terminal))[:2] == (0, "1100\n")
        assert screen.read(4096).startswith(b"purged ")
