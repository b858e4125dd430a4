"""Named tasks in every client library, and between each pair of libraries."""

import functools
import json
from datetime import datetime
from pathlib import Path

import pytest

from tests.clients.driver import eventually, together
from tests.clients.relay import PASS, response

LARGE = 2**53 + 1
ARGS = {"text": 'ä "12345678901234567890"', "count": str(LARGE), "at": "2026-01-02T03:04:05.678Z",
        "id": "0f8fad5b-d9cb-469f-a165-70867728950e"}


def serve(t, *suffixes, concurrency=1):
    """Starts one worker. Each of its tasks has the same name as its queue."""
    return t.c.send("serve", tasks=[named(t, suffix) for suffix in suffixes or [""]], concurrency=concurrency)


def named(t, suffix=""):
    return {"name": t.name + suffix, "queue": t.name + suffix}


def parsed(values):
    return values | {"at": datetime.fromisoformat(values["at"])}


def expected(t):
    return parsed(ARGS | {"text": f"{t.name}:{ARGS['text']}", "count": str(LARGE + 1), "at": "2026-01-02T03:04:06.678Z"})


def test_every_library_runs_the_tasks_of_every_other(cases):
    def cross(producer, consumer):
        headers = {"From": producer.name, "note": "ä\n"}
        [id] = producer.c.do("submit", **named(consumer), arguments=[ARGS], headers=headers)
        payload = consumer.task(id)["payload"]
        assert (payload["task"], parsed(payload["args"])) == (consumer.name, parsed(ARGS | {"count": LARGE})), producer.name
        assert parsed(producer.c.do("result", **named(consumer), task=id)) == expected(consumer), producer.name
        events = eventually(lambda: [each for each in workers[consumer].seen("task") if each["task"] == id], "the middleware ran")
        assert events[0]["headers"] == headers

    workers = {t: serve(t) for t in cases()}
    together(*(functools.partial(cross, producer, consumer) for producer in workers for consumer in workers))


def test_tasks_that_cannot_succeed(everyone):
    @everyone
    def _(t):
        def outcome(payload):
            id = t.api("POST", "queues/{}/tasks", {"payload": payload, "max_attempts": 1})["id"]
            eventually(lambda: t.task(id)["state"] == "dead", f"{payload} is dead")
            return t.task(id)

        serve(t)
        unknown = outcome({"task": "newer", "args": {}})
        assert unknown["dead_reason"] == "failures" and 'unknown task "newer"' in unknown["error"], unknown
        for payload in (None, "text", {"task": t.name, "args": ARGS | {"count": 1, "at": "yesterday"}}):
            assert outcome(payload)["dead_reason"] == "failures", (t.name, payload)
        [id] = t.c.do("submit", **named(t), arguments=[ARGS | {"text": "fail"}])
        assert "failed on purpose" in t.c.send("result", **named(t), task=id).error("other")["message"]


def test_an_error_that_cannot_be_printed_is_an_ordinary_failure(everyone):
    @everyone
    def _(t):
        t.c.send("work", queue=t.name)
        for _ in range(2):  # The first task leaves the worker's only slot usable.
            id = t.api("POST", "queues/{}/tasks", {"payload": {"do": "unprintable"}, "max_attempts": 1})["id"]
            task = t.task(id + "?wait=50s")
            assert task["dead_reason"] == "failures" and task["error"], (t.name, task)


def hold_key(t, payload):
    """Enqueues a task as a producer of 0.10.0 does."""
    return t.api("POST", "queues/{}/tasks", {"payload": payload, "key": "k"})["id"]


@pytest.mark.parametrize("duplicate", ["existing", "replace"])
def test_a_key_never_merges_tasks_with_different_names(everyone, duplicate):
    def case(payload, count):
        def run(t):
            id = hold_key(t, payload)
            submit = t.c.send("submit", **named(t), arguments=[ARGS] * count, key="k", duplicate=duplicate)
            assert f"/{id}" in submit.error("refused", "task_duplicate")["message"]
            assert t.task(id)["payload"] == payload and t.api("GET", "queues/{}")["ready"] == 1, t.name
        return run

    other = {"task": "reindex", "args": {}}
    everyone(case(other, 1), case(other, 3), case("not named", 1))


@pytest.mark.parametrize("duplicate", ["existing", "replace"])
def test_old_and_new_producers_share_the_keys_of_a_name(everyone, duplicate):
    def submit(t, *texts):
        return t.c.do("submit", **named(t), arguments=[ARGS | {"text": text} for text in texts], key="k", duplicate=duplicate)

    def the_old_one_is_first(t):
        id = hold_key(t, {"task": t.name, "args": {"text": "old"}})
        assert submit(t, "a") + submit(t, "b", "c") == [id] * 3
        assert t.task(id)["payload"]["args"]["text"] == ("c" if duplicate == "replace" else "old"), t.name

    def the_new_one_is_first(t):
        assert submit(t, "a", "b") == [hold_key(t, {"task": t.name, "args": {}})] * 2
        assert t.api("GET", "queues/{}")["ready"] == 1

    def the_holder_cannot_be_read(t):
        id = hold_key(t, {"task": t.name, "args": {}})
        relay = t.relay(lambda request: response(403, "forbidden") if request.method == "GET" else PASS)
        assert t.client([relay.url]).do("submit", **named(t), arguments=[ARGS], key="k", duplicate=duplicate) == [id]
        eventually(lambda: "holds its key has the same name" in t.driver.log.read_text(), f"{t.name} warns")

    everyone(the_old_one_is_first, the_new_one_is_first, the_holder_cannot_be_read)


