"""The values of named tasks in Python, and locks in coroutines."""

import asyncio
import enum
import threading
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import Generic, Literal, NamedTuple, NewType, TypedDict, TypeVar
from urllib.parse import urlsplit
from uuid import UUID

import pytest

from tests.clients.relay import PASS, Relay, response
from tests.support.node import binary
from tests.support.python_library import coordd

T = TypeVar("T")
Color = enum.Enum("Color", "RED GREEN")
Point = NamedTuple("Point", [("x", int), ("day", date)])
Row = TypedDict("Row", {"id": UUID})
DAY = date(2024, 2, 29)


@dataclass
class Charge:
    amount: Decimal


@dataclass
class Refund:
    amount: Decimal


@dataclass
class Page(Generic[T]):
    first: T
    rest: list[T]


@pytest.fixture(scope="module")
def node():
    from coordd.testing import Node
    with Node(binary()) as running:
        yield running


def echo_task(node, hint):
    def echo(value: hint) -> hint:
        return value

    app = coordd.App(node.client)
    app.codec(complex, str, complex)
    return app.task(echo)


def is_held(node, name):
    return bool(node.client.call("lock.get", {"name": name})["holders"])


@pytest.mark.parametrize("hint, value", [
    *((type(each), each) for each in (
        -2**200 - 1, 0.1, True, None, "é\0😀", b"\xff\0", DAY, datetime(2024, 1, 2, 3, 4, 5, 6, timezone.utc), time(1, 2),
        timedelta(3, 4, 5), UUID(int=7), Decimal("1.10"), Color.GREEN, Point(1, DAY), Charge(Decimal(1)), 1 + 2j)),
    (Path, Path("a/b")), (Row, {"id": UUID(int=1)}), (dict[int, set[date]], {1: {DAY}}), (tuple[int, date], (1, DAY)),
    (tuple[date | None, ...], (DAY, None)), (Literal["a", Color.RED], Color.RED), (NewType("Day", date), DAY),
    (datetime | date, DAY), (Page[date], Page(DAY, [DAY])), (Charge | Page[int], Page(1, []))], ids=ascii)
def test_a_value_reaches_the_worker_and_returns(node, hint, value):
    echo = echo_task(node, hint)
    job = echo.enqueue(value)
    node.run_until_empty(echo.app)
    assert repr(job.result(wait=0)) == repr(value)


@pytest.mark.parametrize("hint, value, message", [
    (int, "7", "not a valid int"), (int, True, "found bool"), (list[date], [DAY, "x"], r"value\[1\]"),
    (object, object(), "App.codec"), (Charge | Refund, Refund(Decimal(1)), "both Charge and Refund"),
    (enum.Enum("Size", "SMALL") | Color, Color.RED, "both Size and Color")])
def test_a_value_that_would_not_arrive_intact_is_rejected(node, hint, value, message):
    pytest.raises(TypeError, echo_task(node, hint).prepare, value).match(message)


def test_coroutines_share_a_lock_through_the_blocking_client(node):
    async def hold(lose):
        async with node.client.lock("shared", ttl=600):
            if lose:
                node.lose_lock("shared")
                await asyncio.Future()
            await asyncio.sleep(0)
            return is_held(node, "shared")

    async def main():
        return await asyncio.wait_for(asyncio.gather(hold(False), hold(True), hold(False), return_exceptions=True), 120)

    first, lost, last = asyncio.run(main())
    assert first is last is True and isinstance(lost, coordd.Lost) and not is_held(node, "shared")


def test_a_worker_that_its_handler_stops_claims_no_further_task(node, monkeypatch):
    async def main():
        async def handle(_):
            await asyncio.sleep(0)
            stop.set()

        stop = asyncio.Event()
        async with coordd.aio.Client(node.url) as c:
            await c.enqueue("stopped", 1)
            await c.enqueue("stopped", 2)
            await c.work("stopped", handle, stop=stop)

    def exchange(worker, operation, arguments, slots, *more, **named):
        claims.append(slots)
        return original(worker, operation, arguments, slots, *more, **named)

    claims, original = [], coordd._worker.Worker._exchange
    monkeypatch.setattr(coordd._worker.Worker, "_exchange", exchange)
    asyncio.run(asyncio.wait_for(main(), 60))
    assert claims == [1, 0]


