"""What the conformance suite cannot express, because only the Python library has it."""

import asyncio
import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

from tests.clients.relay import PASS, WITHHOLD, Relay, first
from tests.support.node import Node, until
from tests.support.python_library import coordd


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as running:
        running.url = f"http://127.0.0.1:{running.port}"
        yield running


@pytest.fixture
def c(node):
    with coordd.Client(node.url) as client:
        yield client


def holders(node, name):
    return node.request("GET", f"/v1/locks/{name}")[2]["holders"]


def test_a_forked_child_neither_holds_nor_releases_the_lock(node, c):
    status = 1
    try:
        with c.lock("fork", ttl=600) as held:
            if child := os.fork():
                assert os.waitpid(child, 0)[1] == 0
                assert holders(node, "fork") and c.get("from-child").text == "x"
            elif held.lost.is_set():
                with c.lock("child", ttl=600) as own:
                    c.put("from-child", "x", fence=own)
                status = 2
    except coordd.Lost:
        assert child == 0
        status -= 2
    finally:
        if child == 0:
            c.close()
            os._exit(status)


def test_a_forked_child_keeps_following_a_group(c):
    with c.discover("forked") as found:
        if child := os.fork():
            c.call("group.join", {"group": "forked", "id": "m", "ttl": 600})
            assert os.waitpid(child, 0)[1] == 0 and until(found.pick, "the parent sees the member", pause_s=0.05)
            return
        try:
            until(found.pick, "the child sees the member", pause_s=0.05)
        finally:
            os._exit(0 if found.members else 1)


def test_an_interrupted_acquire_is_undone(node):
    def interrupt():
        until(lambda: relay.requests and relay.requests[0].executed, "the lock is granted")
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    with Relay(node.port, first(WITHHOLD)) as relay, coordd.Client(relay.url) as c:
        threading.Thread(target=interrupt).start()
        with pytest.raises(KeyboardInterrupt), c.lock("interrupted", ttl=600):
            pass
        until(lambda: not holders(node, "interrupted"), "the lock is released")
    signal.signal(signal.SIGUSR1, previous)


def test_an_error_of_the_work_takes_precedence_over_lost(c):
    told = threading.Event()
    with pytest.raises(KeyError), c.lock("own-error", ttl=600, on_lost=lambda _: told.set()) as held:
        c.call("lock.break", {"name": "own-error"})
        with pytest.raises(coordd.Lost):
            c.put("own-error", "x", fence=held)
        assert told.wait(120)
        raise KeyError


@pytest.mark.parametrize("also_cancelled", [False, True])
def test_asyncio_turns_only_its_own_cancellation_into_lost(node, also_cancelled):
    async def work(c):
        async with c.lock("outer", ttl=600) as outer, c.lock("inner", ttl=600) as inner:
            for held in (outer, inner):
                held._tenure.lose("a test")
            if also_cancelled:
                asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
            await asyncio.sleep(120)

    async def main():
        async with coordd.aio.Client(node.url) as c:
            task = asyncio.create_task(work(c))
            with pytest.raises(asyncio.CancelledError if also_cancelled else coordd.Lost):
                await task
            assert task.cancelling() == also_cancelled

    asyncio.run(main())


@pytest.mark.parametrize("error", [None, KeyError])
def test_an_asyncio_block_reports_a_loss_unless_the_work_failed(node, error):
    async def main():
        async with coordd.aio.Client(node.url) as c:
            block = c.lock("reported", ttl=600)
            with pytest.raises(error or coordd.Lost):
                async with block:
                    await c.call("lock.break", {"name": "reported"})
                    if error:
                        raise error
            with pytest.raises(RuntimeError, match="only once"):
                async with block:
                    pass

    asyncio.run(main())


@pytest.mark.parametrize("method", ["lock", "campaign"])
def test_an_asyncio_block_can_decorate_a_function(node, method):
    async def main():
        async with coordd.aio.Client(node.url) as c:
            block = getattr(c, method)

            @block("decorated", ttl=600, wait=0)
            async def double(number):
                with pytest.raises(coordd.Held):
                    async with block("decorated", wait=0):
                        pass
                return 2 * number

            assert [await double(1), await double(number=2), double.__name__] == [2, 4, "double"]

    asyncio.run(main())


def test_an_asyncio_lock_is_owned_by_the_process_that_enters_it(node, monkeypatch):
    async def main():
        async with coordd.aio.Client(node.url) as c:
            block = c.lock("entered", ttl=600)
            monkeypatch.setattr(os, "getpid", lambda: 123456789)
            async with block:
                assert holders(node, "entered")[0]["owner"].endswith(":123456789")

    asyncio.run(main())