def test_a_key_passes_to_a_dependant_with_a_different_name(everyone):
    def case(count):
        def run(t):
            holder = hold_key(t, {"task": "extract", "args": {}})
            [id] = set(t.c.do("submit", **named(t), arguments=[ARGS] * count, key="k", duplicate="replace", after=[holder]))
            assert t.task(id)["state"] == "blocked" and t.task(holder)["payload"]["task"] == "extract", t.name
        return run

    everyone(case(1), case(2))


def test_an_outage_during_the_check_does_not_deny_that_tasks_were_enqueued(everyone):
    @everyone
    def _(t):
        t.api("PUT", "queues/{}", {"max_attempts": 3})
        relay = t.relay(lambda request: response(503, "no_leader", True) if "/tasks/" in request.target else PASS)
        end = t.client([relay.url], timeout=3).send("submit", **named(t), arguments=[ARGS] * 2, key="k").end()
        assert end.get("kind") != "unavailable" or t.api("GET", "queues/{}")["ready"] == 0, t.name


def test_a_job_reports_whether_it_was_deduplicated(everyone):
    @everyone
    def _(t):
        def job(duplicate):
            return t.c.do("job", **named(t), arguments=ARGS, key="k", duplicate=duplicate)

        first = job("replace")
        assert (first["deduplicated"], first["replaced"]) == (False, False), t.name
        assert job("existing") == first | {"deduplicated": True}, t.name
        assert job("replace") == first | {"deduplicated": True, "replaced": True}, t.name
        t.api("POST", "queues/{}/claim?ttl=10m")
        assert job("replace") == first | {"deduplicated": True}, t.name


def test_the_vectors_of_the_task_format(everyone):
    vectors = json.loads(Path(__file__).with_name("task_vectors.json").read_text(encoding="utf-8"))
    rows = [(kind, args, results) for kind, each in vectors.items() for args, *results in each["valid"]]
    rows += [(kind, args, []) for kind, each in vectors.items() for args in each["invalid"]]

    @everyone
    def _(t):
        tasks = [{"payload": {"task": kind, "args": args}, "max_attempts": 1} for kind, args, _ in rows]
        created = t.api("POST", "queues/{}/tasks", tasks)["tasks"]
        t.c.send("serve", tasks=[{"name": kind, "queue": t.name, "type": kind} for kind in vectors], concurrency=len(rows))
        for each, (kind, args, results) in zip(created, rows):
            task = t.task(each["id"] + "?wait=50s")
            assert task["result"] in results if results else task["dead_reason"] == "failures", (t.name, kind, args, task)


def test_a_deleted_result_names_the_retention_settings(everyone):
    @everyone
    def _(t):
        t.api("PUT", "queues/{}")
        assert "retain_max" in t.c.send("result", **named(t), task="1").error("refused", "task_not_found")["message"]


def test_concurrent_enqueues_into_one_group_keep_their_order(everyone):
    @everyone
    def _(t):
        assert t.c.do("burst", queue=t.name, count=20, group="g") == 20
        ids = sorted((task["id"] for task in t.api("GET", "queues/{}/tasks")["tasks"]), key=int)
        assert [t.task(id)["payload"] for id in ids] == list(range(20)), t.name


def test_a_flood_of_enqueues_into_one_group_is_batched(everyone):
    @everyone
    def _(t):
        if t.driver.name.startswith(("typescript", "java")) or "asyncio" in t.driver.name:  # These have asynchronous calls.
            def hold_the_first(request):
                if request is relay.requests[0]:
                    eventually(lambda: len(relay.requests) > 1, "another request arrives")
                return PASS

            relay = t.relay(hold_the_first)
            assert t.client([relay.url]).do("burst", queue=t.name, count=300, group="g") == 300
            assert relay.matching("/v1/batch"), t.name


def test_many_tasks_are_enqueued_in_order_with_few_requests(everyone):
    def case(count, size):
        def run(t):
            relay = t.relay()
            arguments = [ARGS | {"text": "x" * size, "count": str(number)} for number in range(count)]
            ids = t.client([relay.url]).do("submit", **named(t), arguments=arguments)
            assert ids == sorted(set(ids), key=int) and len(ids) == t.api("GET", "queues/{}")["ready"] == count
            assert t.task(ids[-1])["payload"]["args"]["count"] == count - 1 and len(relay.requests) < 20
        return run

    everyone(case(1001, 1), case(4, 450_000))


