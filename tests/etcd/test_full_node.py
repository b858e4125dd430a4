"""HTTP, etcd and ZooKeeper clients together exhaust the resources of a node with 512 MiB."""

import contextlib
import itertools
import json
import resource
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.etcd.http2 import Connection, message
from tests.etcd.servers import EtcdNode, metric
from tests.etcd.small_node import MIB, SmallNode
from tests.support.etcd_memory import start_many
from tests.support.node import Client, until
from tests.support.stream import Stream
from tests.zookeeper import wire
from tests.zookeeper.servers import ZooKeeperNode

# The part of its limit from which a resource counts as full. The rest is reserved for more important work.
FULL = {"zookeeper_watches": 0.9, "discovery": 0.9, "events": 0.9, "streams": 0.95, "request_memory": 0.7,
        "bytes_in_flight": 0.8, "connection_memory": 0.85}
THREADS = 2


class FullNode(SmallNode, ZooKeeperNode):
    launcher = ("prlimit", f"--data={512 * MIB}")


def request(node: FullNode, *arguments: Any) -> tuple[int, Any]:
    """Uses a new connection, which a full node must take from its reserve."""
    with Client(node.port) as client:
        status, _, body = client.request(*arguments)
    return status, body


def accounts(node: FullNode) -> dict[str, Any]:
    status, view = request(node, "GET", "/v1/capacity")
    assert status == 200 and view["used_bytes"] <= view["ceiling_bytes"] == 384 * MIB, view
    return {row["name"]: row for row in view["resources"]}


def is_full(row: Any) -> bool:
    return bool(row["used"] >= FULL[row["name"]] * row["limit"])


