"""Logs the warnings in responses. Their texts can contain arguments, so the number of different ones is limited, too."""

import json
from collections.abc import Iterable
from typing import Any

from ._signals import suppress
from ._threads import log
from ._time import now
from ._wire import Response

PERIOD = 3600.0
TEXTS_MAX, TEXT_MAX = 100, 2000
_logged_at: dict[str, float] = {}


def report(operation: str, response: Response) -> None:
    """Takes a complete response, or a stream that has just begun. Few bodies have the word, so few are decoded again."""
    if not response.from_node:
        return
    body: Any = None
    if response.complete and b'"warning"' in response.body:
        with suppress(ValueError, RecursionError):
            body = json.loads(response.body)
    log_once(operation, _field(body, "warning") or response.warning)


def report_items(operations: Iterable[str], parts: list[Any]) -> None:
    for operation, part in zip(operations, parts):
        log_once(operation, _field(_field(part, "body"), "warning"))


def _field(value: Any, name: str) -> Any:
    return value.get(name) if isinstance(value, dict) else None


def log_once(operation: str, text: object) -> None:
    if not (text and isinstance(text, str)):
        return
    time, text = now(), text[:TEXT_MAX]
    if text in _logged_at and time - _logged_at.get(text, time) < PERIOD:
        return
    for known, at in _logged_at.copy().items():
        if time - at >= PERIOD:
            _logged_at.pop(known, None)
    if len(_logged_at) < TEXTS_MAX and _logged_at.setdefault(text, time) is time:  # Another thread may have been faster.
        log.warning("%s: %s", operation, "".join(each if each.isprintable() else " " for each in text))
