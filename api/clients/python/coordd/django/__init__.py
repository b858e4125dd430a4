"""A backend for Django's Tasks, and middleware for workers that use Django's ORM. This package needs Django."""

from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Any

from django import db

from .._grants import BaseTask
from .._producer import Middleware

__all__ = ["Connections"]


def _close_old() -> None:
    for connection in db.connections.all():
        if not connection.in_atomic_block:  # A test case runs its tasks inside its own transaction.
            connection.close_if_unusable_or_obsolete()


class Connections(Middleware):
    """Closes broken and expired database connections around each task, as Django does around each request."""

    @contextmanager
    def handle(self, task: BaseTask[Any]) -> Iterator[None]:
        _close_old()
        try:
            yield
        finally:
            _close_old()


def __getattr__(name: str) -> Any:
    """TaskBackend is imported on demand, because Connections also works before Django 6."""
    if name != "TaskBackend":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return import_module("._backend", __name__).TaskBackend
