"""Notices a fork, and resets everything that the child must not share with its parent.

A fork by C code, as in uWSGI, runs none of Python's hooks. Code that is about to use a connection, a thread, a lock or a grant
therefore calls `generation` first."""

import _thread
import os
import threading
import weakref
from collections.abc import Callable
from typing import Protocol


class Tracked(Protocol):
    def _after_fork(self) -> None: ...


_new_guard: Callable[[], threading.RLock] = vars(_thread)["RLock"]
_process, _generation = os.getpid(), 0
_guards: dict[int, threading.RLock] = {}  # By process ID, because a thread of the parent may have held the parent's guard.
_resetting = 0  # The process that is running the resets, which may call `generation` themselves.
_resets: list[Callable[[], object]] = []
_tracked: "weakref.WeakSet[Tracked]" = weakref.WeakSet()


def generation() -> int:
    """Returns a number that is 0 in the process that imported the library, and larger in each child than in its parent."""
    if _process != os.getpid():
        _reset()
    return _generation


def on_fork(reset: Callable[[], object]) -> None:
    """Registers the reset of a module. These run before those of the tracked objects."""
    _resets.append(reset)


def track(instance: Tracked) -> None:
    """Its `_after_fork` must be repeatable, because a signal handler's exception may interrupt the resets."""
    generation()
    _tracked.add(instance)


def _reset() -> None:
    """Other threads of the child wait here until the first one has finished."""
    global _process, _generation, _resetting
    process = os.getpid()
    with _guards.setdefault(process, _new_guard()):
        if process in (_process, _resetting):
            return
        try:
            _resetting, _generation = process, _generation + 1
            for reset in [*_resets, *(each._after_fork for each in _tracked)]:
                reset()
            _process = process
        finally:
            _resetting = 0


def _in_child() -> None:
    """In a new PID namespace, a child can have the ID of its parent."""
    global _process, _resetting
    _guards.clear()
    _process = _resetting = 0
    _reset()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_in_child)
