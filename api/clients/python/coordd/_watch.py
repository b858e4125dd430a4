"""Groups the events of a watch into revisions, and remembers where to resume. This module does no I/O."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol

from ._pin import Pin
from ._retry import Setback
from ._wire import Json, Request, from_bytes_field, text_of

SILENCE_LIMIT = 15.0  # A node sends a bookmark every 5 s.


@dataclass(frozen=True, slots=True)
class Event:
    type: str
    path: str
    revision: int
    data: Any

    @property
    def value(self) -> bytes | None:
        """The value of a key, or None if the event has no value."""
        value = self.data.get("value") if self.path.startswith("/kv/") and self.data else None
        return None if value is None else from_bytes_field(value)


@dataclass(frozen=True, slots=True)
class Batch:
    """All events of one revision. If `reset` is true, discard what earlier batches have told you before you apply them."""

    revision: int
    events: list[Event]
    reset: bool


STARTED = Batch(0, [], False)


class Reader(Protocol):
    """What Streams.watch needs to follow a stream. `pause_after` may raise an error to give up."""

    stream_ended: bool
    silence_limit: float  # 0 selects SILENCE_LIMIT.

    @property
    def fixed(self) -> bool: ...
    def request(self) -> Request: ...
    def feed(self, line: bytes | bytearray) -> Batch | None: ...
    def history_gone(self) -> None: ...
    def pause_after(self, setback: Setback) -> float: ...


class Position:
    def __init__(self, prefix: str | None, path: str | None, types: Sequence[str] | None, initial: bool,
                 since: int | None, since_time: str | int | datetime | None) -> None:
        self._selection: Json = {"prefix": prefix, "path": path, "types": types}
        self._initial, self._revision = initial, since
        self._time = since_time.isoformat() if isinstance(since_time, datetime) else since_time
        self._reset = initial and since is None and since_time is None
        self._events: list[Event] = []
        self.stream_ended, self.silence_limit, self._pin = False, 0.0, Pin()

    @property
    def fixed(self) -> bool:
        """Whether the watch reports a write even if the stream begins after that write."""
        return self._initial or self._revision is not None or self._time is not None

    def request(self) -> Request:
        """Starts a new stream. The events of an incomplete revision are dropped, because the stream repeats them."""
        self._events, self.stream_ended = [], False
        initial = self._initial and self._revision is None and self._time is None
        return Request("watch", self._selection | {"since": self._revision, "since_time": self._time, "initial": initial or None},
                       pin=self._pin)

    def pause_after(self, setback: Setback) -> float:
        return setback.pause

    def history_gone(self) -> None:
        self._revision, self._time, self._reset, self.stream_ended, self._pin = None, None, True, True, Pin()

    def feed(self, line: bytes | bytearray) -> Batch | None:
        event = json.loads(line)
        if "path" in event:
            self._events.append(Event(event["type"], text_of(event["path"]), event["revision"], event.get("data")))
            if event["more"]:
                return None
        elif event["type"] != "bookmark":
            if event["type"] == "reset":
                self.history_gone()
            self.stream_ended |= event["type"] == "end"
            return None
        self._revision, self._time = max(event["revision"], self._revision or 0), None
        batch = Batch(event["revision"], self._events, self._reset) if self._events or self._reset else None
        self._events, self._reset = [], False
        return batch