def test_close_ends_the_wait_for_a_grant(node, c):
    async def wait(client):
        async with client.lock("closed", ttl=600):
            pass

    async def main():
        with c.lock("closed", ttl=600):
            async with coordd.aio.Client(node.url) as client:
                waiter = asyncio.create_task(wait(client))
                while not c.call("lock.get", {"name": "closed"})["waiters"]:
                    await asyncio.sleep(0.01)
        with pytest.raises(coordd.Unavailable, match="closed$") as raised:
            await waiter
        assert isinstance(raised.value, coordd.Lost) and raised.value.reason == "the client was closed"

    asyncio.run(main())


def test_durations_and_bytes_are_converted_at_every_level(c):
    key = b"bytes/\xff\x00"
    result = c.txn(then=[{"op": "txn", "then": [{"op": "kv.put", "key": key, "value": b"\xfe", "ttl": timedelta(hours=1)}]}])
    assert result["succeeded"] and 3_000_000 < c.call("kv.get", {"key": key})["expires_in_ms"] <= 3_600_000
    [entry] = c.entries("bytes/")
    assert entry.value == b"\xfe" and c.get(entry.key) == entry
    assert c.call("queue.next", {"queue": "empty", "claim": {"wait": 0.01}})["tasks"] == []
    assert c.call("kv.get", {"key": key, "since": entry.revision, "wait": 0.01}) is None
    c.put("comma", "a, b")
    assert c.call("wait", {"until": ["key:comma:=a, b"]})


def test_entries_reads_all_pages_at_one_revision(node, c):
    keys = [f"pages/{number:04}" for number in range(1100)]
    for start in range(0, len(keys), 100):
        c.txn(then=[{"op": "kv.put", "key": key, "value": ""} for key in keys[start:start + 100]])

    def delete_between_pages(request):
        if "cursor=" in request.target:
            c.delete(keys[-1])
        return PASS

    with Relay(node.port, delete_between_pages) as relay, coordd.Client(relay.url) as reader:
        assert [entry.key for entry in reader.entries("pages/")] == keys


@pytest.mark.parametrize("mistake", [
    lambda c: c.call("lock.acquier", {}), lambda c: c.call("kv.compare", {}), lambda c: c.get(""), lambda c: c.put("k", 5),
    lambda c: c.put("k", "v", ttl=-1), lambda c: c.put("k", "v", idempotency_key="a\r\nX: y"), lambda c: c.enqueue("q", {1, 2}),
    lambda c: c.call("kv.get", {"key": "k"}, fence="a:1"), lambda c: c.lock("a", on_conflict="takeover").__enter__(),
    lambda c: c.work("q", print, concurrency=0), lambda c: coordd.Client([]), lambda c: coordd.Client("http://u:p@127.0.0.1:1")])
def test_invalid_arguments_are_rejected_before_any_request(node, mistake):
    with Relay(node.port) as relay, coordd.Client(relay.url) as c:
        with pytest.raises((ValueError, TypeError)):
            mistake(c)
        assert not relay.requests


def test_a_member_is_no_fence_but_its_current_membership_is(node):
    with coordd.Client(node.url) as c, c.member("fences", "a", ttl=300) as member:
        with pytest.raises(TypeError, match="member.current"):
            c.put("by-member", "x", fence=member)
        c.put("by-member", "x", fence=member.current)