def test_asyncio_acquire_and_release(node):
    async def main():
        async with coordd.aio.Client(node.url) as c:
            lock = c.lock("manual", ttl=600, wait=0)
            await lock.acquire()
            with pytest.raises(coordd.Held):
                await lock.acquire()
            with pytest.raises(RuntimeError, match="same thread or task"):
                await asyncio.create_task(lock.release())
            await lock.release()
            held = await lock.acquire()
            await asyncio.gather(held.lost.wait(), asyncio.to_thread(node.lose_lock, "manual"))
            with pytest.raises(coordd.Lost):
                await lock.release()

    asyncio.run(asyncio.wait_for(main(), 30), debug=True)


def test_to_thread_keeps_the_lock_until_the_thread_returns(node):
    started, finish = threading.Event(), threading.Event()

    async def hold(c):
        async with c.lock("thread", ttl=600):
            await coordd.aio.to_thread(lambda: started.set() or finish.wait(60))

    async def main():
        async with coordd.aio.Client(node.url) as c:
            assert await coordd.aio.to_thread(int, "11", base=2) == 3
            task = asyncio.create_task(hold(c))
            await asyncio.to_thread(started.wait, 60)
            for _ in range(3):
                task.cancel()
                await c.put("round-trip", "")
            assert is_held(node, "thread") and not task.done()
            finish.set()
            await asyncio.wait([task])
            assert task.cancelled() and not is_held(node, "thread")

    asyncio.run(main())


@pytest.mark.parametrize("hint, value", [(list[int], []), (dict[str, int], {}), (bytes, b""), (list[int] | None, None)])
def test_the_null_of_a_go_producer_is_an_empty_collection(node, hint, value):
    echo = echo_task(node, hint)
    id = node.client.enqueue("default", {"task": "echo", "args": {"value": None}})
    node.run_until_empty(echo.app)
    assert echo.job(id).result(wait=0) == value


def test_batches_are_split_by_their_dependencies(node):
    first = node.client.enqueue_many("wide", [{}] * 220)
    assert len(node.client.enqueue_many("wide", [{"after": first[n % 20::20]} for n in range(1000)])) == 1000


def test_an_idle_worker_for_several_queues_claims_only_for_its_slots(node):
    async def main():
        async with coordd.aio.Client(node.url) as c:
            async def handle(task):
                await task.progress(1)
                return task.attempt

            queues, stop = ["x", "y", "z"], asyncio.Event()
            gate = await c.enqueue("gate")
            ids = [await c.enqueue(queue, after=[gate]) for queue in queues]
            worker = asyncio.create_task(c.work(queues, handle, stop=stop, ttl=600))
            while not c._engine.streams._waiting:
                await asyncio.sleep(0.01)
            node.run_until_empty("gate", lambda _: None)
            attempts = [await c.result(queue, id) for queue, id in zip(queues, ids)]
            stop.set()
            await worker
            return attempts

    assert asyncio.run(asyncio.wait_for(main(), 60)) == [1, 1, 1]


