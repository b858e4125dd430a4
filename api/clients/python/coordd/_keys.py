"""Reading, writing and deleting keys. This module does no I/O."""

from contextlib import nullcontext
from dataclasses import dataclass

from ._flows import call, ending
from ._grants import Fence, Tenure
from ._pin import Pin
from ._retry import Flow, Nodes
from ._wire import Json, from_bytes_field, text_of
from .errors import Refused


@dataclass(frozen=True, slots=True)
class Entry:
    key: str
    value: bytes
    revision: int
    create_revision: int
    version: int
    lease: str | None

    @property
    def text(self) -> str:
        return self.value.decode()


def _entry(data: Json) -> Entry:
    return Entry(text_of(data["key"]), from_bytes_field(data["value"]), data["revision"], data["create_revision"],
                 data["version"], data["lease"])


def get(nodes: Nodes, key: str | bytes) -> Flow[Entry | None]:
    try:
        return _entry((yield from call(nodes, "kv.get", {"key": key})))
    except Refused as error:
        if error.code != "key_not_found":
            raise
        return None


def entries(nodes: Nodes, prefix: str | bytes, reverse: bool) -> Flow[list[Entry]]:
    arguments: Json = {"prefix": prefix or None, "reverse": reverse or None, "limit": 1000}
    found: list[Entry] = []
    pin = Pin()
    while True:
        page = yield from call(nodes, "kv.list", arguments, pin=pin)
        found += map(_entry, page["keys"])
        if not page["more"]:
            return found
        arguments |= {"cursor": text_of(page["cursor"]), "at": arguments.get("at", page["revision"])}


def put(nodes: Nodes, arguments: Json, idempotency_key: str | None, fence: Fence, session: Tenure | None) -> Flow[int]:
    if session:
        if arguments["lease"]:
            raise ValueError("pass either lease or session, but not both")
        session.check()
        arguments = arguments | {"lease": session.lease}
    with ending(session) if session else nullcontext():
        result = yield from call(nodes, "kv.put", arguments, None, idempotency_key, fence, pin=session.pin if session else None)
    return int(result["revision"])


def delete(nodes: Nodes, key: str | bytes, if_match: int | None, idempotency_key: str | None, fence: Fence) -> Flow[bool]:
    try:
        result = yield from call(nodes, "kv.delete", {"key": key, "if_match": if_match}, None, idempotency_key, fence)
        return bool(result["deleted"])
    except Refused as error:
        if error.code != "key_not_found":
            raise
        return False
