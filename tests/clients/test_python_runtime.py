"""The Python library in processes that compute, block, use gevent or receive signals."""

import contextlib
import signal
import subprocess
import textwrap

import pytest

from tests.clients.driver import environment, eventually
from tests.clients.drivers.register_python import PYTHON
from tests.support.node import Node

PRELUDE = """
import asyncio, signal, sys, threading, time, coordd

def renewal_of(grant):
    '''Returns a condition that becomes true when the grant has been renewed. The TTL stays long, so load cannot end it.'''
    tenure, before = grant._tenure, grant._tenure.renewed_at
    tenure.renew_at = before
    return lambda: tenure.renewed_at > before

def until(condition, pause=time.sleep):
    end = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < end
        pause(0.01)
"""
WORKER = """
signal.signal(signal.SIGINT, signal.default_int_handler)
app = coordd.App()

@app.task
def linger(finish: bool):
    print("started\\n", end="", flush=True)
    task = coordd.current_task()
    (task.yield_requested if finish else task.lost).wait()

app.enqueue_many([linger.prepare(True), linger.prepare(False)])
if __name__ == "__main__":
    with app.client:
        app.work(concurrency=2, ttl=600)
"""


@pytest.fixture
def node(tmp_path):
    with Node(tmp_path / "node") as running:
        yield running


@pytest.fixture
def start(node, tmp_path):
    def start(source, *arguments, first=""):
        (tmp_path / "program.py").write_text(first + PRELUDE + textwrap.dedent(source))
        process = stack.enter_context(subprocess.Popen(
            [*PYTHON, *(arguments or ["program.py"])], cwd=tmp_path, stdout=subprocess.PIPE, text=True,
            env=environment(COORDD_ENDPOINTS=f"http://localhost:{node.port}")))
        stack.callback(process.kill)
        return process

    with contextlib.ExitStack() as stack:
        yield start


def output(process):
    text = process.communicate(timeout=120)[0]
    assert process.returncode == 0
    return text.strip()


def states(node):
    tasks = node.request("GET", "/v1/queues/default/tasks")[2]["tasks"]
    return [task["state"] for task in sorted(tasks, key=lambda task: int(task["id"]))]


@pytest.mark.timing
@pytest.mark.parametrize("count, step, standby", [(40, "pass", True), (100, "task.check()", False)])
def test_computing_handlers_keep_their_claims(start, count, step, standby):
    assert output(start(f"""
        stop, started, renewed = threading.Event(), threading.Barrier({count}), set()
        def compute(task):
            task._tenure.listen(stop.set)
            claimed = task._tenure.renewed_at
            started.wait()
            while len(renewed) < {count} and not task.lost.is_set():
                {step}
                if task._tenure.renewed_at > claimed:
                    renewed.add(task.id)
        with coordd.Client(standby={standby}) as c:
            c.enqueue_many("q", [dict()] * {count})
            c.work("q", compute, concurrency={count}, ttl=15, stop=stop)
        print(len(renewed), round(sys.getswitchinterval(), 6))
    """)) == f"{count} 0.005"


def test_check_pauses_before_the_renewing_thread_has_run(start):
    """That thread can wait for the interpreter lock for seconds, so it cannot be the one that asks for the pauses."""
    assert output(start("""
        def pauses():
            paused, checked = [], threading.Barrier(20)
            def check():
                held.check()
                checked.wait()
            sleep, time.sleep = time.sleep, paused.append
            threads = [threading.Thread(target=check) for _ in range(checked.parties)]
            [thread.start() for thread in threads], [thread.join() for thread in threads]
            time.sleep = sleep
            return bool(paused)
        with coordd.Client(standby=False) as c, c.lock("a", ttl=600) as held:
            c._engine.loop.park()
            before = pauses()
            held._tenure.renew_at -= 300
            held._tenure.ticked_at = held._tenure.renew_at - 1
            print(before, pauses())
            c._engine.loop.unpark()
    """)) == "False True"


def test_gevent_neither_delays_renewals_nor_sees_an_event_loop(start):
    output(start("""
        lost = threading.Event()
        with coordd.Client() as c, coordd.Client() as other, c.lock("a", ttl=600):
            held = other.lock("b", ttl=600, on_lost=lambda _: lost.set()).acquire()
            until(renewal_of(held), monkey.get_original("time", "sleep"))  # No other greenlet can run.
            assert asyncio._get_running_loop() is None  # Django's ORM refuses to work otherwise.
            c.call("lock.break", {"name": "b"})
            renewal_of(held)
            assert held.lost.wait(60) and lost.wait(60)
            id, stop = c.enqueue("q", 7), threading.Event()
            c.work("q", lambda task: stop.set() or task.payload, stop=stop, ttl=600)
            assert c.result("q", id, wait=0) == 7
    """, first="from gevent import monkey; monkey.patch_all()"))


def test_renewals_continue_after_the_main_thread_returns(start):
    assert output(start("""
        def serve():
            threading.main_thread().join()
            with coordd.Client() as c, c.lock("a", ttl=600) as held:
                until(renewal_of(held))
            print("renewed")
        threading.Thread(target=serve).start()
    """)) == "renewed"


