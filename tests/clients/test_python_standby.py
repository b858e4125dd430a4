"""The helper process that renews the grants of a Python program whose interpreter is blocked."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import textwrap
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.clients.driver import environment, eventually
from tests.clients.drivers.register_python import LIBRARY, PYTHON
from tests.support.node import Node

PRELUDE = """
import asyncio, ctypes, enum, os, signal, sys, threading, coordd
TTL = 4

def block():
    '''Keeps the interpreter lock until the test closes the standard input.'''
    libc = ctypes.PyDLL(None)
    libc.write(1, b"blocked\\n", 8)
    while libc.read(0, ctypes.create_string_buffer(1), 1):
        pass

def loss(grant):
    try:
        grant.check()
    except coordd.Lost as error:
        return error.reason
    return ""
"""
EVERY_KIND = """
    def handle(task):
        with c.session(ttl=TTL) as session, c.member("g", "m", ttl=TTL, rejoin=False) as member:
            kept = [each.acquire() for each in (
                c.lock("upgraded", mode="shared", ttl=TTL), c.campaign("e", ttl=TTL), c.lock("attached", session=session),
                c.lock([str(n) * 200 for n in range(5)], ttl=TTL), c.lock(enum.StrEnum("Name", "plain").plain, ttl=TTL))]
            kept[0].upgrade()
            broken, limited = c.lock("broken", ttl=TTL).acquire(), c.lock("limited", ttl=TTL, max_hold=TTL).acquire()
            with coordd.Client() as closed:
                closed.lock("closed", ttl=TTL).acquire()
            c.call("lock.break", {"name": "broken"})
            c.call("queue.cancel", {"queue": "q", "id": task.id, "grace": "1h"})
            block()
            assert not any(losses := [loss(each) for each in (task, session, member, *kept)]), losses
            assert task.yield_requested.is_set() and loss(limited) and loss(broken) and "not renewed" not in loss(broken)
            for each in kept:
                each.release()
    def once(task):
        try:
            handle(task)
        finally:
            stop.set()
    with coordd.Client() as c:
        c.enqueue("q")
        c.work("q", once, ttl=TTL, stop=(stop := threading.Event()))
"""
ASYNCIO = """
    async def main():
        async with coordd.aio.Client() as c, c.lock("asyncio", ttl=TTL):
            block()
            await asyncio.sleep(0)
    asyncio.run(main())
"""
UNREPORTED = """
    async def handle(task):
        stop.set()
        asyncio.get_running_loop().call_soon(block)
    async def main():
        async with coordd.aio.Client() as c:
            id = await c.enqueue("unreported")
            await c.work("unreported", handle, ttl=TTL, stop=stop)
            await c.result("unreported", id, wait=0)
    stop = asyncio.Event()
    asyncio.run(main())
"""
LOCK = """
    with coordd.Client() as c, c.lock(str(os.getpid()), ttl=TTL):
        block()
"""
FORK = """
    with coordd.Client() as c, c.lock("parent", ttl=TTL):
        if not (child := os.fork()):
            with c.lock("child", ttl=TTL):
                block()
            os._exit(0)
        ctypes.PyDLL(None).getchar()
        assert os.wait() == (child, 0)
"""
LOSER = """
    with coordd.Client() as c:
        held = c.lock(str(os.getpid()), ttl=TTL).acquire()
        block()
        print(loss(held))
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as running:
        yield running


@pytest.fixture
def start(node):
    def start(source, first=""):
        process = stack.enter_context(subprocess.Popen(
            [*PYTHON, "-W", "error::ResourceWarning", "-c", first + PRELUDE + textwrap.dedent(source)], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env=environment(COORDD_ENDPOINTS=f"http://localhost:{node.port}")))
        stack.callback(process.kill)
        assert (line := process.stdout.readline()) == "blocked\n", line + finish(process)
        return process

    with contextlib.ExitStack() as stack:
        yield start


def finish(process):
    """Omits the warning about a long stall, because the length of a stall depends on the speed of the machine."""
    return re.sub(r".* was renewed meanwhile, .*\n", "", process.communicate(timeout=120)[0])


def held(node, name):
    return bool(node.request("GET", f"/v1/locks/{name}")[2]["holders"])


def standbys(process):
    found = []
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if b"_standby_main" in (command := (path / "cmdline").read_bytes()) and command.endswith(b"\0%d\0" % process.pid):
                found.append(int(path.name))
    return found


def standby_of(process):
    found = []
    eventually(lambda: found.extend(standbys(process)) or found, "the standby runs")
    assert len(found) == 1
    return found[0]


@pytest.mark.timing
def test_a_blocked_interpreter_keeps_its_grants(node, start, tmp_path):
    archive = shutil.make_archive(tmp_path / "library", "zip", LIBRARY, "coordd")
    others = [(ASYNCIO, ""), (UNREPORTED, ""),
              (FORK, "import warnings; warnings.filterwarnings('ignore', '.* is multi-threaded, use of fork')"),
              (LOCK, "from gevent import monkey; monkey.patch_all()"),
              (LOCK, f"import sys; sys.path.insert(0, {archive!r})"),
              (LOCK, "import os, coordd; coordd._standby_launch.SHELL = ''; vars(os).pop('memfd_create', None)")]

    def finish_after_a_ttl(program):
        """A program that also waited for the others to start could stall for longer than `max_stall`."""
        unrenewed = f"unrenewed-{program.pid}"
        assert node.request("POST", f"/v1/locks/{unrenewed}/acquire", {"ttl": "5s"})[0] < 300
        eventually(lambda: not any(held(node, name) for name in (unrenewed, "closed", "limited")), "more than a TTL has passed")
        return finish(program), program.returncode

    first = start(EVERY_KIND)
    for number in (signal.SIGINT, signal.SIGTERM):
        os.kill(standby_of(first), number)
    with ThreadPoolExecutor(1 + len(others)) as pool:
        ends = [pool.submit(finish_after_a_ttl, first), *(pool.submit(finish_after_a_ttl, start(*each)) for each in others)]
    assert [end.result() for end in ends] == [("", 0)] * len(ends)