class Crowd(contextlib.ExitStack):
    """Each `add` method takes some more of one resource, until the crowd is closed."""

    def __init__(self, node: FullNode) -> None:
        super().__init__()
        self.node, self.numbers = node, itertools.count()

    def send_http(self, line: str, body: str = "") -> None:
        """Small segments keep the kernel from buffering the unread response."""
        sock = self.enter_context(socket.socket())
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        sock.connect(("127.0.0.1", self.node.port))
        sock.sendall(f"{line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def add_zookeeper_watches(self) -> None:
        session = self.enter_context(self.node.session(timeout_ms=3_600_000))
        error = wire.Error.NO_NODE
        while error == wire.Error.NO_NODE:
            error = session.pipeline([wire.exists(f"/{next(self.numbers):04000}", watch=True) for _ in range(200)])[-1].error
        assert error == wire.Error.QUOTA_EXCEEDED

    def add_discovery(self) -> None:
        for _ in range(10):
            groups = ",".join(f"{next(self.numbers):0100}" for _ in range(128))
            self.enter_context(Stream(self.node.port, f"/v1/discover?groups={groups}", receive_buffer=MIB)).head()

    def add_events(self) -> None:
        key = f"event{next(self.numbers)}"
        unread = self.enter_context(Connection(self.node.etcd_port, window=0))
        before = metric(self.node, "watches")
        start_many(unread, "Watch", 1, message("Watch", create_request={"key": key.encode()}) * 2)
        until(lambda: metric(self.node, "watches") == before + 2, "the watches have begun")
        for size in MIB // 3, MIB, MIB:
            request(self.node, "PUT", f"/v1/kv/{key}", bytes(size))

    def add_streams(self) -> None:
        """With so few watches on each connection, they also take half of the memory for connections."""
        row = accounts(self.node)["streams"]
        counts = [min(18, left) for left in range(row["limit"] - row["used"], 0, -18)][:30]
        started = []
        for count in counts:
            raw = self.enter_context(Connection(self.node.etcd_port))
            started.append((raw, raw.start("Watch", message("Watch", create_request={"key": b"quiet"}) * count, end=False)))
        for (raw, stream), count in zip(started, counts, strict=True):
            raw.receive(stream, "Watch", count)

    def add_waits(self) -> None:
        for _ in range(100):
            self.send_http("POST /v1/locks/held/acquire?wait=10m&ttl=1h", json.dumps({"meta": {"text": "x" * 4000}}))

    def add_large_responses(self) -> None:
        with contextlib.suppress(ConnectionError):
            for _ in range(4):
                self.send_http("GET /v1/kv/large")
            unread = self.enter_context(Connection(self.node.etcd_port, window=0))
            for _ in range(4):
                unread.start("Range", message("Range", key=b"large"))
            self.enter_context(self.node.connect()).send(*[wire.get_data("/large")] * 8)

    def add_connections(self) -> None:
        with contextlib.suppress(ConnectionError):
            for _ in range(50):
                self.enter_context(self.node.connect(timeout_ms=3_600_000))

    def exhaust(self, name: str, add: Callable[[], None]) -> None:
        def is_exhausted() -> bool:
            add()
            row = accounts(self.node)[name]
            return is_full(row) and bool(row["rejected"] or name == "events")

        until(is_exhausted, f"{name} is full", limit_s=600)


def lacking(node: FullNode, *arguments: Any) -> Any:
    status, body = request(node, *arguments)
    return status == 503 and body["code"] == "overloaded" and body["resource"]


def test_a_grpc_error_names_its_resource(tmp_path: Path) -> None:
    with EtcdNode(tmp_path, "--streams-max", "16") as node, Connection(node.etcd_port) as raw:
        raw.receive(raw.start("Watch", message("Watch", create_request={"key": b"a"}) * 16, end=False), "Watch", 16)
        assert raw.call("Observe", name=b"e")[1].endswith("(resource: streams)")
        assert metric(node, 'capacity_rejected_total{resource="streams"}') == 1


def test_a_full_node_serves_renewals_and_releases_everything(tmp_path: Path) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    node = FullNode(tmp_path, "--zookeeper-timeout-max", "1h", "--api-threads", str(THREADS))
    with node, Crowd(node) as crowd:
        token = request(node, "POST", "/v1/locks/held/acquire?ttl=1h")[1]["token"]
        assert request(node, "PUT", "/v1/kv/large", "x" * MIB)[0] == 201
        with node.session() as session:
            session.call(wire.create("/large", bytes(MIB - 1024)))

        def fill(name: str, add: Callable[[], None]) -> None:
            crowd.exhaust(name, add)
            assert request(node, "POST", f"/v1/locks/held/renew?token={token}")[0] == 200

        fill("zookeeper_watches", crowd.add_zookeeper_watches)
        fill("discovery", crowd.add_discovery)
        fill("events", crowd.add_events)

        def rejects_streams() -> bool:
            crowd.add_streams()
            with Stream(node.port, "/v1/watch?prefix=/kv/quiet") as stream:
                return stream.head()[0] == 503 and bool(stream.refusal()[1]["resource"] == "streams")

        until(rejects_streams, "the streams are used up", limit_s=600)
        fill("request_memory", crowd.add_waits)

        while not is_full(accounts(node)["connection_memory"]):
            crowd.add_connections()

        # The node now disconnects stalled readers, which frees their events. A slow machine needs several rounds.
        def all_are_full() -> bool:
            fill("bytes_in_flight", crowd.add_large_responses)
            fill("connection_memory", crowd.add_connections)
            rows = accounts(node)
            full = all(is_full(rows[name]) for name in FULL if name != "events")
            return full and lacking(node, "GET", "/v1/kv/a") == "connection_memory"

        until(all_are_full, "all resources are full at the same time", limit_s=600)
        crowd.close()

        def is_empty() -> bool:
            used = {name: row["used"] for name, row in accounts(node).items() if row["used"]}
            # The latest log entries stay cached, empty write buffers keep their hash tables, and this request has a connection.
            cached = used.pop("raft_entries", 0) <= 8 * MIB and used.pop("write_buffers", 0) < 2 * MIB
            # Each thread keeps the stream of changes that it has opened for ZooKeeper's clients.
            feeds = used.pop("streams", 0) <= THREADS and used.pop("request_memory", 0) < 256
            used.pop("leases")  # The held lock and the sessions of ZooKeeper outlast their connections.
            return cached and feeds and used == {"connections": 1, "connection_memory": 8192}

        until(is_empty, "every account has returned to zero", limit_s=600, pause_s=0.5)
        assert all(row["limit"] == row["maximum"] for row in accounts(node).values())
        assert request(node, "POST", f"/v1/locks/held/release?token={token}")[0] == 200
        assert request(node, "GET", "/v1/kv/large")[0] == 200
