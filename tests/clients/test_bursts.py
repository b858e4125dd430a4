"""Tasks that arrive together share their log entries, and a report that waits for the next tasks loses nothing.

The libraries combine only what arrives within a short time. The tests therefore repeat their steps until that has happened."""

import contextlib
import json
import re
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from tests.clients.conftest import Case
from tests.clients.driver import LONG, eventually, together
from tests.clients.relay import LOSE, PASS, Request, response, success
from tests.support.node import Node

Everyone = Callable[..., object]
Action = str | bytes
BURST, EVENT_LOOPS = 16, ("python-asyncio", "typescript")
COMPLETE = {"do": "complete"}
OVERLOADED = response(503, "overloaded", retryable=True)
QUOTA_REACHED = response(429, "too_many_requests", retryable=True, headers=f"Coord-Node: relay\r\nRetry-After: {LONG}\r\n")


@pytest.mark.timing
def test_a_burst_takes_few_log_entries_through_an_idle_worker(everyone: Everyone, tmp_path: Path) -> None:
    """A busy machine spreads the calls of threads over time, so their producer and worker may succeed in different bursts."""
    @everyone
    def _(t: Case) -> None:
        def index_when_idle() -> int:
            def idle() -> bool:
                queue = node.request("GET", path)[2]
                return bool(queue["waiting_claims"] and not queue["ready"] + queue["claimed"])

            eventually(idle, "the worker waits for tasks")
            return int(re.findall(r"(?m)^coordd_raft_commit_index (\d+)", node.request("GET", "/metrics")[2])[0])

        def expect(limit: int, what: str, step: Callable[[], object]) -> None:
            def shares_entries() -> bool:
                before = index_when_idle()
                step()
                return index_when_idle() - before <= limit

            eventually(shares_entries, f"{what} of {t.name} needs at most {limit} entries")

        (tmp_path / t.name).mkdir()
        node, path = t.stack.enter_context(Node(tmp_path / t.name).start()), f"/v1/queues/{t.name}"
        node.request("PUT", path, {})
        c = t.client([f"http://127.0.0.1:{node.port}"])
        c.send("work", queue=t.name, concurrency=BURST, ttl=LONG)
        expect(2, "the producer", lambda: c.do("burst", queue="unserved", count=BURST))
        expect(3, "the worker", lambda: node.request("POST", path + "/tasks", [{"payload": COMPLETE}] * BURST))
        if t.driver.name in EVENT_LOOPS:
            expect(4, "a burst", lambda: c.do("burst", queue=t.name, count=BURST, payload=COMPLETE))


