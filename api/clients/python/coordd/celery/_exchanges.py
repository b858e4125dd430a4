"""Exchanges, which are stored in keys.

A binding leads either to a task queue or to the exchange's subscribers. A subscriber, such as a worker that waits for commands,
watches the keys to which messages are written. It therefore leaves no queue behind when it dies."""

import json
import logging
import re
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote

from . import _messages as messages
from ._cluster import Cluster
from ._deadlines import WHOLE_OUTAGE, within
from ._large import MissingParts

SUBSCRIBERS = ""  # It replaces the name of a queue in a binding.
MESSAGE_TTL = 60


def matches(kind: str, binding_key: str, routing_key: str) -> bool:
    if kind != "topic":
        return kind == "fanout" or binding_key == routing_key
    wildcards = {"*": r"\.[^.]+", "#": r"(\..*)?"}
    pattern = "".join(wildcards.get(word) or re.escape(f".{word}") for word in binding_key.split("."))
    return bool(re.fullmatch(pattern, f".{routing_key}"))


class Exchange:
    def __init__(self, client: Cluster, name: str) -> None:
        self.client = client
        self.bindings, self.messages = (client.key(part, quote(name, safe=""), "") for part in ("bindings", "messages"))

    def _key(self, queue: str, binding_key: str) -> str:
        return f"{self.bindings}{quote(queue, safe='')}/{binding_key}"

    def bind(self, queue: str, kind: str, binding_key: str) -> int:
        return self.client.put(self._key(queue, binding_key), json.dumps([queue, kind, binding_key]))

    def unbind(self, queue: str, binding_key: str) -> None:
        self.client.delete(self._key(queue, binding_key))

    def route(self, routing_key: str) -> set[str]:
        bindings = (json.loads(entry.value) for entry in self.client.entries(self.bindings))
        return {queue for queue, kind, binding_key in bindings if matches(kind, binding_key, routing_key)}

    def broadcast(self, routing_key: str, payload: Any, idempotency_key: str | None) -> None:
        self.client.put(self.messages + routing_key, json.dumps(payload), ttl=MESSAGE_TTL, idempotency_key=idempotency_key)

    def subscribe(self, kind: str, binding_key: str) -> "Subscription":
        return Subscription(self, kind, binding_key, self.bind(SUBSCRIBERS, "fanout", ""))


class Bindings:
    """The bindings to task queues that one connection has declared. kombu declares each only once, but a new cluster has none."""

    def __init__(self, client: Cluster) -> None:
        self._client, self._declared_in = client, client.router.choice.cluster
        self._kinds: dict[tuple[str, str, str], str] = {}

    def add(self, exchange: str, queue: str, kind: str, binding_key: str) -> None:
        Exchange(self._client, exchange).bind(queue, kind, binding_key)
        self._kinds[exchange, queue, binding_key] = kind

    def remove(self, exchange: str, queue: str, binding_key: str) -> None:
        self._kinds.pop((exchange, queue, binding_key), None)
        Exchange(self._client, exchange).unbind(queue, binding_key)

    def restore(self) -> None:
        """Declares them again if the client has adopted a different cluster."""
        if (cluster := self._client.router.choice.cluster) == self._declared_in:
            return
        for (exchange, queue, binding_key), kind in self._kinds.copy().items():
            self.add(exchange, queue, kind, binding_key)
        self._declared_in = cluster

    def route(self, exchange: Exchange, routing_key: str) -> set[str]:
        """The first read may be the request that reveals a different cluster."""
        declared_in, queues = self._declared_in, exchange.route(routing_key)
        self.restore()
        return queues if declared_in == self._declared_in else exchange.route(routing_key)


@dataclass
class Subscription:
    """It delivers the messages after `revision`, so a reply is not lost if it arrives before `start`."""

    exchange: Exchange
    kind: str
    binding_key: str
    revision: int
    stop: threading.Event = field(default_factory=threading.Event)

    def start(self, on_message: Callable[[Any], object], on_error: Callable[[Exception], object]) -> None:
        self.stop.set()
        self.stop = threading.Event()
        threading.Thread(target=self._watch, args=(self.stop, on_message, on_error), name="coordd-celery", daemon=True).start()

    def _deliver(self, value: bytes, on_message: Callable[[Any], object]) -> None:
        try:
            with within(WHOLE_OUTAGE):
                on_message(messages.decode(self.exchange.client, json.loads(value), "broadcast"))
        except MissingParts:
            logging.getLogger("coordd").warning("a large message in %s expired before it was read", self.exchange.messages)

    def _watch(self, stop: threading.Event, on_message: Callable[[Any], object], on_error: Callable[[Exception], object]) -> None:
        client, root = self.exchange.client.background, f"/kv/{self.exchange.messages}"
        literal = "" if self.kind == "fanout" else re.split(r"\.?[*#]", self.binding_key)[0]
        try:
            for batch in client.watch(prefix=root + literal, types=["put"], since=self.revision, stop=stop):
                if stop.is_set():
                    return
                if batch.reset:
                    logging.getLogger("coordd").warning("the watch of %s started over, and may have missed messages", root)
                self.revision = batch.revision
                for event in batch.events:
                    if event.value and matches(self.kind, self.binding_key, event.path.removeprefix(root)):
                        self._deliver(event.value, on_message)
        except Exception as error:
            on_error(error)
