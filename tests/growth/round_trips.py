"""A relay on loopback that counts the round trips of a command."""

import select
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress


class Relay(socketserver.ThreadingTCPServer):
    """A round trip begins whenever a client sends data on a new connection, or after it has received some."""

    def __init__(self, target: int) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.target = target
        self.counts: list[int] = []  # one for each connection that has ended


class Forwarder(socketserver.BaseRequestHandler):
    """Serves one connection."""

    server: Relay

    def handle(self) -> None:
        count, has_received = 0, True
        with socket.create_connection(("127.0.0.1", self.server.target)) as node, suppress(ConnectionError):
            poll = select.poll()
            for each in (self.request, node):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                poll.register(each, select.POLLIN)
            while True:
                from_node = poll.poll()[0][0] == node.fileno()
                if not (data := (node if from_node else self.request).recv(1 << 20)):
                    break
                count += has_received and not from_node
                has_received = from_node
                (self.request if from_node else node).sendall(data)
        self.server.counts.append(count)


@contextmanager
def relay_to(port: int) -> Iterator[Relay]:
    """The counts are complete after the block."""
    with Relay(port) as relay:
        threading.Thread(target=relay.serve_forever, args=(0.002,)).start()
        try:
            yield relay
        finally:
            relay.shutdown()