def test_ctrl_c_releases_the_running_tasks(node, start):
    worker = start(WORKER)
    assert worker.stdout.readline() == worker.stdout.readline() == "started\n"
    worker.send_signal(signal.SIGINT)
    assert worker.wait(120) == -signal.SIGINT and states(node) == ["ready", "ready"]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_starts_the_grace_of_the_worker_command_and_another_ends_it(node, start, number):
    worker = start(WORKER, "-m", "coordd", "worker", "program", "--concurrency", "2", "--grace", "1h", "--ttl", "10m")
    assert worker.stdout.readline() == worker.stdout.readline() == "started\n"
    worker.send_signal(number)
    eventually(lambda: states(node) == ["done", "claimed"], "the first task finishes in the grace period")
    worker.send_signal(number)
    assert worker.wait(120) == 0 and states(node) == ["done", "ready"]


def test_a_blocked_event_loop_keeps_its_lock_and_learns_of_a_loss(start):
    assert output(start("""
        async def main():
            async with coordd.aio.Client() as c:
                try:
                    async with c.lock("a", ttl=600) as held:
                        until(renewal_of(held))
                        waiter = asyncio.create_task(held.lost.wait())
                        await c.call("lock.break", {"name": "a"})
                        renewal_of(held)
                        until(held.lost.is_set)
                        await asyncio.Future()
                except coordd.Lost:
                    print(await waiter)
        asyncio.run(main(), debug=True)  # This mode detects calls from the wrong thread.
    """)) == "True"


def test_renewals_end_with_the_event_loop(start):
    output(start("""
        held = asyncio.run(coordd.aio.Client().lock("a", ttl=600).acquire())
        until(held.lost.is_set)
    """))


def test_a_renewal_does_not_scan_all_other_grants(start):
    assert int(output(start("""
        scans, scan = [], coordd._flows.due_renewals
        coordd._flows.due_renewals = lambda *arguments: scans.append(1) or scan(*arguments)
        with coordd.Client() as c, c.session(ttl=600) as session:
            locks = [c.lock(str(n), session=session).acquire() for n in range(200)]
            scans.clear()
            for renewed in list(map(renewal_of, locks)):
                until(renewed)
        print(len(scans))
    """))) < 100


@pytest.mark.timing
def test_a_loss_during_a_c_call_that_keeps_the_gil_shows_immediately(start):
    output(start("""
        import ctypes
        async def main():
            c, aio = coordd.Client(standby=False), coordd.aio.Client(standby=False)
            polled = [c.lock("a", ttl=2).acquire(), await aio.lock("b", ttl=2).acquire()]
            checked = c.lock("c", ttl=2).acquire()
            sys.setswitchinterval(60)  # The background threads stay blocked after the call, too.
            ctypes.PyDLL(None).sleep(2)
            assert all(held.lost.is_set() for held in polled)
            try:
                checked.check()
            except coordd.Lost as error:
                assert "its interpreter was blocked" in str(error) and "standby is turned off" in str(error)
            else:
                sys.exit("check() has passed")
        asyncio.run(main())
    """))


def test_a_wait_for_the_stop_signal_sees_a_signal_that_another_thread_received(start):
    output(start("""
        signal.signal(signal.SIGUSR1, lambda *_: sys.exit())
        with coordd.Client() as c, c.lock("a", ttl=600) as held:
            threading.Timer(0.2, signal.raise_signal, [signal.SIGUSR1]).start()
            held.lost.wait()
    """))


def test_greenlets_share_batches(start):
    assert output(start("""
        with coordd.Client() as c:
            print(len(set(pool.Pool(100).map(c.enqueue, ["q"] * 300))))
    """, first="from gevent import monkey, pool; monkey.patch_all()")) == "300"


@pytest.mark.parametrize("slots", ["--concurrency", "--processes"])
def test_the_children_of_a_task_do_not_inherit_the_signal_handlers_of_the_worker(node, start, slots):
    node.request("POST", "/v1/queues/default/tasks", {"payload": {"task": "fork"}})
    worker = start("""
        import multiprocessing
        app = coordd.App()

        @app.task
        def fork():
            children = [multiprocessing.get_context("fork").Process(target=time.sleep, args=[30]) for _ in range(10)]
            for child in children:
                child.start()
                child.terminate()
            print({child.join() or child.exitcode for child in children}, flush=True)
    """, "-m", "coordd", "worker", "program", slots, "1")
    assert worker.stdout.readline() == "{-15}\n"
    worker.terminate()
    output(worker)


def test_a_program_that_adopts_orphans_sees_only_its_own_children(start):
    assert output(start("""
        import ctypes, os
        ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER
        child = os.fork()
        with coordd.Client() as c, c.lock(str(child), ttl=600):
            pass
        if child:
            os.waitpid(child, 0)
            try:
                os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                print("no children")
    """)) == "no children"


def test_a_program_that_adopts_orphans_keeps_the_standby_for_itself_and_its_pool(start):
    assert output(start("""
        import ctypes, multiprocessing
        ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER

        def is_covered():
            with coordd.Client() as c, c.lock("a", ttl=600) as lock:
                return bool(lock._tenure.slot)

        with multiprocessing.get_context("fork").Pool(1) as pool:
            print(pool.apply(is_covered), is_covered())
    """)) == "True True"


def test_annotations_may_be_imported_only_for_type_checkers(start):
    assert output(start("""
        from typing import TYPE_CHECKING
        if TYPE_CHECKING:
            import decimal as numbers
            from collections.abc import Sequence
            from only_stubs import shapes
        app, stop = coordd.App(), threading.Event()

        @app.task
        def show(prices: Sequence[numbers.Decimal], shape: shapes.Box[int] | None) -> None:
            print(prices, shape)
            stop.set()

        show.enqueue(["1.5"], {"a": 1})
        app.work(stop=stop)
    """, first="from __future__ import annotations")) == "[Decimal('1.5')] {'a': 1}"
