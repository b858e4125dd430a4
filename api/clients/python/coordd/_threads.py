"""Threads and events that also work after gevent or eventlet has turned threads into greenlets.

Renewals need a native thread, because a greenlet runs only when the application lets it. A native thread must not wake up the
application's greenlets directly, so it posts such calls to them."""

import asyncio
import collections
import importlib
import logging
import math
import queue
import socket
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

from . import _forks as forks
from ._signals import suppress

Post = Callable[[Callable[[], object]], object]
log = logging.getLogger("coordd")


def _patched() -> bool:
    gevent, eventlet = sys.modules.get("gevent.monkey"), sys.modules.get("eventlet.patcher")
    return bool(gevent and gevent.is_module_patched("threading") or eventlet and eventlet.is_monkey_patched("thread"))


def original(module: str, name: str) -> Any:
    """Returns something from the standard library as it was before any monkey patching."""
    gevent, eventlet = sys.modules.get("gevent.monkey"), sys.modules.get("eventlet.patcher")
    if gevent and gevent.is_module_patched(module):
        return gevent.get_original(module, name)
    return getattr(eventlet.original(module) if eventlet and _patched() else importlib.import_module(module), name)


native_lock: Callable[[], "threading.Lock"] = original("_thread", "allocate_lock")
reentrant_lock: Callable[[], "threading.RLock"] = original("_thread", "RLock")  # A signal handler may use a grant.
_start_raw_thread = original("_thread", "start_new_thread")
_local = original("_thread", "_local")()


def start(name: str, run: Callable[[], object]) -> None:
    """An interrupted Thread.start can block all later threads, so the main thread, which runs signal handlers, delegates it."""
    def launch() -> None:
        try:
            thread.start()
        except Exception as error:
            errors.append(error)
        launched.release()

    thread = threading.Thread(target=run, name=name, daemon=True)
    if _patched() or threading.get_ident() != threading.main_thread().ident:
        thread.start()
        return
    errors: list[Exception] = []
    launched = native_lock()
    launched.acquire()
    _start_raw_thread(launch, ())
    launched.acquire()
    if errors:
        raise errors[0]


class _Mailbox:
    """Runs calls from any native thread in a greenlet of the thread that created it."""

    def __init__(self) -> None:
        self.generation = forks.generation()
        self._calls: collections.deque[Callable[[], object]] = collections.deque()
        self._reader, self._writer = socket.socketpair()
        self._writer.setblocking(False)
        self._reader.settimeout(None)

    def post(self, call: Callable[[], object]) -> None:
        self._calls.append(call)
        with suppress(OSError):  # If the socket is full, the reader is about to wake up anyway.
            self._writer.send(b".")

    def serve(self) -> None:
        # Greenlets survive a fork, and the child must leave the wakeups to its parent.
        while self._reader.recv(1, socket.MSG_PEEK) and self.generation == forks.generation():
            self._reader.recv(4096)
            while self._calls:
                try:
                    self._calls.popleft()()
                except Exception:
                    log.exception("a notification from the background thread failed")


def poster() -> Post:
    """Returns a function with which a native thread can safely use the locks and events of the caller."""
    if not _patched():
        return lambda call: call()
    post: Post | None = getattr(_local, "creator", None)
    if post:
        return post
    mailbox: _Mailbox | None = getattr(_local, "mailbox", None)
    if mailbox is None or mailbox.generation != forks.generation():
        mailbox = _Mailbox()
        start("coordd-mailbox", mailbox.serve)
        _local.mailbox = mailbox
    return mailbox.post


def hub() -> Post | None:
    """Returns a function that posts to the event loop of the caller's greenlets, if it has any."""
    return poster() if _patched() else None


def start_native(name: str, run: Callable[[], object]) -> None:
    def main() -> None:
        _local.creator = post
        run()

    if _patched():
        post = poster()
        _start_raw_thread(main, ())
    else:
        start(name, run)


def _log_in_creator(record: logging.LogRecord) -> bool:
    """Log handlers have locks and sockets that belong to the application's greenlets."""
    if post := getattr(_local, "creator", None):
        post(lambda: log.handle(record))
    return not post


log.addFilter(_log_in_creator)


class Polled:
    """An event that also counts as set once `valid` returns False, even if the background thread cannot run to set it."""

    valid: Callable[[], bool] | None = None
    _fired = False

    def __repr__(self) -> str:
        return f"<coordd event, {'set' if self._fired else 'unset'}>"

    def is_set(self) -> bool:
        return self._fired or self.valid is not None and not self.valid()


