"""Signal handlers, and the exceptions that they raise.

A job runner's time limit raises an exception in the main thread, at the start of any function or after any call. Code that
runs in the application's threads therefore takes a resource inside the `try` that returns it, and makes that cleanup repeatable.
It avoids threading's Semaphore, Condition and Event, whose inner lock can stay locked."""

import contextlib
import functools
import inspect
import os
import signal
import sys
import threading
import traceback
import weakref
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, TypeVar, cast

from . import _forks as forks

F = TypeVar("F", bound=Callable[..., Any])
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


def _is_handler(frame: FrameType) -> bool:
    """A handler's argument is the frame that it has interrupted. A handler that has deleted it is found by its code."""
    names, rest, _, values = inspect.getargvalues(frame)
    if any(name not in values for name in [*names, rest] if name):
        return any(getattr(signal.getsignal(number), "__code__", None) is frame.f_code for number in signal.valid_signals())
    arguments = [*map(values.get, names), *(values[rest] if rest and type(values[rest]) is tuple else ())]
    return frame.f_back is not None and any(each is frame.f_back for each in arguments)


def _from_handler(error: BaseException) -> bool:
    return any(_is_handler(frame) for frame, _ in traceback.walk_tb(error.__traceback__ and error.__traceback__.tb_next))


def reraise_signal() -> None:
    """Call this first in an `except` clause, so that a handler's TimeoutError does not count as a failure of the network."""
    if (error := sys.exc_info()[1]) and _from_handler(error):
        raise error


class suppress(contextlib.suppress):
    """Never suppresses the exception of a signal handler."""

    def __exit__(self, kind: Any, error: BaseException | None, trace: Any) -> bool:
        return error is not None and super().__exit__(kind, error, trace) and not _from_handler(error)


def guarded(method: F) -> F:
    """Runs a method under its object's `_guard`. In Python 3.14, an interrupted `with` statement can leave a lock locked."""
    @functools.wraps(method)
    def run(self: Any, *args: Any) -> Any:
        forks.generation()  # A child replaces the guards, which threads of its parent may have held.
        guard = self._guard
        taken: list[bool] = []
        try:
            taken.extend(map(guard.acquire, (True,)))  # No handler can run between acquiring the lock and recording that.
            return method(self, *args)
        finally:
            if taken:
                guard.release()

    return cast(F, run)


class _TrackedExit:
    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, manager: Any, _owner: object = None) -> Callable[..., Any]:
        if manager is None:
            return self._method
        bound = functools.partial(self._method, manager)
        manager._block = weakref.ref(bound)
        return bound


def tracked_exit(method: F) -> F:
    """Sets the context manager's `_block` to a weak reference that lives exactly as long as the `with` statement.

    No `try` can protect the start of `__exit__`. But the statement looks that method up before it enters, and drops it however
    the block ends, even if a traceback still refers to the context manager."""
    return cast(F, _TrackedExit(method))


@contextlib.contextmanager
def handling_stop(handler: Callable[..., object]) -> Iterator[None]:
    """Handles SIGINT and SIGTERM in this process only. A forked child gets the previous handlers before any signal."""
    def restore() -> None:
        for number, earlier in previous.items():
            if signal.getsignal(number) is handler:
                signal.signal(number, earlier or signal.SIG_DFL)

    def block() -> None:
        masks[threading.get_ident()] = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, masks.pop(threading.get_ident()))

    masks: dict[int, set[int]] = {}
    previous = {number: signal.signal(number, handler) for number in STOP_SIGNALS}
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=restore)
        os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=unblock)
    try:
        yield
    finally:
        restore()
