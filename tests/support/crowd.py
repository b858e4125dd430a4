"""Makes a node crowded."""

import contextlib
import socket
from collections.abc import Iterator

from tests.support.node import Node, until

CONNECTIONS = 600


def reconnect_ms(node: Node) -> int:
    return int(node.request("GET", "/v1/kv?consistency=stale")[1].get("Coord-Reconnect-Ms", 0))


@contextlib.contextmanager
def crowded(node: Node) -> Iterator[None]:
    """The connections carry watches, so they never time out."""
    with contextlib.ExitStack() as stack:
        for _ in range(CONNECTIONS):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", node.port)))
            connection.sendall(b"GET /v1/watch?prefix=/kv/crowd HTTP/1.1\r\nHost: localhost\r\n\r\n")
        until(lambda: reconnect_ms(node) >= CONNECTIONS, "the node is crowded", pause_s=0.02)
        yield