@pytest.mark.timing
def test_a_grant_expires_if_its_process_is_stopped_or_has_no_standby(node, start):
    stopped, alone = start(LOSER), start(LOSER)
    stopped.send_signal(signal.SIGSTOP)
    os.kill(standby_of(alone), signal.SIGKILL)
    reasons = {stopped: "was paused", alone: "the standby had",
               start(LOSER, "import sys; sys.frozen = True"): "not a plain Python interpreter",
               start(LOSER, "import sys; sys.executable = '/missing/python3'"): "the standby had not started"}
    eventually(lambda: not any(held(node, each.pid) for each in reasons), "the locks expire")
    stopped.send_signal(signal.SIGCONT)
    for program, reason in reasons.items():
        assert reason in finish(program)


@pytest.mark.parametrize("end", ["os.kill(os.getpid(), signal.SIGKILL)", "os.execvp('cat', ['cat'])"])
def test_the_standby_ends_with_its_program_although_a_forked_child_survives(start, end):
    program = start(f"""
        held, libc = coordd.Client().lock(str(os.getpid()), ttl=600).acquire(), ctypes.PyDLL(None)
        print("blocked", flush=True)
        input()
        if not libc.fork():  # This runs none of Python's fork handlers.
            libc._exit(libc.getchar())
        {end}
    """)
    standby_of(program)
    print(file=program.stdin, flush=True)
    eventually(lambda: not standbys(program), "the standby exits")


def test_the_standby_is_no_child_and_holds_no_pipe(start):
    program = start("""
        reader, writer = os.pipe()
        os.set_inheritable(writer, True)
        with coordd.Client() as c, coordd.Client() as other, c.lock("a", ttl=600), other.lock("b", ttl=600):
            os.close(writer)
            assert os.read(reader, 1) == b""
            block()
            try:
                os.wait()
            except ChildProcessError:
                print("no children")
    """)
    standby_of(program)
    assert finish(program) == "no children\n"


@pytest.mark.timing
def test_a_fork_without_handlers_does_not_share_the_standby(node, start):
    """uWSGI forks like this. The parent must neither count the renewals of the child's lock nor keep that lock alive."""
    program = start("""
        with coordd.Client() as c, c.lock("before", ttl=600):
            pass
        while len(os.listdir("/proc/self/task")) > 1:
            os.sched_yield()
        reader, writer = os.pipe()
        if not ctypes.PyDLL(None).fork():
            os.read(reader, 1)
            held = coordd.Client().lock("dead", ttl=TTL).acquire()
            os._exit(0)
        with coordd.Client() as c:
            held = c.lock("ended", ttl=TTL).acquire()
            os.write(writer, b".")
            assert os.wait()[1] == 0
            c.call("lock.break", {"name": "ended"})
            block()
            print(bool(loss(held)))
    """)
    status = node.request("POST", "/v1/locks/dead/acquire?ttl=1m&wait=8s")[0]
    assert (status < 300, finish(program)) == (True, "True\n")


@pytest.mark.timing
def test_the_standby_starts_at_the_endpoint_that_works(node, start):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        program = start(f"""
            with coordd.Client(["127.0.0.1:{silent.getsockname()[1]}"] * 2 + ["127.0.0.1:{node.port}"]) as c:
                c.call("lock.get", dict(name="third"), timeout=3)
                with c.lock("third", ttl=TTL):
                    block()
        """)
        assert node.request("POST", "/v1/locks/third/acquire?ttl=1m&wait=4s")[0] == 423
        assert finish(program) == ""


def test_a_standby_that_was_killed_is_replaced(start):
    program = start("""
        import time
        with coordd.Client() as c, c.lock("replaced", ttl=600) as held:
            while coordd._standby.standby.problem(held._tenure.slot):
                time.sleep(0.01)
            print("blocked", flush=True)
            sys.stdin.read()
    """)
    os.kill(killed := standby_of(program), signal.SIGKILL)
    eventually(lambda: set(standbys(program)) - {killed}, "another standby runs")
    assert finish(program) == ""


@pytest.mark.parametrize("acquire", ["coordd.Client().lock(name, ttl=600).acquire()",
                                     "await coordd.aio.Client().lock(name, ttl=600).acquire()"], ids=["blocking", "asyncio"])
def test_an_interrupt_during_the_launch_leaves_no_lock(node, start, acquire):
    program = start(f"""
        def interrupt(event, _):
            if event == "os.posix_spawn":
                raise KeyboardInterrupt
        async def main(name):
            try:
                {acquire}
            except KeyboardInterrupt:
                print("blocked", flush=True)
                await asyncio.to_thread(sys.stdin.read)
        sys.addaudithook(interrupt)
        asyncio.run(main(str(os.getpid())))
    """)
    eventually(lambda: not held(node, program.pid), "the lock is released")
