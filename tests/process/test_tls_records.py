"""A small message takes one TLS record and one read on every port, and no way of dividing the records leaves a request unread."""

import base64
import itertools
import re
import struct
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.etcd import http2
from tests.support.authority import Authority
from tests.support.node import until
from tests.support.tls_records import TLS_1_2, TLS_1_3, RecordClient
from tests.zookeeper import wire
from tests.zookeeper.anonymous_requests import ThreePorts
from tests.zookeeper.client import connect_frame

END = b"THE-END"
ROUNDS = 200
KEY_UPDATES_MAX = 32


class SecuredNode(ThreePorts):
    """`request` uses a second, plain address."""

    def __init__(self, directory: Path) -> None:
        certificate, key = Authority(directory, "ours").certificate("node", names="IP:127.0.0.1")
        super().__init__(directory, "--listen", "127.0.0.1:0,http://127.0.0.1:0", "--api-threads=1",
                         f"--tls-cert={certificate}", f"--tls-key={key}")

    def reads(self) -> int:
        """Returns the number of read calls of the API thread."""
        return sum(int(re.findall(r"syscr: (\d+)", (task / "io").read_text())[0])
                   for task in Path(f"/proc/{self.pid}/task").iterdir() if (task / "comm").read_text() == "api\n")


def http_request(line: str, body: bytes = b"") -> bytes:
    return f"{line} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


class Http(RecordClient):
    """The response to `get` contains `marker` once. The subclasses do the same in the other protocols."""

    marker, acknowledgment = END, b"HTTP/1.1 20"

    def __init__(self, node: SecuredNode, version: int) -> None:
        super().__init__(int(re.findall(r" listen=https://127.0.0.1:(\d+)", node.log_text())[0]), version=version)

    def put(self, value: bytes) -> bytes:
        return http_request("PUT /v1/kv/k", value)

    def get(self) -> bytes:
        return http_request("GET /v1/kv/k")

    def responses(self, count: int = 1) -> list[bytes]:
        """Returns the records up to the marker of that many responses."""
        records = self.receive(lambda data: data.count(self.marker) >= count)
        assert b"".join(records).count(self.marker) == count, "the connection has ended"
        return records

    def stored(self, value: bytes) -> list[bytes]:
        """Stores the value and the marker, and returns the records of a response with both."""
        self.send(self.encrypt(self.put(value + END)))
        self.receive(lambda data: self.acknowledgment in data)
        self.send(self.encrypt(self.get()))
        return self.responses()

    def returns(self, value: bytes, response: bytes) -> bool:
        return value in response


class Gateway(Http):
    marker = b'"count":"1"'

    def __init__(self, node: SecuredNode, version: int) -> None:
        RecordClient.__init__(self, node.etcd_port, b"http/1.1", version)

    def put(self, value: bytes) -> bytes:
        return http_request("POST /v3/kv/put", b'{"key":"aw==","value":"%s"}' % base64.b64encode(value))

    def get(self) -> bytes:
        return http_request("POST /v3/kv/range", b'{"key":"aw=="}')

    def returns(self, value: bytes, response: bytes) -> bool:
        return base64.b64encode(value) in response


class Grpc(Http):
    def __init__(self, node: SecuredNode, version: int) -> None:
        RecordClient.__init__(self, node.etcd_port, b"h2", version)
        self.streams = itertools.count(1, 2)
        self.send(self.encrypt(http2.PREFACE + http2.window_setting(http2.WINDOW_MAX) +
                               http2.frame(http2.WINDOW_UPDATE, 0, 0, http2.number(1 << 30))))
        self.receive(lambda data: http2.frame(http2.SETTINGS, http2.ACK, 0) in data)
        self.send(self.encrypt(http2.frame(http2.SETTINGS, http2.ACK, 0)))

    def call(self, method: str, **fields: bytes) -> bytes:
        stream = next(self.streams)
        self.acknowledgment = struct.pack(">BBI", http2.HEADERS, http2.END_HEADERS | http2.END_STREAM, stream)
        return http2.header_frames(stream, method) + http2.data_frames(stream, http2.message(method, **fields), end=True)

    def put(self, value: bytes) -> bytes:
        return self.call("Put", key=b"k", value=value)

    def get(self) -> bytes:
        return self.call("Range", key=b"k")

    def returns(self, value: bytes, response: bytes) -> bool:
        body = b""
        while response:
            end = 9 + int.from_bytes(response[:3], "big")
            body, response = body + response[9:end] * (response[3] == http2.DATA), response[end:]
        return value in body


