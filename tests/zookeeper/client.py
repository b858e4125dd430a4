"""A ZooKeeper client on one blocking socket. It never pings, retries or reconnects by itself.

    with node.session() as client:
        assert client.call(create("/a")) == "/a"
        assert client.reply(create("/a")).error == Error.NODE_EXISTS
        client.pipeline([get_data("/a", watch=True), delete("/a")])
        assert client.next_event()[:2] == (Change.DELETED, "/a")
"""

import collections
import socket
import ssl
from collections.abc import Sequence
from typing import Any, NamedTuple

from tests.zookeeper.wire import Change, Error, Long, Op, Reader, Request, encode

FIXED_XIDS = {Op.PING: -2, Op.AUTH: -4, Op.SET_WATCHES: -8, Op.SET_WATCHES2: -8}
PATIENCE_S = 120


class Reply(NamedTuple):
    error: Error
    value: Any
    zxid: int
    xid: int


class Event(NamedTuple):
    change: Change
    path: str
    zxid: int


def connect_frame(timeout_ms: int, session_id: int = 0, password: bytes = bytes(16), zxid: int = 0) -> bytes:
    return encode(encode((0, Long(zxid), timeout_ms, Long(session_id), password, False)))


class Client:
    """`timeout_ms` is 0 if the server has reported the session as expired. A closed connection raises ConnectionError."""

    def __init__(self, port: int, timeout_ms: int = 40_000, session_id: int = 0, password: bytes = bytes(16), zxid: int = 0,
                 tls: ssl.SSLContext | None = None) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.input = self.socket.makefile("rb")
        self.xid, self.zxid = 0, zxid
        self.pending: collections.deque[tuple[int, int]] = collections.deque()
        self.events: list[Event] = []
        try:
            self.socket.sendall(connect_frame(timeout_ms, session_id, password, zxid))
            response = self.read_frame()
        except OSError:
            self.disconnect()
            raise
        _, self.timeout_ms, self.session_id = response.unpack("iiq")
        self.password = response.buffer()

    def read(self, size: int) -> bytes:
        data = self.input.read(size)
        if len(data) < size:
            raise ConnectionResetError("the server closed the connection")
        return data

    def read_frame(self) -> Reader:
        return Reader(self.read(Reader(self.read(4)).number()))

    def frame(self, request: Request) -> bytes:
        """Returns the bytes of a request, which the caller must send."""
        if request.op == Op.PING:
            self.pending.append((FIXED_XIDS[Op.PING], Op.PING))
        if request.op in FIXED_XIDS:
            return encode(encode((FIXED_XIDS[request.op], request)))
        self.xid += 1
        self.pending.append((self.xid, request.op))
        return encode(encode((self.xid, request)))

    def send(self, *requests: Request) -> None:
        self.socket.sendall(b"".join(map(self.frame, requests)))

    def receive(self) -> Reply | Event:
        """Returns the next frame. Checks that replies keep the order of their requests and have no surplus bytes."""
        frame = self.read_frame()
        xid, zxid, error = frame.unpack("iqi")
        if xid == -1:
            change, state = frame.unpack("ii")
            assert (error, state) == (0, 3)
            return Event(Change(change), frame.string(), zxid)
        value = None
        if xid == FIXED_XIDS[Op.PING] or xid not in FIXED_XIDS.values():
            expected, op = self.pending.popleft()
            assert xid == expected
            value = None if error else frame.result(op)
            assert error or frame.at == len(frame.data), (op, frame.data)
            self.zxid = max(self.zxid, zxid)
        return Reply(Error(error), value, zxid, xid)

    def next_reply(self) -> Reply:
        """Appends the events that precede the reply to `events`."""
        while isinstance(received := self.receive(), Event):
            self.events.append(received)
        return received

    def next_event(self) -> Event:
        received = self.events.pop(0) if self.events else self.receive()
        assert isinstance(received, Event), received
        return received

    def pipeline(self, requests: Sequence[Request], window: int = 500) -> list[Reply]:
        replies = []
        for start in range(0, len(requests), window):
            batch = requests[start:start + window]
            self.send(*batch)
            replies += [self.next_reply() for _ in batch]
        return replies

    def reply(self, request: Request) -> Reply:
        return self.pipeline([request])[0]

    def call(self, request: Request) -> Any:
        """Returns the result of a request that must succeed."""
        reply = self.reply(request)
        assert reply.error == Error.OK, f"{request!r:.300}: {reply.error!r}"
        return reply.value

    def wait_closed(self) -> list[Reply | Event]:
        """Returns what arrives until the server closes the connection."""
        received = []
        try:
            while True:
                received.append(self.receive())
        except ConnectionError:
            return received

    def disconnect(self) -> None:
        """Leaves the session open. Call CLOSE to end it."""
        self.input.close()
        self.socket.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.disconnect()