def test_a_schedule_keeps_the_attempt_limit_of_its_task(node):
    app = coordd.App(node.client)
    divide = app.task(queue="scheduled", max_attempts=1)(lambda: 1 // 0)
    app.schedule("daily", divide.prepare(), every=86400)
    job = divide.job(node.client.call("schedule.run", {"schedule": "daily"})["id"])
    node.run_until_empty(app, raise_errors=False)
    pytest.raises(coordd.TaskFailed, job.result, wait=0)


@pytest.mark.parametrize("size", [10, 100_000])
def test_an_error_has_its_summary_and_its_innermost_frame(node, size):
    def innermost(_):
        raise ValueError("ä" * size)

    id = node.client.enqueue("errors", max_attempts=1)
    node.run_until_empty("errors", innermost, raise_errors=False)
    error = pytest.raises(coordd.TaskFailed, node.client.result, "errors", id).value.task["error"]
    assert error.startswith("ValueError: ää") and "in innermost\n" in error


def test_a_missing_result_names_the_settings_that_delete_results(node):
    node.client.enqueue("missing")
    pytest.raises(coordd.Refused, node.client.result, "missing", "999999").match("retain_done.*retain_max")


def test_an_unknown_argument_leaves_the_task_to_a_newer_worker(node):
    app = coordd.App(node.client)
    task = app.task(name="send", queue="deployed")(lambda: None)
    id = node.client.enqueue("deployed", {"task": "send", "args": {"locale": "de"}})
    pytest.raises(Exception, node.run_until_empty, app).match("no parameter 'locale'")
    pytest.raises(TimeoutError, task.job(id).result, wait=0)


def test_a_coroutine_stores_a_checkpoint_without_blocking_its_loop(node):
    async def main(app):
        @app.task(queue="checkpoints", max_attempts=1)
        async def export() -> None:
            storing = asyncio.create_task(coordd.current_task().aprogress({"row": 900}))
            await asyncio.sleep(0)
            loop_ran.set()
            await storing

        stop = asyncio.Event()
        worker = asyncio.create_task(app.awork(stop=stop))
        job = await export.aenqueue()
        await job.aresult(wait=60)
        stop.set()
        await worker
        return job.id

    def hold_the_checkpoint(request):
        return PASS if "/progress" not in request.target or loop_ran.wait(30) else response(400, "the loop is blocked")

    loop_ran = threading.Event()
    with Relay(urlsplit(node.url).port, hold_the_checkpoint) as relay, coordd.Client(relay.url) as client:
        id = asyncio.run(main(coordd.App(client)))
    assert node.client.call("queue.get_task", {"queue": "checkpoints", "id": id})["progress"] == {"row": 900}


@pytest.mark.parametrize("duplicate", ["existing", "replace"])
def test_the_keys_of_a_list_are_checked_together(node, duplicate):
    def calls(task, count):
        return [task.options(key=f"customer-{number}", duplicate=duplicate).prepare() for number in range(count)]

    with Relay(urlsplit(node.url).port, records_probes=False) as relay, coordd.Client(relay.url) as client:
        app = coordd.App(client)
        reindex, bill = (app.task(name=name, queue=duplicate)(lambda: None) for name in ("reindex", "bill"))
        pytest.raises(coordd.Refused, app.enqueue_many, calls(reindex, 1) + calls(bill, 1)).match('has the name "reindex"')
        first, second = (app.enqueue_many(calls(reindex, 300)) for _ in range(2))
        assert [job.id for job in first] == [job.id for job in second] and len(relay.requests) < 30
        assert {(job.deduplicated, job.replaced) for job in second} == {(True, duplicate == "replace")}
        pytest.raises(coordd.Refused, app.enqueue_many, calls(bill, 300)).match('has the name "reindex"')


def test_a_list_may_share_a_key_if_nothing_is_merged(node):
    app = coordd.App(node.client)
    extract, index = (app.task(name=name, queue="steps")(lambda: None) for name in ("extract", "index"))

    def enqueue(key, *calls):
        return {job.id for job in app.enqueue_many(task.options(key=key, **options).prepare() for task, options in calls)}

    replace = {"duplicate": "replace"}
    assert len(enqueue("passed", (extract, replace), (index, replace | {"after": ["#1"]}))) == 2
    assert len(enqueue("unclaimed", (extract, {"dedup": "off"}), (index, replace))) == 2
    pytest.raises(coordd.Refused, enqueue, "back", (extract, {}), (index, {"after": ["#1"]}), (extract, replace))