class ZooKeeper(Http):
    acknowledgment = struct.pack(">i", 1)  # the request's xid

    def __init__(self, node: SecuredNode, version: int) -> None:
        RecordClient.__init__(self, node.zookeeper_port, version=version)
        for message in connect_frame(40_000), self.frame(wire.create("/k")):
            self.send(self.encrypt(message))
            assert self.receive(bool)

    def frame(self, request: wire.Request) -> bytes:
        return wire.encode(wire.encode((1, request)))

    def put(self, value: bytes) -> bytes:
        return self.frame(wire.set_data("/k", value))

    def get(self) -> bytes:
        return self.frame(wire.get_data("/k"))


Connect = Callable[..., Http]
every_protocol = pytest.mark.parametrize("protocol", [Http, Gateway, Grpc, ZooKeeper])
both_versions = pytest.mark.parametrize("version", [TLS_1_2, TLS_1_3], ids=["tls12", "tls13"])


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecuredNode]:
    with SecuredNode(tmp_path_factory.mktemp("records")) as started:
        yield started


@pytest.fixture
def connect(node: SecuredNode) -> Iterator[Connect]:
    with ExitStack() as stack:
        def connected(protocol: type[Http], version: int = TLS_1_3) -> Http:
            client = stack.enter_context(closing(protocol(node, version)))
            client.stored(b"")
            return client

        yield connected


def send_and_await_read(client: Http, records: bytes) -> None:
    """Returns when the kernel has nothing left for the node to read."""
    ends = ":{:04X} 0100007F:{:04X} 01 ".format
    near, far = client.socket.getsockname()[1], client.socket.getpeername()[1]
    client.send(records)
    until(lambda: ends(near, far) + "00000000:" in Path("/proc/net/tcp").read_text(), "the bytes have arrived")
    until(lambda: re.search(ends(far, near) + r"\w+:0{8}", Path("/proc/net/tcp").read_text()), "the node has read them")


@every_protocol
@both_versions
def test_a_small_message_takes_one_record_and_one_read(node: SecuredNode, connect: Connect, protocol: type[Http],
                                                       version: int) -> None:
    client = connect(protocol, version)
    assert len(client.stored(b"x" * 4000)) == 1
    before = node.reads()
    for _ in range(ROUNDS):
        client.send(client.encrypt(client.get()))
        assert len(client.responses()) == 1
    assert (node.reads() - before) / ROUNDS < 2.5  # A second read takes the wake-up from the node's main thread.


def test_a_full_record_takes_one_read(node: SecuredNode, connect: Connect) -> None:
    """An expiry barrier relies on that, although the record exceeds the initial buffer of a request."""
    client, before = connect(Http), node.reads()
    for _ in range(ROUNDS):
        client.send(client.encrypt(http_request("GET /livez", b"x" * 16_000)))
        assert len(client.receive(bool)) == 1
    assert (node.reads() - before) / ROUNDS < 1.5


@pytest.mark.parametrize(("protocol", "watch", "started", "end"), [
    (Http, http_request("GET /v1/watch?prefix=/kv/k"), b"\n\n\r\n", b"\n\r\n"),
    (Gateway, http_request("POST /v3/watch", b'{"create_request":{"key":"aw=="}}'), b"}\n\r\n", b"\n\r\n"),
], ids=["Http", "Gateway"])
def test_an_event_takes_one_record(node: SecuredNode, connect: Connect, protocol: type[Http], watch: bytes, started: bytes,
                                   end: bytes) -> None:
    client = connect(protocol)
    client.send(client.encrypt(watch))
    client.receive(lambda data: data.endswith(started))
    for size in 1, 4000:
        node.request("PUT", "/v1/kv/k", b"x" * size)
        for record in client.receive(lambda data: b"put" in data or b'"events"' in data):
            length, _, chunk = record.partition(b"\r\n")
            assert len(chunk) == int(length, 16) + 2 and chunk.endswith(end)


@every_protocol
@pytest.mark.parametrize("requests_update", [False, True])
def test_key_updates_arrive_together_with_requests(connect: Connect, protocol: type[Http], requests_update: bool) -> None:
    client = connect(protocol)
    for order in "ur", "ru", "uur", "rur", "ruu", "ururu", "u" * (KEY_UPDATES_MAX - 1) + "r":
        client.send(b"".join(client.key_update(requests_update) if each == "u" else client.encrypt(client.get())
                             for each in order))
        client.responses(order.count("r"))


