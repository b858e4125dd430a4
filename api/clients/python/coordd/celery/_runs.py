"""Gives the messages of a beat's run idempotency keys, so that another beat can safely send the same run again."""

import hashlib
import json
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

import coordd


@dataclass(frozen=True)
class Run:
    identity: str  # It is the same in every beat.
    term: coordd.Term

    def idempotency_key(self, task: object, queue: str) -> str:
        """The task's name distinguishes the run from a task that a signal handler sends meanwhile."""
        return "beat-" + hashlib.sha256(json.dumps([self.identity, str(task), queue]).encode()).hexdigest()


_current: ContextVar[Run | None] = ContextVar("coordd_beat_run", default=None)


def current() -> Run | None:
    return _current.get()


@contextmanager
def sending(run: Run) -> Iterator[None]:
    token = _current.set(run)
    try:
        yield
    finally:
        _current.reset(token)
