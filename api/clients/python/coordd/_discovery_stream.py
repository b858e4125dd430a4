"""Updates all discovered lists of a client over one connection."""

import asyncio
import json
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field

from ._retry import Nodes, Setback
from ._signals import suppress
from ._streams import Streams
from ._time import now
from ._wire import Json, Request
from .errors import Unavailable

PAUSE = 0.02  # Lists that are created together cause few streams.
ESCAPES = str.maketrans({"%": "%25", ",": "%2C", ";": "%3B"})


def selection_of(fields: Json) -> str:
    group, tag, version = (str(fields.get(name) or "").translate(ESCAPES) for name in ("group", "tag", "version"))
    return f"{group};tag={tag};version={version}"


@dataclass(eq=False)
class Subscription:
    selection: str
    revision: int
    apply: Callable[[list[Json], int], None]
    served: bool = False
    waiting_since: float | None = None  # When it began to wait for the first bookmark of a new stream.
    released: asyncio.Event = field(default_factory=asyncio.Event)


class MemberReader:
    """Applies the events at each bookmark. It gives up when each node has failed."""

    fixed = True

    def __init__(self, nodes: Nodes, subscriptions: list[Subscription]) -> None:
        self._nodes, self._subscriptions = nodes, subscriptions
        self._events: defaultdict[str, list[Json]] = defaultdict(list)
        self._failures, self.stream_ended = 0, False

    def request(self) -> Request:
        self._events.clear()
        self._failures, self.stream_ended = self._failures + 1, False
        groups = ",".join(f"{each.selection};since={each.revision}" for each in self._subscriptions)
        return Request("group.discover", {"groups": groups, "since": max(each.revision for each in self._subscriptions)})

    def feed(self, line: bytes | bytearray) -> None:
        event = json.loads(line)
        self.stream_ended = event["type"] == "end"
        if event["type"] == "bookmark":
            for each in self._subscriptions:
                if each.selection in self._events:
                    each.apply(self._events[each.selection], event["revision"])
                each.revision, each.served, each.waiting_since = event["revision"], True, None
            self._events.clear()
            self._failures = 0
        elif event.get("data"):
            self._events[selection_of(event["data"])].append(event)

    def history_gone(self) -> None:
        for each in self._subscriptions:
            each.revision = 0

    def pause_after(self, setback: Setback) -> float:
        if setback.stay or self._failures >= self._nodes.count:
            raise Unavailable(setback.cause)
        return PAUSE


class DiscoveryStream:
    def __init__(self, nodes: Nodes, streams: Streams) -> None:
        self._nodes, self._streams = nodes, streams
        self._subscriptions: list[Subscription] = []
        self._task: asyncio.Task[None] | None = None

    async def serve(self, subscription: Subscription) -> bool:
        """Updates a list until no node provides the stream. Returns whether any node did."""
        self._restart([*self._subscriptions, subscription])
        try:
            await subscription.released.wait()
        except asyncio.CancelledError:
            self._restart([each for each in self._subscriptions if each is not subscription])
            raise
        return subscription.served

    def _restart(self, subscriptions: list[Subscription]) -> None:
        if self._task:
            self._task.cancel()
        self._subscriptions = subscriptions
        for each in subscriptions:
            each.waiting_since = each.waiting_since or now()
        self._task = asyncio.create_task(self._follow(subscriptions)) if subscriptions else None

    async def _follow(self, subscriptions: list[Subscription]) -> None:
        await asyncio.sleep(PAUSE)
        with suppress(Exception):  # Each list then reads its group, and reports the error if that fails too.
            async for _ in self._streams.watch(self._nodes, MemberReader(self._nodes, subscriptions)):
                pass
        self.release_all()

    def release_all(self) -> None:
        for each in self._subscriptions:
            each.released.set()
        self._restart([])