@every_protocol
def test_a_flood_of_key_updates_ends_only_its_connection(connect: Connect, protocol: type[Http]) -> None:
    client, other = connect(protocol), connect(protocol)
    client.send(b"".join(client.key_update() for _ in range(3 * KEY_UPDATES_MAX)) + client.encrypt(client.get()))
    assert client.marker not in b"".join(client.receive(lambda data: client.marker in data))
    other.send(other.encrypt(other.get()))
    other.responses()


@every_protocol
@both_versions
def test_pipelined_requests(connect: Connect, protocol: type[Http], version: int) -> None:
    client = connect(protocol, version)
    client.send(b"".join(client.encrypt(client.get()) for _ in range(ROUNDS)))
    client.responses(ROUNDS)
    client.send(client.encrypt(b"".join(client.get() for _ in range(ROUNDS))))
    client.responses(ROUNDS)
    client.send(b"".join(client.encrypt(bytes([byte])) for byte in client.get()))
    client.responses()


@every_protocol
def test_records_are_split_across_reads(connect: Connect, protocol: type[Http]) -> None:
    client, other = connect(protocol), connect(protocol)
    for at in 1, 5, 6, 27, 28, 32, -1:  # The key update has 27 bytes, of which 5 are the header.
        first, second = client.encrypt(client.get()), client.key_update() + client.encrypt(client.get())
        client.send(first + second[:at])
        client.responses()
        other.send(other.encrypt(other.get()))  # The connections of a thread share a buffer.
        other.responses()
        client.send(second[at:])
        client.responses()


@every_protocol
def test_the_last_byte_completes_a_record_of_16_kib(connect: Connect, protocol: type[Http]) -> None:
    client = connect(protocol)
    requests = [client.get() for _ in range(16384 // len(client.get()) - 1)]
    records = client.encrypt(b"".join(requests))
    send_and_await_read(client, records[:-1])
    client.send(records[-1:] + client.encrypt(client.get()))
    client.responses(len(requests) + 1)


@every_protocol
@both_versions
def test_large_messages(connect: Connect, protocol: type[Http], version: int) -> None:
    client = connect(protocol, version)
    for size in 8000, 16_000, 16_500, 65_400, 900_000:
        value = b"0123456789" * (size // 10)
        assert client.returns(value + END, b"".join(client.stored(value)))


@pytest.mark.parametrize("ending", ["close_notify", "invalid"])
@both_versions
def test_the_end_arrives_together_with_a_request(node: SecuredNode, connect: Connect, ending: str, version: int) -> None:
    client, other, path = connect(Http, version), connect(Http), f"/v1/locks/{ending}-{version}"
    assert node.request("POST", f"{path}/acquire?ttl=1h")[0] == 201
    waiting = client.encrypt(http_request(f"POST {path}/acquire?ttl=1h&wait=10m"))
    invalid = struct.pack(">BHH", 23, TLS_1_2, 40) + bytes(40)
    client.send(waiting + (client.close_notify() if ending == "close_notify" else invalid) + invalid)
    while client.fill():
        pass
    until(lambda: node.request("GET", path)[2]["waiter_count"] == 0, "the client has left the queue")
    other.send(other.encrypt(other.get()))
    other.responses()


@both_versions
def test_a_request_before_close_notify_gets_its_response(connect: Connect, version: int) -> None:
    client = connect(Http, version)
    client.send(client.encrypt(http_request("GET /version")) + client.close_notify())
    assert b"".join(client.receive(lambda _: False)).startswith(b"HTTP/1.1 200")


@both_versions
def test_a_later_close_notify_does_not_reset_the_connection(node: SecuredNode, connect: Connect, version: int) -> None:
    """Closing a socket with unread input discards the unsent rest of the last response."""
    client, value, count = connect(Http, version), b"x" * 900_000, 16  # The responses exceed the socket's buffers.
    node.request("PUT", "/v1/kv/k", value)
    send_and_await_read(client, client.encrypt(client.get() * (count - 1) + b"GET /v1/kv/k HTTP/1.0\r\n\r\n"))
    client.send(client.close_notify())
    with client.socket.makefile("rb") as records:
        assert len(records.read()) > count * len(value)
