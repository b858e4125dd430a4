"""Task groups over HTTP: long polls, watches, null settings, names and permissions."""

import itertools
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from tests.support.node import Client, Node, read_answer, until
from tests.support.stream import Stream

numbers = itertools.count(1)


@pytest.fixture(name="q")
def fixture_q() -> str:
    return f"/v1/queues/grouped{next(numbers)}"


def call(client: Client, method: str, path: str, body: Any = None) -> Any:
    status, _, answer = client.request(method, path, body)
    assert status in (200, 201), answer
    return answer


def poll(node: Node, path: str, change: Callable[[], object]) -> tuple[int, Any]:
    """Makes the change while the request waits."""
    def waiting() -> str:
        lines: list[str] = node.request("GET", "/metrics")[2].splitlines()
        return next(line for line in lines if line.startswith("coordd_http_requests_waiting "))

    until(lambda: waiting().endswith(" 0"), "no request waits")
    with closing(node.client()) as waiter:
        waiter.send("GET", path)
        until(lambda: waiting().endswith(" 1"), "the request waits")
        change()
        status, _, answer = read_answer(waiter.connection)
        return status, answer


def test_a_wait_ends_when_the_group_has_finished(node: Node, client: Client, q: str) -> None:
    call(client, "POST", f"{q}/tasks", [{"payload": 1, "group": "a"}] * 2 + [{"payload": 2, "group": "b", "delay": "1h"}])

    def work() -> None:
        for _ in range(2):
            task = call(client, "POST", f"{q}/claim?ttl=10m")["tasks"][0]
            call(client, "POST", f"{q}/tasks/{task['id']}/complete?token={task['token']}")

    assert client.request("GET", f"{q}/groups/a?wait=1ms")[0] == 412
    status, group = poll(node, f"{q}/groups/a?wait=10m", work)
    assert (status, group["done"], group["length"]) == (200, 2, 0)


def test_a_long_poll_ends_only_with_a_change_of_its_group(node: Node, client: Client, q: str) -> None:
    def enqueue(group: str, **options: str) -> None:
        call(client, "POST", f"{q}/tasks", {"payload": 1, "group": group, **options})

    def next_view(change: Callable[[], object]) -> Any:
        since = call(client, "GET", f"{q}/groups/a")["revision"]
        return poll(node, f"{q}/groups/a?since={since}&wait=10m", change)[1]

    def enqueue_both() -> None:
        enqueue("b")
        enqueue("a", key="k")

    enqueue("a")
    assert next_view(enqueue_both)["ready"] == 2
    assert next_view(lambda: enqueue("b", key="k", duplicate="replace"))["ready"] == 1
    assert next_view(lambda: call(client, "PATCH", q, {"group_concurrency": 3}))["config"]["concurrency"] == 3
    assert next_view(lambda: call(client, "POST", f"{q}/purge?group=a"))["ready"] == 0
    assert next_view(lambda: call(client, "PATCH", f"{q}/groups/a", {"paused": True}))["paused"]
    assert next_view(lambda: call(client, "DELETE", f"{q}?force=true"))["code"] == "queue_not_found"


def test_null_restores_a_limit_and_a_watch_reports_it(node: Node, client: Client, q: str) -> None:
    name = "acme/é u"
    group = f"{q}/groups/{quote(name, safe='')}"
    call(client, "PUT", q, {"group_rate": 7})
    with closing(Stream(node.port, f"/v1/watch?prefix={q.removeprefix('/v1')}/groups/", "sse")) as stream:
        stream.head()
        assert call(client, "PATCH", group, {"concurrency": 0, "rate": 2})["config"] == {"concurrency": 0, "rate": 2}
        view = call(client, "PATCH", group, {"rate": None})
        assert (view["group"], view["config"], view["overrides"]) == (name, {"concurrency": 0, "rate": 7}, ["concurrency"])
        assert [(each["type"], each["data"]["group"], each["data"]["rate"]) for each in stream.events(2)] == [
            ("group_changed", name, 2), ("group_changed", name, 7)]
    call(client, "PATCH", group, {"concurrency": None})
    assert call(client, "GET", f"{q}/groups")["groups"] == []


@pytest.mark.parametrize(("method", "path", "body"), [
    ("POST", "/cancel", {}), ("POST", "/cancel", {"group": ""}), ("POST", "/cancel", {"group": None}),
    ("POST", "/cancel?group=", None), ("POST", "/cancel", {"group": "a", "cursor": "x"}),
    ("PATCH", "/groups/", {"paused": True}), ("PATCH", "/groups/" + "a" * 129, {"paused": True}),
    ("GET", "/tasks?enqueued_after=yesterday", None), ("GET", "/tasks?enqueued_before=0", None),
    ("GET", "/tasks?enqueued_after=2031-01-01T00:00:00Z&enqueued_before=2030-01-01T00:00:00Z", None)])
def test_bad_input_changes_nothing(client: Client, q: str, method: str, path: str, body: Any) -> None:
    call(client, "POST", f"{q}/tasks", {"payload": 1, "group": "a"})
    assert 400 <= client.request(method, q + path, body)[0] < 500
    group = call(client, "GET", f"{q}/groups/a")
    assert (group["ready"], group["paused"]) == (1, False)


def test_a_transaction_must_name_the_group(client: Client, q: str) -> None:
    call(client, "PUT", q)
    patch = {"op": "queue.patch_group", "queue": q.split("/")[-1], "paused": True}
    status, _, answer = client.request("POST", "/v1/txn", {"then": [patch]})
    assert 400 <= status < 500 and "group is missing" in str(answer)


def test_a_time_divides_the_tasks(client: Client, q: str) -> None:
    task = call(client, "POST", f"{q}/tasks", {"payload": 1})["id"]
    time = call(client, "GET", f"{q}/tasks/{task}")["enqueued_at"]
    assert [each["id"] for each in call(client, "GET", f"{q}/tasks?enqueued_after={time}")["tasks"]] == [task]
    assert call(client, "GET", f"{q}/tasks?enqueued_before={time}")["tasks"] == []


def test_permissions_and_the_audit_trail(own_node: Callable[..., Node], tmp_path: Path) -> None:
    admin = "an-admin-token-for-tests"
    (tmp_path / "admin").write_text(admin)
    node = own_node("--admin-token-file", str(tmp_path / "admin"))

    def ask(token: str, method: str, path: str, body: Any = None) -> Any:
        return node.request(method, path, body, {"Authorization": f"Bearer {token}"})

    ask(admin, "PUT", "/v1/queues/q")
    requests = {"read": [("GET", "/groups/a"), ("GET", "/groups")], "use": [("POST", "/cancel?group=a")],
                "manage": [("PATCH", "/groups/a?paused=true")]}
    for may in requests:
        ask(admin, "PUT", f"/v1/auth/policies/{may}", {"rules": [{"path": "/queues/q", "may": [may]}]})
        token = ask(admin, "POST", f"/v1/auth/tokens?name={may}&policies={may}&ttl=1h")[2]["token"]
        for needed, each in requests.items():
            for method, path in each:
                assert ask(token, method, "/v1/queues/other" + path)[0] == 403
                if needed == may or list(requests).index(needed) > list(requests).index(may):
                    assert ask(token, method, "/v1/queues/q" + path)[0] == (200 if needed == may else 403)
    actions = ask(admin, "GET", "/v1/events?kind=action&limit=1000")[2]["events"]
    (patch,) = [each for each in actions if each["operation"] == "queue.patch_group"]
    assert (patch["by"], patch["path"], patch["arguments"]["group"]) == ("manage", "/queues/q", "a")
