"""Debouncing, scheduled times, and the status and cancellation of a job, in every client library."""

import time
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from tests.clients.conftest import Case
from tests.clients.driver import Command, eventually
from tests.clients.relay import PASS, Request
from tests.support.node import Node

Everyone = Callable[..., Any]
HOUR = 3600
ARGS = {"text": "", "count": "0", "at": "2026-01-02T03:04:05.678Z", "id": "0f8fad5b-d9cb-469f-a165-70867728950e"}


def named(t: Case) -> dict[str, Any]:
    return {"name": t.name, "queue": t.name}


def serve(t: Case) -> Command:
    return t.c.send("serve", tasks=[named(t)], concurrency=1)


def values(*texts: object) -> list[dict[str, Any]]:
    return [ARGS | {"text": str(text)} for text in texts]


def text_of(t: Case, id: str) -> str:
    return str(t.task(id)["payload"]["args"]["text"])


def test_debouncing_takes_one_request_and_keeps_the_latest_value(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        relay = t.relay()
        client = t.client([relay.url])
        options = named(t) | {"key": "k", "group": "g", "debounce": HOUR, "max_delay": HOUR}
        [id] = client.do("submit", **options, arguments=values("a"))
        assert client.do("submit", **options, arguments=values("b", "c")) == [id, id]
        job = client.do("job", **options, arguments=values("d")[0])
        assert job == {"id": id, "deduplicated": True, "replaced": True}, t.name
        sent = {request.headers["idempotency-key"] for request in relay.matching("/v1/queues")}  # A retry repeats its key.
        task = t.task(id)
        assert len(sent) == 3 and text_of(t, id) == "d", t.name
        assert datetime.fromisoformat(task["not_before"]) - datetime.fromisoformat(task["enqueued_at"]) == timedelta(hours=1)

    @everyone
    def the_group_belongs_to_the_caller(t: Case) -> None:
        [grouped] = t.c.do("submit", **named(t), arguments=values("a"), key="k", debounce=HOUR, group="g")
        [single] = t.c.do("submit", **named(t), arguments=values("a"), key="l", debounce=HOUR)
        assert (t.task(grouped)["group"], t.task(single)["group"]) == ("g", None), t.name


def test_a_change_during_a_run_waits_for_it_and_supersedes_its_retry(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        [old] = t.c.do("submit", **named(t), arguments=values("old"), key="k", debounce=0.001)
        token = t.api("POST", "queues/{}/claim?ttl=10m&wait=50s")["token"]
        [new] = t.c.do("submit", **named(t), arguments=values("new"), key="k", debounce=0.001)
        eventually(lambda: t.task(new)["state"] == "ready", "the change is due")
        assert t.api("POST", "queues/{}/claim")["tasks"] == [], t.name
        t.api("POST", f"queues/{{}}/tasks/{old}/fail?token={token}&retry_after=1h")
        serve(t)
        assert t.c.do("result", **named(t), task=new)["text"] == f"{t.name}:new"
        t.api("POST", "queues/{}/redrive?state=scheduled")
        assert (t.task(old)["state"], t.task(old)["attempts"]) == ("cancelled", 1), t.name


def test_debounced_calls_keep_their_order_when_several_keys_share_batches(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        def change_in_batches() -> bool:
            calls = [client.send("changes", **named(t), arguments=values(*range(10)), key=key, debounce=HOUR) for key in "abcdef"]
            assert [text_of(t, id) for call in calls for id in set(call.result())] == ["9"] * len(calls), t.name
            return any(b"separable" in request.body for request in relay.matching("/v1/batch"))

        relay = t.relay(lambda _: 0.01)
        client = t.client([relay.url])
        eventually(change_in_batches, "the calls share an array")


def test_debounced_calls_that_are_not_awaited_keep_their_order(everyone: Everyone) -> None:
    """There are more calls than a group keeps in order."""
    @everyone
    def _(t: Case) -> None:
        def let_others_overtake_the_first(request: Request) -> str:
            if request is relay.requests[0]:
                time.sleep(0.3)
            return PASS

        relay = t.relay(let_others_overtake_the_first)
        [id] = set(t.client([relay.url]).do("changes", **named(t), arguments=values(*range(70)), key="k", debounce=HOUR))
        assert text_of(t, id) == "69", t.name


def test_debouncing_never_supersedes_a_task_with_a_different_name(everyone: Everyone) -> None:
    def case(count: int) -> Callable[[Case], None]:
        def run(t: Case) -> None:
            payload = {"task": "other", "args": {}}
            id = t.api("POST", "queues/{}/tasks", {"payload": payload, "key": "k"})["id"]
            submit = t.c.send("submit", **named(t), arguments=[ARGS] * count, key="k", debounce=HOUR)
            assert f"/{id}" in submit.error("refused", "task_duplicate")["message"]
            assert t.task(id)["payload"] == payload, t.name
        return run

    everyone(case(1), case(2))


def test_debouncing_needs_a_key(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        submit = t.c.send("submit", **named(t), arguments=[ARGS], debounce=HOUR)
        assert "debounce requires a key" in submit.error("refused", "senseless")["message"]


def test_debouncing_fails_before_the_cluster_supports_it(everyone: Everyone, tmp_path: Path) -> None:
    with Node(tmp_path, "--max-level", "10").start() as node:
        @everyone
        def _(t: Case) -> None:
            client = t.client([f"http://127.0.0.1:{node.port}"])
            for count in (1, 2):
                client.send("submit", **named(t), arguments=[ARGS] * count, key="k", debounce=1).error("refused", "cluster_level")
            assert node.request("GET", f"/v1/queues/{t.name}")[0] == 404, t.name


def test_a_handler_knows_its_scheduled_time(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        [plain] = t.c.do("submit", **named(t), arguments=[ARGS])
        worker = serve(t)
        event = worker.next("task")
        assert event["task"] == plain and not event.get("nominal"), t.name
        t.c.do("schedule", **named(t), schedule=t.name, every=1, arguments=ARGS)
        event = worker.next("task")
        t.api("DELETE", "schedules/{}")
        assert datetime.fromisoformat(event["nominal"]) == datetime.fromisoformat(t.task(event["task"])["nominal"]), t.name


def test_a_job_reports_its_status_and_can_be_cancelled(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        [running, waiting] = t.c.do("submit", **named(t), arguments=[ARGS] * 2)
        token = t.api("POST", "queues/{}/claim?ttl=10m")["token"]
        t.api("POST", f"queues/{{}}/tasks/{running}/progress", {"token": token, "progress": {"row": 7}})
        assert t.c.do("status", **named(t), task=running) == {"state": "claimed", "progress": {"row": 7}}, t.name
        assert t.c.do("status", **named(t), task=waiting) == {"state": "ready", "progress": None}, t.name
        for id in (running, waiting):
            assert t.c.do("cancel_job", **named(t), task=id, reason="unwanted") is True, t.name
            assert t.task(id)["cancel_reason"] == "unwanted", t.name
        assert t.c.do("status", **named(t), task=waiting)["state"] == "cancelled", t.name
        assert t.c.do("cancel_job", **named(t), task=waiting, reason="again") is False, t.name
        t.c.send("cancel_job", **named(t), task="1", reason="unknown").error("refused", "task_not_found")
        t.c.send("status", **named(t), task="1").error("refused", "task_not_found")