def test_large_tasks_share_batches_of_a_limited_size_that_are_sent_concurrently(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        def await_second_array(request: Request) -> Action:
            if b"separable" not in request.body:
                return 0.2
            if not overlapped.is_set():
                with contextlib.suppress(threading.BrokenBarrierError):
                    pair.wait(1)
            return PASS

        def overlaps() -> bool:
            pair.reset()
            assert c.do("burst", queue=t.name, count=60, payload="x" * 20_000) == 60
            return overlapped.is_set()

        overlapped = threading.Event()
        pair, relay = threading.Barrier(2, overlapped.set), t.relay(await_second_array)
        c = t.client([relay.url])
        eventually(overlaps, f"{t.name} sends two arrays concurrently")
        assert max(len(each.body) for each in relay.requests) < 300_000, t.name


def test_a_lone_enqueue_is_sent_singly(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        relay = t.relay()
        c = t.client([relay.url])
        for _ in range(3):
            c.do("enqueue", queue=t.name, payload=1)
        assert not relay.matching("/v1/batch"), t.name
        c.do("burst", queue=t.name, count=BURST)
        alone = t.name + "-alone"
        eventually(lambda: c.do("enqueue", queue=alone, payload=1) and relay.matching(alone), f"{t.name} expects no more company")


@pytest.mark.timing
def test_other_calls_do_not_queue_behind_a_burst(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        def write_meanwhile(request: Request) -> Action:
            if b"queue.enqueue" in request.body and not writes:
                writes.append(c.send("put", key=t.name, value=""))
                if written.wait(1):
                    overtaken.set()
            elif "/kv/" in request.target:
                written.set()
            return PASS

        def is_overtaken() -> bool:
            writes.clear()
            written.clear()
            c.do("burst", queue=t.name, count=4)
            return all(write.result() for write in writes) and overtaken.is_set()

        writes: list[Any] = []
        written, overtaken = threading.Event(), threading.Event()
        c = t.client([t.relay(write_meanwhile).url])
        eventually(is_overtaken, f"a write of {t.name} overtakes a batch of enqueues")


def waits(request: Request) -> bool:
    return request.target.endswith("/next") and "wait" in json.loads(request.body).get("claim", {})


def prolong(request: Request) -> Action:
    """Lets a report wait at its node for as long as the test needs."""
    assert request.body.count(b'"20ms"') == 1, request
    request.body = request.body.replace(b'"20ms"', b'"600s"')
    return PASS


class WaitingReport:
    """A worker with two slots, of which one holds a task, and whose report has begun to wait.

    `rule` decides the fate of each attempt of that report that has the wait."""

    def __init__(self, t: Case, rule: Callable[[Request], Action]) -> None:
        def route(request: Request) -> Action:
            if waits(request) and not self.key:
                self.report, self.key = json.loads(request.body), request.headers["idempotency-key"]
            elif request.target.endswith("/next") and not self.key:
                # The worker expects more tasks if its next wait is short, so the relay has the response ready.
                fields = json.loads(request.body)
                claim = fields.pop("claim", None)
                request.body = json.dumps(fields, separators=(",", ":")).encode().ljust(len(request.body))
                if claim and not prepared:
                    self.enqueue()
                    prepared.append(success(t.api("POST", "queues/{}/claim", claim)))
            elif request.target.endswith("/claim") and prepared:
                return prepared.pop()
            return rule(request) if waits(request) and request.headers["idempotency-key"] == self.key else PASS

        prepared: list[bytes] = []
        self.t, self.key, self.report = t, "", dict[str, Any]()
        self.relays = [t.relay(route, node) for node in t.cluster.running()]
        self.held = self.enqueue({"do": "hold"})
        self.enqueue()
        self.worker = t.client([relay.url for relay in self.relays]).send("work", queue=t.name, concurrency=2, ttl=LONG)
        eventually(lambda: self.key, f"a report of {t.name} waits")
        assert self.report["claim"]["max"] == 1, "it claims only for its free slot"

    def enqueue(self, payload: object = COMPLETE) -> str:
        return str(self.t.api("POST", "queues/{}/tasks", {"payload": payload})["id"])

    def handled(self) -> list[str]:
        return [event["task"] for event in self.worker.seen("task")]

    def attempts(self) -> list[Request]:
        return [each for relay in self.relays for each in relay.matching("/next") if each.headers["idempotency-key"] == self.key]

    def await_effect(self) -> None:
        eventually(lambda: self.t.task(self.report["done"][0]["id"])["state"] == "done", "the report has taken effect")

    def check_that_each_task_runs_once(self) -> None:
        self.enqueue()
        self.worker.finish()
        eventually(lambda: not any(map(self.t.api("GET", "queues/{}").get, ("ready", "claimed"))), "all tasks are done")
        self.worker.tell("stop").result()
        self.worker.result()
        assert len(self.handled()) == len(set(self.handled())) == self.t.api("GET", "queues/{}")["done"], self.worker


def test_a_waiting_report_whose_response_is_lost_keeps_its_key_and_its_tasks(everyone: Everyone) -> None:
    @everyone
    def _(t: Case) -> None:
        def lose_a_task(_: Request) -> Action:
            if not lost:
                lost.append(t.api("POST", "queues/{}/tasks", {"payload": COMPLETE}))
                return LOSE
            return PASS

        lost: list[object] = []
        waiting = WaitingReport(t, lose_a_task)
        eventually(lambda: len(waiting.attempts()) > 1, "the report is repeated")
        waiting.check_that_each_task_runs_once()
        assert all(json.loads(each.body)["done"] == waiting.report["done"] for each in waiting.attempts()), t.name


@pytest.mark.parametrize("first, later", [
    (QUOTA_REACHED, QUOTA_REACHED), (OVERLOADED, OVERLOADED), (response(504, "outcome_unknown"), OVERLOADED),
], ids=["quota", "overloaded", "overloaded after a failover"])
def test_a_report_does_not_need_room_for_a_wait(everyone: Everyone, first: bytes, later: bytes) -> None:
    @everyone
    def _(t: Case) -> None:
        responses = [first]
        waiting = WaitingReport(t, lambda _: responses.pop() if responses else later)
        eventually(lambda: not all(map(waits, waiting.attempts())), f"{t.name} repeats its report without the wait")
        waiting.check_that_each_task_runs_once()


@pytest.mark.parametrize("end", ["stop", "cancel"])
def test_a_worker_that_ends_during_a_waiting_report_returns_its_tasks(everyone: Everyone, end: str) -> None:
    @everyone
    def _(t: Case) -> None:
        waiting = WaitingReport(t, prolong)
        waiting.await_effect()
        eventually(lambda: waiting.held in waiting.handled(), "the handler that shows the stop has started")
        waiting.worker.tell(end).result()
        eventually(lambda: waiting.worker.seen("yield", "lost"), "the worker is stopping")
        late = waiting.enqueue()
        waiting.worker.finish()
        assert waiting.worker.end()["event"] == "done" or waiting.worker.end()["kind"] == "cancelled", waiting.worker
        eventually(lambda: t.task(late)["state"] == "ready", "the task is back in its queue")
        assert late not in waiting.handled() and not t.task(late)["failures"], t.name


def test_a_waiting_report_survives_the_death_of_the_leader(cases: Callable[[], list[Case]], cluster: Any) -> None:
    cluster.make_leader("n1")
    reports = together(*(partial(WaitingReport, t, prolong) for t in cases()))
    together(*(each.await_effect for each in reports))
    cluster.kill9("n1")
    cluster.wait_leader(but="n1")
    cluster.wait_ready("n2", "n3")
    together(*(each.check_that_each_task_runs_once for each in reports))
    cluster.restart("n1")