@pytest.mark.parametrize("data", [
    b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
    b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;x=y\r\nhe\r\n3\r\nllo\r\n0\r\nTrailer: x\r\n\r\n"])
def test_a_response_may_arrive_byte_by_byte(data):
    response, truncated = coordd._wire.Response(), coordd._wire.Response()
    for byte in data:
        assert not response.complete
        response.feed(bytes([byte]))
    assert (response.complete, response.reusable, response.status, response.body) == (True, True, 200, b"hello")
    truncated.feed(data[:-1])
    with pytest.raises(ConnectionError):
        truncated.feed(b"")


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has a clock that counts a suspend")
def test_the_signal_fires_after_a_suspend(c, monkeypatch):
    clock = time.clock_gettime
    with pytest.raises(coordd.Lost, match="paused"), c.lock("suspended", ttl=600) as held:
        monkeypatch.setattr(time, "clock_gettime", lambda id: clock(id) + 500 * (id == time.CLOCK_BOOTTIME))
        assert held.lost.wait(100)


@pytest.mark.parametrize("earlier_delay", [0, 600])
def test_an_alarm_follows_its_latest_setting(earlier_delay):
    async def main():
        loop = asyncio.get_running_loop()
        alarm, rung, due = coordd._connection.Alarm(loop), loop.create_future(), loop.time() + 0.02
        alarm.set(earlier_delay, lambda: rung.set_exception(AssertionError("a cleared alarm rang")))
        alarm.clear()
        alarm.set(0.02, lambda: rung.set_result(loop.time()))
        assert await asyncio.wait_for(rung, 120) > due - 0.001

    asyncio.run(main())


@pytest.mark.parametrize("options, warns", [({"ask_to_yield": True}, True), ({"preempt": True}, True),
                                            ({"ask_to_yield": True, "priority": 1}, False), ({}, False)])
def test_a_candidate_that_cannot_outrank_any_leader_gets_a_warning(c, caplog, options, warns):
    with c.campaign("outrank", ttl=600, **options):
        assert ("no effect at priority 0" in caplog.text) == warns


def test_a_membership_covers_every_kind_of_function(node, c):
    def plain():
        return len(c.call("group.members", {"group": "decorated", "eligible": True})["members"])

    def generator():
        yield plain()

    async def coroutine():
        return plain()

    async def stream():
        yield plain()

    async def main():
        async with coordd.aio.Client(node.url) as aio:
            for each in member, aio.member("decorated", "m", ttl=600):
                assert [await each(coroutine)()] == [item async for item in each(stream)()] == [1]
            pytest.raises(TypeError, each, generator)

    member = c.member("decorated", "m", ttl=600)
    asyncio.run(main())
    assert [member(plain)()] == list(member(generator)()) == [1] and not plain()
    for decorator in member, c.lock("a"), c.once("a"):
        pytest.raises(TypeError, decorator, coordd.App(c).task(plain)).match("below @app.task")


def test_once_decorates_functions_and_coroutine_functions(node, c):
    def plain(states):
        states.append(c.call("once.get", {"name": coordd.current_grant().name})["state"])

    async def coroutine(states):
        plain(states)

    async def main():
        async with coordd.aio.Client(node.url) as aio:
            for job in c.once("coroutine", ttl=600)(coroutine), aio.once("asyncio", ttl=600)(coroutine):
                assert [await job(seen), await job(seen)] == [True, False]

    seen, job = [], c.once("plain", ttl=600)(plain)
    asyncio.run(main())
    assert [job(seen), job(seen)] == [True, False] and seen == ["running"] * 3
    pytest.raises(TypeError, c.once("generator"), lambda: (yield))
    pytest.raises(coordd.Refused, c.once, "outer", lambda _: c.call("once.begin", {"name": "plain"}))


def test_a_watch_reports_the_write_on_the_next_line(node, c):
    async def main():
        async with coordd.aio.Client(node.url) as aio, asyncio.timeout(60):
            watch = aio.watch(path="/kv/next")
            assert await aio.put("next", "") == (await anext(watch)).revision

    asyncio.run(main())
    watch = c.watch(path="/kv/next")
    assert c.put("next", "") == next(watch).revision


def test_split_requests_keep_their_dependencies_and_can_be_repeated(node, c):
    tasks = [{"payload": "x" * 500, "after": [f"#{number}"] if number else None} for number in range(9)]
    rejection = b"HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n"
    with Relay(node.port, lambda each: rejection if len(each.body) > 2000 else PASS) as relay, coordd.Client(relay.url) as small:
        ids, repeated = (small.enqueue_many("split", tasks, idempotency_key="split") for _ in range(2))
    assert ids == repeated
    for id in ids:
        [task] = c.call("queue.claim", {"queue": "split", "max": 9, "ttl": 600})["tasks"]
        c.call("queue.complete", {"queue": "split", "id": id, "token": task["token"]})


def test_closing_ends_a_blocking_loop_that_continues_after_a_loss(node, c):
    with c.lock("loop", ttl=600), ThreadPoolExecutor(1) as pool:
        with coordd.Client(node.url) as client:
            waiter = pool.submit(client.lock("loop", ttl=600).acquire)
            until(lambda: c.call("lock.get", {"name": "loop"})["waiters"], "it waits")
        assert isinstance(waiter.exception(), coordd.Unavailable) and not isinstance(waiter.exception(), coordd.Lost)