def test_one_worker_serves_several_queues(everyone):
    def a_backlog_starves_no_other_queue(t):
        t.c.do("submit", **named(t, "a"), arguments=[ARGS] * 30)
        [single] = t.c.do("submit", **named(t, "b"), arguments=[ARGS])
        worker = serve(t, "a", "b", "empty")
        assert [worker.next("task")["task"] for _ in range(31)].index(single) < 25, t.name

    def one_slot_waits_at_all_queues(t):
        worker = serve(t, "a", "b", "c")
        for suffix in "cabbc":
            [id] = t.c.do("submit", **named(t, suffix), arguments=[ARGS])
            assert t.c.do("result", **named(t, suffix), task=id)["text"].startswith(f"{t.name}{suffix}:")
        worker.tell("stop").result()
        worker.result()

    everyone(a_backlog_starves_no_other_queue, one_slot_waits_at_all_queues)


def test_a_worker_with_several_queues_does_not_poll(everyone):
    @everyone
    def _(t):
        relay = t.relay()
        t.api("PUT", "queues/{}a?rate=5&rate_burst=1")
        t.c.do("submit", **named(t, "a"), arguments=[ARGS] * 4)
        t.client([relay.url]).send("serve", tasks=[named(t, suffix) for suffix in "abc"])
        eventually(lambda: t.api("GET", "queues/{}a")["done"] == 4, "the tasks are done")
        targets = [request.target for request in relay.matching("/v1/")]
        assert relay.matching("/v1/claims") and len(targets) <= 12, targets


@pytest.mark.parametrize("status", [403, 404])
def test_queues_take_turns_if_a_proxy_rejects_the_claim_for_several(everyone, status):
    @everyone
    def _(t):
        relay = t.relay(lambda request: response(status, "rejected", headers="") if b'"queues"' in request.body else PASS)
        t.c.do("submit", **named(t, "a"), arguments=[ARGS] * 8)
        [single] = t.c.do("submit", **named(t, "b"), arguments=[ARGS])
        worker = t.client([relay.url]).send("serve", tasks=[named(t, suffix) for suffix in "ab"], concurrency=1)
        assert [worker.next("task")["task"] for _ in range(9)].index(single) < 5, t.name
        t.c.do("submit", **named(t, "b"), arguments=[ARGS])
        worker.next("task")
        worker.tell("stop").result()
        worker.result()


def test_empty_queues_do_not_multiply_the_claims_of_a_rotation(everyone):
    @everyone
    def _(t):
        relay = t.relay(lambda request: response(404, "not_found", headers="") if b'"queues"' in request.body else PASS)
        t.c.do("submit", **named(t, "0"), arguments=[ARGS] * 10)
        t.client([relay.url]).send("serve", tasks=[named(t, str(number)) for number in range(40)], concurrency=1)
        eventually(lambda: t.api("GET", "queues/{}0")["done"] == 10, "the tasks are done")
        assert len(relay.matching("/claim")) < 300, t.name


def test_a_schedule_enqueues_a_named_task(everyone):
    @everyone
    def _(t):
        for _ in range(2):
            t.c.do("schedule", **named(t), schedule=t.name, every=86400, arguments=ARGS)
        assert t.api("GET", "schedules/{}")["every_ms"] == 86_400_000
        serve(t)
        assert parsed(t.c.do("result", **named(t), task=t.api("POST", "schedules/{}/run")["id"])) == expected(t)


def test_one_call_declares_many_schedules(everyone):
    def declare(t, client, names):
        return client.send("schedule", **named(t), names=names, every=86400, arguments=ARGS)

    def stored(t):
        return len(t.api("GET", "schedules?prefix={}.&limit=1000")["schedules"])

    def the_calls_share_round_trips(t):
        relay = t.relay(lambda _: 0.2)
        declare(t, t.client([relay.url]), [f"{t.name}.{number}" for number in range(260)]).result()
        assert stored(t) == 260 and len(relay.requests) < 65, t.name

    def a_proxy_rejects_batches(t):
        relay = t.relay(lambda request: response(403, "forbidden", headers="") if request.target == "/v1/batch" else PASS)
        declare(t, t.client([relay.url]), [f"{t.name}.{number}" for number in range(10)]).result()
        assert stored(t) == 10, t.name

    def one_is_invalid(t):
        assert "x" * 300 in declare(t, t.c, [f"{t.name}.a", "x" * 300, f"{t.name}.b"]).error("refused")["message"]
        assert stored(t) == 2, t.name

    def one_is_repeated(t):
        declare(t, t.c, [f"{t.name}.a"] * 2).error("invalid")
        assert stored(t) == 0, t.name

    everyone(the_calls_share_round_trips, a_proxy_rejects_batches, one_is_invalid, one_is_repeated)
