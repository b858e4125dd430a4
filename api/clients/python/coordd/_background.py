"""The background threads of the clients."""

import asyncio
import socket
import threading
from collections.abc import Callable, Coroutine
from typing import Any, Generic

from . import _forks as forks
from . import _threads as threads
from ._engine import Engine
from ._grants import Signal
from ._retry import T
from ._signals import reraise_signal, suppress
from ._time import monotonic
from .errors import Closed, Error, Stopped

STOP_POLL = 0.05  # An event loop cannot wait for a threading.Event.
_renewal_loops: dict[int, asyncio.AbstractEventLoop] = {}  # By generation.


async def until_set(stop: Signal | None) -> None:
    while not (stop and stop.is_set()):
        await asyncio.sleep(STOP_POLL if stop else 3600)


async def unless_stopped(work: Coroutine[Any, Any, T], stop: threading.Event | None) -> T:
    if stop and stop.is_set():
        work.close()
        raise Stopped("the stop event was set")
    task, stopped = asyncio.create_task(work), asyncio.create_task(until_set(stop))
    try:
        await asyncio.wait((task, stopped), return_when=asyncio.FIRST_COMPLETED)
    finally:
        task.cancel()
        stopped.cancel()
        await asyncio.wait([task])
    if task.cancelled():
        raise Stopped("the stop event was set")
    return task.result()


class Remote(Generic[T]):
    """A coroutine that runs on the event loop of another thread, in a copy of the caller's context."""

    def __init__(self, loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, T],
                 on_done: Callable[[], object] = lambda: None) -> None:
        self._loop, self._work, self._on_done = loop, work, on_done
        self._task: asyncio.Task[T] | None = None
        self._done = False
        self._error: BaseException | None = None

    def start(self) -> None:
        try:
            self._loop.call_soon_threadsafe(self._start)
        except RuntimeError:
            reraise_signal()
            self._work.close()
            raise Closed from None

    def _start(self) -> None:
        if not self._done:
            self._task = self._loop.create_task(self._work)
            self._task.add_done_callback(self._finish)

    def _finish(self, task: "asyncio.Task[T] | None") -> None:
        """The task must be destroyed in this thread, because its finalizers would swallow the exception of a signal handler."""
        self._task, self._done = None, True
        self._error = task.exception() if task and not task.cancelled() else Closed()
        if task and self._error is None:
            self._result = task.result()
        self._on_done()

    def cancel(self) -> None:
        """It also works if `start` was interrupted or never called."""
        threads.post_to(self._loop, self._cancel)

    def _cancel(self) -> None:
        if self._task:
            self._loop.call_soon(self._task.cancel)  # The work takes its first step before that, so that its cleanup runs.
        elif not self._done:
            self._work.close()
            self._finish(None)

    def result(self) -> T:
        if self._error is not None:
            raise self._error
        return self._result


def wait(loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, T]) -> T:
    """An interruption, such as Ctrl-C, cancels the work and waits for its cleanup. A second one ends that wait, too."""
    done = threads.event()
    remote = Remote(loop, work, done.set)
    try:
        remote.start()
        while not done.wait(1):
            if loop.is_closed() and not done.is_set():
                raise Closed
    except BaseException:
        remote.cancel()
        while not (loop.is_closed() or done.wait(1)):
            pass
        raise
    return remote.result()


async def await_(loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, T]) -> T:
    """Like `wait`, for a caller on a different event loop."""
    done = threads.LoopEvent()
    remote = Remote(loop, work, done.set)
    try:
        remote.start()
        await done.wait()
    except BaseException as error:
        remote.cancel()
        if not (isinstance(error, GeneratorExit) or loop.is_closed()):
            await done.wait()
        raise
    return remote.result()


class _Loop(asyncio.SelectorEventLoop):
    _csock: socket.socket | None
    _parked: "threading.Lock | None" = None

    def time(self) -> float:
        """The timers must keep running while a test freezes the application's clock."""
        return monotonic()

    def _write_to_self(self) -> None:
        """This part of `call_soon_threadsafe` would otherwise swallow a signal handler's TimeoutError."""
        self.unpark()
        if wakeup := self._csock:
            with suppress(OSError):
                wakeup.send(b"\0")

    def park(self) -> None:
        """Returns when the loop's thread sleeps. Neither timers nor connections wake it, but any posted call does."""
        def sleep() -> None:
            self._parked = parked
            asleep.release()
            parked.acquire()

        asleep, parked = threads.native_lock(), threads.native_lock()
        asleep.acquire()
        parked.acquire()
        self.call_soon_threadsafe(sleep)
        asleep.acquire()

    def unpark(self) -> None:
        if parked := self._parked:
            self._parked = None
            parked.release()


def rest(engine: Engine) -> None:
    """Parks the engine's thread unless it has grants to renew."""
    assert isinstance(engine.loop, _Loop)
    if engine.tenures:
        engine.loop.unpark()
    else:
        wait(engine.loop, engine.settle())
        engine.loop.park()


def start_loop(name: str, create: Callable[[], asyncio.AbstractEventLoop] = _Loop) -> asyncio.AbstractEventLoop:
    """Runs a new event loop in a native thread until `stop_loop` is called."""
    def serve() -> None:
        try:
            loop = create()
        except Exception as error:
            outcome.append(error)
            started.release()
            return
        outcome.append(loop)
        started.release()
        loop.run_forever()
        # Cancelling what is left wakes up the threads that wait for it.
        while tasks := asyncio.all_tasks(loop):
            for task in tasks:
                task.cancel()
            loop.run_until_complete(asyncio.wait(tasks))
        loop.close()

    outcome: list[asyncio.AbstractEventLoop | Exception] = []
    started = threads.native_lock()
    started.acquire()
    threads.start_native(name, serve)
    started.acquire()
    if isinstance(outcome[0], Exception):
        raise Error(f"the background thread cannot start its event loop: {outcome[0]}") from outcome[0]
    return outcome[0]


def renewal_loop() -> asyncio.AbstractEventLoop:
    """All asyncio clients of a process share this loop. Its thread does not survive a fork, so a child gets a new one."""
    if (generation := forks.generation()) not in _renewal_loops:
        loop = start_loop("coordd-renewals")
        if _renewal_loops.setdefault(generation, loop) is not loop:  # Another thread was faster.
            stop_loop(loop)
    return _renewal_loops[generation]


def stop_loop(loop: asyncio.AbstractEventLoop) -> None:
    loop.call_soon_threadsafe(loop.stop)


def stop_engine(engine: Engine, on_done: Callable[[], object] = lambda: None) -> None:
    def closed() -> None:
        engine.loop.stop()
        on_done()

    if not engine.inherited:
        Remote(engine.loop, engine.close(), closed).start()
