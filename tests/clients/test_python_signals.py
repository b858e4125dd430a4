"""A signal handler raises an exception at each point of a call at which the interpreter can run that handler."""

import asyncio
import dis
import gc
import itertools
import signal
import sys
import threading

import pytest

from tests.clients.driver import eventually
from tests.support.node import Node
from tests.support.python_library import coordd

pytestmark = pytest.mark.filterwarnings("ignore:coroutine .* was never awaited", "ignore:Exception ignored in thread started")


class TimeLimit(TimeoutError, ValueError, RuntimeError):
    """It resembles the errors that the library handles itself."""


def expire(*_):
    raise TimeLimit


@pytest.fixture
def c(tmp_path):
    previous = signal.signal(signal.SIGUSR1, expire)
    gc.disable()  # The interpreter discards exceptions in finalizers.
    try:
        with Node(tmp_path / "node") as node, coordd.Client(f"http://127.0.0.1:{node.port}") as client:
            yield client
    finally:
        gc.enable()
        gc.collect()
        signal.signal(signal.SIGUSR1, previous)


class Interrupter:
    """Each use interrupts the first point that no earlier use has interrupted. It keeps the exceptions with their frames."""

    def __init__(self, files=""):
        self.files = files
        self.seen, self.errors, self.fired = set(), [], True

    def profile(self, frame, event, _):
        code = frame.f_code
        if self.files not in code.co_filename or "weakref" in code.co_filename:
            return
        if event == "c_return" or event == "call" and code.co_code[frame.f_lasti] == dis.opmap["RESUME"]:
            callers = self.library_frames(frame)
            if callers and (point := (code, frame.f_lasti, callers)) not in self.seen:
                self.seen.add(point)
                self.fired = [f"{each.co_qualname}+{offset}" for each, offset in (point[:2], *callers)]
                signal.raise_signal(signal.SIGUSR1)

    def library_frames(self, frame):
        found = ()
        while frame and frame.f_code.co_filename != __file__:
            if frame.f_globals.get("__package__") == "coordd":
                found += ((frame.f_code, frame.f_lasti),)
            frame = frame.f_back
        return found if frame and frame.f_code.co_name.startswith("job") else ()

    def names(self):
        return map(str, itertools.takewhile(lambda _: self.fired, itertools.count()))

    def __enter__(self):
        self.fired = None
        sys.setprofile(self.profile)

    def __exit__(self, kind, error, _):
        sys.setprofile(None)
        assert kind is (TimeLimit if self.fired else None), self.fired
        self.errors.append(error)
        return True


def holders(c):
    return [lock["name"] for lock in c.call("lock.list", {"held": True})["locks"]]


def job_lock(c, name, _):
    with c.lock(name, ttl=600) as held:
        held.lost.wait(0)


def job_session(c, name, session):
    with c.lock(name, session=session):
        pass


def job_decorated(c, name, _):
    c.lock(name, ttl=600, stop=threading.Event())(int)()


def job_member(c, name, _):
    with c.member("g", name, ttl=600, health=lambda: "pass"):
        pass


def job_once(c, name, _):
    c.once(name, id, ttl=600)


@pytest.mark.parametrize("job", [job_lock, *(pytest.param(each, marks=pytest.mark.campaign)
                                             for each in (job_session, job_decorated, job_member, job_once))])
def test_an_interrupted_call_raises_the_exception_and_leaves_nothing_held(c, job):
    interrupter = Interrupter()
    with c.session(ttl=600) as session:
        job_member(c, "first", None)
        for name in interrupter.names():
            with interrupter:
                job(c, name, session)
        assert len(interrupter.errors) > 100
        eventually(lambda: not holders(c) and not session._taken, "all locks are free")
    eventually(lambda: not c.call("group.members", {"group": "g", "eligible": True})["members"], "all members have left")
    eventually(lambda: all(each["state"] != "running" for each in c.call("once.list", {"limit": 1000})["once"]), "all runs end")
    eventually(lambda: not any(turns._queue for turns in list(c._sockets._turns.values())), "no call waits for a connection")
    eventually(lambda: not c._engine.tenures, "the library has dropped its grants")
    eventually(lambda: not coordd._standby.standby._table.overdue(sys.float_info.max), "the standby has dropped them too")


def test_an_interrupted_coroutine_leaves_nothing_held(c):
    async def job(client, name):
        async with client.lock(name, ttl=600):
            pass

    async def main():
        async with coordd.aio.Client(c._nodes.current.url) as client:
            await job(client, "first")
            for name in interrupter.names():
                with interrupter:
                    await job(client, name)
            await asyncio.to_thread(eventually, lambda: not holders(c), "all locks are free")

    interrupter = Interrupter(coordd.__path__[0])  # asyncio's own code does not survive every interruption.
    asyncio.run(main())


def test_a_block_that_is_entered_by_hand_is_kept(c):
    block = c.lock("manual", ttl=600)
    assert hasattr(block, "__exit__")
    held, ran_at = block.__enter__(), coordd._time.now()
    del block
    eventually(lambda: held._tenure.ran_at > ran_at, "the library has checked its grants")
    held.release()
