"""Results reach the handlers and callers of every library whole, or they get an error."""

from typing import Any

from tests.clients.driver import LONG, eventually
from tests.clients.relay import PASS, Request, response

NUMBERS = [2**53 + 1 + number for number in range(20)]


def finish(t: Any, queue: str, reports: list[dict[str, Any]]) -> list[str]:
    """Creates a done task for each report, and returns the IDs."""
    t.api("POST", f"queues/{queue}/tasks", [{"payload": None}] * len(reports))
    tasks = t.api("POST", f"queues/{queue}/claim?max=100&ttl=1h")["tasks"]
    for task, report in zip(tasks, reports, strict=True):
        t.api("POST", f"queues/{queue}/tasks/{task['id']}/complete", report | {"token": task["token"]})
    return [task["id"] for task in tasks]


def fan_in(t: Any, client: Any) -> Any:
    """Runs a task whose inputs do not fit into a claim, and returns it when it has finished."""
    after = finish(t, "{}-parts", [{}, *({"result": [number, "x" * 60_000]} for number in NUMBERS)])
    id = t.api("POST", "queues/{}/tasks", {"payload": {"do": "inputs"}, "after": after, "max_attempts": 1})["id"]
    client.send("work", queue=t.name)
    return t.task(id + "?wait=50s")


def test_a_worker_fetches_omitted_inputs(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        assert fan_in(t, t.c)["result"] == [None, *NUMBERS], t.name


def test_an_attempt_fails_if_an_input_cannot_be_fetched(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        relay = t.relay(lambda request: response(403, "forbidden") if "-parts/" in request.target or b"get_task" in request.body
                        else PASS)
        task = fan_in(t, t.client([relay.url]))
        assert task["dead_reason"] == "failures" and f"result of the dependency {t.name}-parts/" in task["error"], t.name


def test_a_truncated_result_is_an_error(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        [id] = finish(t, "{}", [{"result": "the beginning", "result_truncated": True}])
        assert "its result is truncated" in t.c.send("result", name=t.name, queue=t.name, task=id).error("other")["message"]


def test_a_worker_outlasts_a_full_disk_and_still_reports(everyone: Any) -> None:
    def case(t: Any, rejects_reports: bool) -> None:
        def is_rejected(request: Request) -> bool:
            return "/claim" in request.target or b'"claim"' in request.body or rejects_reports and "/next" in request.target

        relay = t.relay()
        first = t.c.do("enqueue", queue=t.name, payload={"do": "hold"})
        worker = t.client([relay.url]).send("work", queue=t.name, ttl=LONG)
        worker.next("task")
        relay.rule = lambda request: response(507, "storage_full", detail=t.name) if is_rejected(request) else PASS
        second = t.c.do("enqueue", queue=t.name, payload={"do": "complete"})
        worker.finish()
        repeated = "/next" if rejects_reports else "/claim"
        eventually(lambda: worker.seen("error") or len(relay.matching(repeated)) > 4, "the worker keeps trying")
        assert not worker.seen("error"), worker
        assert [t.task(id)["state"] for id in (first, second)] == ["claimed" if rejects_reports else "done", "ready"]
        assert relay.matching(repeated)[4].at - relay.matching(repeated)[2].at > 0.3, "it pauses"
        relay.rule = lambda _: PASS
        for id in first, second:
            assert {"state": "done", "attempts": 1}.items() <= t.task(id + "?wait=50s").items()
        worker.tell("stop").result()
        worker.result()

    everyone(lambda t: case(t, False), lambda t: case(t, True))