class _ThreadEvent(Polled, threading.Event):
    """It has no shared lock, so an interrupted thread cannot block the others."""

    def __init__(self) -> None:
        self._waiters: set[threading.Lock] = set()

    def set(self) -> None:
        self._fired = True
        for waiter in self._waiters.copy():
            with suppress(RuntimeError):  # Another thread has released it.
                waiter.release()

    def clear(self) -> None:
        self._fired = False

    def wait(self, timeout: float | None = None) -> bool:
        """One long wait would miss a signal that arrives just before it begins, or that another thread receives."""
        waiter, left = native_lock(), math.inf if timeout is None else timeout
        waiter.acquire()
        try:
            self._waiters.add(waiter)
            while not self.is_set() and left > 0 and not waiter.acquire(timeout=min(left, 1)):
                left -= 1
            return left > 0 or self.is_set()
        finally:
            self._waiters.discard(waiter)


class _PostedEvent(Polled, threading.Event):
    def __init__(self) -> None:
        super().__init__()
        self._post = poster()

    def set(self) -> None:
        self._fired = True  # A greenlet that never yields can still poll this.
        self._post(super().set)

    def wait(self, timeout: float | None = None) -> bool:
        return self._fired or super().wait(timeout) or self._fired


def event() -> threading.Event:
    """Returns an event that a native thread may set."""
    if _patched():
        return _PostedEvent()
    return _ThreadEvent()


def post_to(loop: asyncio.AbstractEventLoop, call: Callable[[], object]) -> None:
    with suppress(RuntimeError):  # The loop is closed.
        loop.call_soon_threadsafe(call)


@dataclass(frozen=True, slots=True)
class _LoopPost:
    """Those of one event loop are equal."""

    loop: asyncio.AbstractEventLoop

    def __call__(self, call: Callable[[], object]) -> None:
        post_to(self.loop, call)


def running_loop() -> Post:
    return _LoopPost(asyncio.get_running_loop())


class LoopEvent(Polled, asyncio.Event):
    """An event of the running loop that any thread may set. Most are never awaited, so the first wait creates their state."""

    _awaited: asyncio.Event | None = None

    def __init__(self) -> None:
        self._home = asyncio.get_running_loop()

    async def wait(self) -> Literal[True]:
        self._awaited = self._awaited or asyncio.Event()
        return self._fired or await self._awaited.wait()

    def set(self) -> None:
        self._fired = True  # Code that blocks the loop can still poll this.
        if self._awaited and asyncio._get_running_loop() is self._home:
            self._awaited.set()
        elif self._awaited:
            post_to(self._home, self._awaited.set)

    def clear(self) -> None:
        self._fired = False
        if self._awaited:
            self._awaited.clear()


def printed(error: BaseException, convert: Callable[[BaseException], str] = str) -> str:
    """The methods that print an application's exception can fail themselves."""
    try:
        return convert(error)
    except Exception:
        return "<the exception cannot be printed>"


def raisable(error: BaseException) -> Exception:
    """A coroutine cannot raise StopIteration, and SystemExit would end its event loop."""
    if isinstance(error, Exception) and not isinstance(error, StopIteration):
        return error
    return RuntimeError(f"the handler raised {printed(error, repr)}")


def _settle(future: "asyncio.Future[Any]", outcome: object) -> None:
    if not future.done():
        future.set_result(outcome)


class Pool:
    """Runs the application's blocking functions for an event loop. Its threads are daemons, so they cannot prevent an exit.

    One thread is always idle and starts its own successor. Starting a thread can take long, and must not stall the loop."""

    def __init__(self) -> None:
        self._jobs: queue.SimpleQueue[tuple[Callable[[], Any], asyncio.Future[Any]] | None] = queue.SimpleQueue()
        self._post, self._spare = poster(), threading.Semaphore(0)  # It counts the idle threads other than the last.
        self._add_thread()

    def _add_thread(self) -> None:
        start("coordd-handler", self._work)

    async def run(self, function: Callable[[], Any]) -> Any:
        future = asyncio.get_running_loop().create_future()
        self._post(lambda: self._jobs.put((function, future)))
        result, error = await future
        if error is None:
            return result
        raise raisable(error)

    def _work(self) -> None:
        while job := self._jobs.get():
            outcome: tuple[Any, BaseException | None]
            try:
                if not self._spare.acquire(blocking=False):
                    self._add_thread()
                try:
                    outcome = job[0](), None
                finally:
                    self._spare.release()
            except BaseException as error:
                outcome = None, error
            with suppress(RuntimeError):  # The loop is closed.
                job[1].get_loop().call_soon_threadsafe(_settle, job[1], outcome)
        self._jobs.put(None)

    def close(self) -> None:
        self._jobs.put(None)
