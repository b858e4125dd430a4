"""An HTTP relay in front of a node that records requests and injects faults."""

import collections
import contextlib
import json
import re
import socket
import threading
import time
from dataclasses import dataclass

PASS, LOSE, HANG = "pass", "lose the response", "accept the request and do nothing"
WITHHOLD = "execute the request and keep the response back"
BUFFER = "forward a chunked response only when it is complete"
KEEPALIVES = re.compile(rb"(HTTP/1.1 200 OK\r\n(.+\r\n)*Coord-Keepalive-Ms: .+\r\n(.+\r\n)*\r\n)?(1\r\n\n\r\n)*")
recent_ports = collections.deque(maxlen=1000)


@dataclass
class Request:
    method: str
    target: str
    headers: dict
    body: bytes
    at: float
    has_head: bool = False  # The node has begun a response, which may have only keepalives so far.
    executed: bool = False

    @property
    def renews(self):
        """Whether it is a renewal of any kind, or a batch of them."""
        names = [each["op"] for each in json.loads(self.body)["requests"]] if self.target == "/v1/batch" else [self.target]
        return all(word.partition("?")[0].endswith(("renew", "renew_many", "extend", "heartbeat")) for word in names)


def response(status, code, retryable=False, headers="Coord-Node: relay\r\n", detail=""):
    body = json.dumps({"status": status, "code": code, "title": code, "detail": detail or code, "retryable": retryable})
    return (f"HTTP/1.1 {status} Error\r\nContent-Type: application/problem+json\r\nContent-Length: {len(body)}\r\n"
            f"{headers}\r\n{body}").encode()


def success(result):
    body = json.dumps(result)
    return f"HTTP/1.1 200 OK\r\nCoord-Node: relay\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def stream(*events):
    """A watch that sends these events and then stays open and silent."""
    lines = "".join(json.dumps(event) + "\n" for event in events)
    return ("HTTP/1.1 200 OK\r\nCoord-Node: relay\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n"
            f"{len(lines):x}\r\n{lines}\r\n").encode()


def first(action, word=""):
    """A rule that applies the action to the first request whose target contains the word."""
    actions = [action]
    return lambda request: actions.pop() if actions and word in request.target else PASS


def shut(*sockets):
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


def listen(address):
    """Avoids the ports of earlier relays, whose clients may still be retrying."""
    while (listener := socket.create_server(address)).getsockname()[1] in recent_ports and not address[1]:
        listener.close()
    recent_ports.append(listener.getsockname()[1])
    return listener


class Relay:
    """`rule(request)` returns one of the actions above, the bytes of a response, or the seconds by which to delay the response.

    The rule may block to delay the request."""

    def __init__(self, port, rule=lambda _: PASS, address=("127.0.0.1", 0), records_probes=True):
        self.records_probes = records_probes
        self.added_headers = b""  # They are inserted into each response of the node.
        self.dropped_headers = ()  # Their names. They are removed from requests and responses.
        self.hides_disconnects, self.closed = False, threading.Event()
        self.port, self.rule, self.requests, self.connections = port, rule, [], []
        self.listener = listen(address)
        self.url = "http://{}:{}".format(*self.listener.getsockname())
        threading.Thread(target=self.accept, daemon=True).start()

    def matching(self, word):
        return [request for request in self.requests if word in request.target]

    def without_dropped_headers(self, message: bytes) -> bytes:
        head, end, body = message.partition(b"\r\n\r\n")
        for name in self.dropped_headers:
            head = re.sub(rf"(?i)\r\n{name}:[^\r]*".encode(), b"", head)
        return head + end + body

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                self.connections.append(self.listener.accept()[0])
                threading.Thread(target=self.serve, args=(self.connections[-1],), daemon=True).start()

    def serve(self, client):
        latest = {}
        with contextlib.suppress(OSError), client, client.makefile("rb") as reader, socket.socket() as node:
            node.connect(("127.0.0.1", self.port))
            threading.Thread(target=self.respond, args=(node, client, latest), daemon=True).start()
            try:
                while head := b"".join(iter(lambda: reader.readline() or b"\r\n", b"\r\n")):
                    start, *lines = head.decode().splitlines()
                    headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
                    request = Request(*start.split()[:2], headers, reader.read(int(headers.get("content-length", 0))),
                                      time.monotonic())
                    if self.records_probes or request.target != "/livez":
                        self.requests.append(request)
                    latest.update(request=request, action=(action := self.rule(request)))
                    if isinstance(action, bytes):
                        client.sendall(action)
                    elif action != HANG:
                        node.sendall(self.without_dropped_headers(head + b"\r\n") + request.body)
            finally:
                if self.hides_disconnects:  # The request keeps waiting, as it does at a node that has died.
                    self.closed.wait()
                shut(node)

    def respond(self, node, client, latest):
        with contextlib.suppress(OSError):
            while (data := node.recv(65536)) and latest:
                waits = not latest["request"].executed and KEEPALIVES.fullmatch(data)
                if not latest["request"].has_head:
                    data = self.without_dropped_headers(data).replace(b"\r\n", b"\r\n" + self.added_headers, 1)
                latest["request"].has_head = True
                if waits and latest["action"] != BUFFER:  # The other actions apply to the real response.
                    with contextlib.suppress(OSError):  # A test may still await the response to a disconnected client.
                        client.sendall(data)
                    continue
                latest["request"].executed = True
                if latest["action"] == LOSE:
                    break
                if isinstance(latest["action"], float):
                    time.sleep(latest["action"])
                    latest["action"] = PASS
                if latest["action"] == BUFFER:
                    latest["buffered"] = data = latest.get("buffered", b"") + data
                    if data.endswith(b"\r\n0\r\n\r\n") or b"chunked" not in data.partition(b"\r\n\r\n")[0]:
                        latest.update(action=PASS, buffered=b"")
                if latest["action"] == PASS:
                    client.sendall(data)
        shut(client)

    def disconnect(self):
        shut(*self.connections)

    def __enter__(self):
        return self

    def kill(self):
        shut(self.listener, *self.connections)

    def __exit__(self, *_):
        self.closed.set()
        self.kill()
        self.listener.close()


class Tunnel(Relay):
    """Forwards bytes without reading them, so that a test can break TLS connections."""

    opens_at = 0.0  # New connections get no response before this time.

    def open_connections(self):
        return [each for each in self.connections if each.fileno() >= 0]

    def serve(self, client):
        def copy(source, target):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(data)
            shut(target)

        time.sleep(max(self.opens_at - time.monotonic(), 0))
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.port)) as node:
            threading.Thread(target=copy, args=(node, client), daemon=True).start()
            copy(client, node)
