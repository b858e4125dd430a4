"""Results reach their readers whole, or the readers are told."""

import json
from subprocess import PIPE
from types import SimpleNamespace
from typing import Any

import pytest

from tests.support.access import ADMIN, ask, make_token
from tests.support.client import ended
from tests.support.node import Node, until
from tests.support.wrappers import enqueue, get

RESULTS = [None, *([2**70 + n, "x" * 60_000] for n in range(20))]
LONG_OUTPUT = "head -c 70000 /dev/zero | tr '\\0' x"


def fan_in(node: Any) -> str:
    """Adds a task to `jobs` whose inputs do not fit into a claim, and returns its path."""
    node.request("POST", "/v1/queues/parts/tasks", [{"payload": n} for n in range(len(RESULTS))])
    parts = node.request("POST", "/v1/queues/parts/claim?worker=w&max=100&ttl=1h")[2]["tasks"]
    done = [{"id": part["id"], "token": part["token"], "result": RESULTS[part["payload"]]} for part in parts]
    for item in done:
        assert node.request("POST", "/v1/queues/parts/next", {"done": [item]})[0] == 200
    return enqueue(node, after=[part["id"] for part in parts], max_attempts=1)


def test_a_claim_marks_omitted_results(node: Any) -> None:
    fan_in(node)
    inputs = node.request("POST", "/v1/queues/jobs/claim?worker=w")[2]["tasks"][0]["inputs"]
    assert [each["result_omitted"] for each in inputs] == [False] * 18 + [True] * 3
    assert [get(node, "/v1/queues/{queue}/tasks/{id}".format(**each))["result"] for each in inputs[18:]] == RESULTS[18:]


@pytest.mark.parametrize("pipe", [False, True])
def test_a_worker_fetches_omitted_results(node: Any, client: Any, tmp_path: Any, pipe: bool) -> None:
    fan_in(node)
    if pipe:
        worker = client("work", "jobs", "--tasks", 1, "--pipe", stdin=PIPE)
        text = worker.stdout.readline()
        worker.stdin.write("done\n")
        worker.stdin.flush()
        assert worker.wait() == 0
    else:
        assert ended(client("work", "jobs", "--tasks", 1, "--", "sh", "-c", 'cat "$COORD_TASK_FILE" >task'))[0] == 0
        text = (tmp_path / "task").read_text()
    inputs = json.loads(text)["inputs"]
    assert [(each["result"], each["result_omitted"]) for each in inputs] == [(result, False) for result in RESULTS]


def test_a_task_fails_if_its_worker_may_not_read_an_omitted_result(client: Any, tmp_path: Any) -> None:
    (tmp_path / "admin").write_text(ADMIN)
    with Node(tmp_path / "secured", "--admin-token-file", str(tmp_path / "admin")) as secured:
        admin = SimpleNamespace(request=lambda *request: ask(secured, ADMIN, *request))
        path = fan_in(admin)
        environment = {"COORDD_ACCESS_TOKEN": make_token(secured, "worker", ("/queues/jobs", "use"))}
        client("work", "jobs", "--endpoints", f"127.0.0.1:{secured.port}", "--", "touch", "ran", environment=environment)
        until(lambda: get(admin, path)["state"] == "dead", "the task has failed")
        assert "cannot read the result of its dependency" in get(admin, path)["error"]
        assert not (tmp_path / "ran").exists()
        following = enqueue(admin)
        until(lambda: get(admin, following)["state"] == "done", "the worker continues")


@pytest.mark.parametrize("script, truncated", [(LONG_OUTPUT, True), ("printf 'caf\\351'", False)])
def test_a_truncated_result_is_marked(node: Any, client: Any, script: str, truncated: bool) -> None:
    client("work", "jobs", "--tasks", 1, "--", "sh", "-c", script)
    code, out, error = ended(client("enqueue", "jobs", "a", "--wait", "1h"))
    assert (code, not out, "result is truncated" in error) == (int(truncated), truncated, truncated)
    id = get(node, "/v1/queues/jobs/tasks")["tasks"][0]["id"]
    assert get(node, f"/v1/queues/jobs/tasks/{id}")["result_truncated"] is truncated
    enqueue(node, after=[id])
    assert node.request("POST", "/v1/queues/jobs/claim?worker=w")[2]["tasks"][0]["inputs"][0]["result_truncated"] is truncated


def test_a_saved_response_sets_no_limit_on_retention(node: Any) -> None:
    saved = node.request("PUT", "/v1/queues/jobs", {"rate": 9})[2]
    for body, limits in (saved, []), ({"retain_dead": "14d", "retain_max": 10000}, ["retain_dead", "retain_max"]):
        assert node.request("PUT", "/v1/queues/jobs", body)[0] == 200
        overrides = get(node, "/v1/queues/jobs?overrides=true").get("overrides", [])
        assert [name for name in overrides if name in ("retain_dead", "retain_max")] == limits
