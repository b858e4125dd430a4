"""Reads the response to a waiting request that has asked for keepalives."""

import http.client
import io
from typing import Any

from tests.support.node import Client, read_response

ASK = {"Coord-Keepalive": "true", "Coord-Echo": "attempt-1"}


class Received:
    """Lets http.client parse a message from memory."""

    def __init__(self, data: bytes) -> None:
        self.data = data

    def makefile(self, _mode: str) -> io.BytesIO:
        return io.BytesIO(self.data)


def begin(client: Client) -> http.client.HTTPResponse:
    """Returns the outer response after its first keepalive."""
    outer: http.client.HTTPResponse = client.connection.getresponse()
    assert (outer.status, outer.headers["Content-Type"], outer.headers["Coord-Echo"]) == (200, "message/http", "attempt-1")
    assert int(outer.headers["Coord-Keepalive-Ms"]) >= 3000 and outer.read(1) == b"\n"
    return outer


def finish(outer: http.client.HTTPResponse) -> Any:
    """Returns the status, the headers and the body of the real response."""
    message = outer.read().lstrip(b"\n")
    inner = http.client.HTTPResponse(Received(message))  # type: ignore[arg-type]
    inner.begin()
    assert inner.headers["Coord-Node"] and inner.headers["Coord-Echo"] == "attempt-1"
    assert int(inner.headers.get("Content-Length", 0)) == len(message.partition(b"\r\n\r\n")[2])
    return read_response(inner)
