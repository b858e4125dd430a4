"""Gives the messages of a beat's run idempotency keys, so that another beat can safely send the same run again."""

import hashlib
import json
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field

import coordd


@dataclass(frozen=True)
class Run:
    identity: str  # It is the same in every beat.
    term: coordd.Term
    _counts: Counter[str] = field(default_factory=Counter)

    def idempotency_key(self, task: object, queue: str) -> str:
        """Returns the key of the next message. A signal handler or a task's own `apply_async` can send further ones."""
        kind = json.dumps([self.identity, str(task), queue])
        self._counts[kind] += 1
        return f"beat-{hashlib.sha256(kind.encode()).hexdigest()}-{self._counts[kind]}"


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
