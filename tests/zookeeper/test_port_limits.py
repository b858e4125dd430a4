"""Bad frames, flow control, client quotas and a full disk."""

import contextlib
import os
import select
import socket
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.cluster import STEADY
from tests.support.full_disk import figure
from tests.support.mounts import fill, founding, mounted
from tests.support.node import until
from tests.support.rate_limits import times_limited
from tests.zookeeper import wire
from tests.zookeeper.client import PATIENCE_S, Client
from tests.zookeeper.servers import ZooKeeperCluster, ZooKeeperNode
from tests.zookeeper.wire import CLOSE, Error, Long, Mode, Op, Request, create, delete, encode, exists, get_data, set_data

MIB = 2**20
BAD_REQUESTS = {
    "truncated": (Request(Op.CREATE, ("/a",)), Error.MARSHALLING),
    "huge list": (Request(Op.CREATE, ("/a", b"", 2**31 - 1)), Error.MARSHALLING),
    "negative size": (Request(Op.GET_DATA, (-2, True)), Error.MARSHALLING),
    "nested multi": (wire.multi(wire.multi()), Error.MARSHALLING),
    "write in a read": (wire.multi_read(delete("/a")), Error.MARSHALLING),
    "unknown": (Request(999), Error.UNIMPLEMENTED),
    "reconfig": (Request(Op.RECONFIG, (None, "1", None, Long(-1))), Error.UNIMPLEMENTED),
    "quota": (create("/zookeeper/quota/a"), Error.UNIMPLEMENTED),
    "quota in a multi": (wire.multi(create("/zookeeper/quota/a")), Error.UNIMPLEMENTED),
    "not UTF-8": (Request(Op.CREATE, (b"/\xff", b"", wire.OPEN, 0)), Error.BAD_ARGUMENTS),
    "huge TTL": (create("/a", mode=Mode.TTL, ttl_ms=2**62), Error.BAD_ARGUMENTS),
    "large data": (create("/a", bytes(MIB + 1)), Error.BAD_ARGUMENTS),
    "large frame": (create("/a", bytes(5 * MIB)), Error.BAD_ARGUMENTS),
}


@pytest.mark.parametrize("name", BAD_REQUESTS)
def test_a_bad_request_fails_alone(client: Client, root: str, name: str) -> None:
    bad, error = BAD_REQUESTS[name]
    replies = client.pipeline([set_data(root, b"", 0), bad, set_data(root, b"", 1)])
    assert [reply.error for reply in replies] == [Error.OK, error, Error.OK] and not client.events


@pytest.mark.parametrize("lists", [(["/a"], 2**30), (-2, [], []), (1, -2), (["/" * 2 * MIB], [], [])])
def test_a_malformed_restoration_ends_the_connection(client: Client, lists: tuple) -> None:
    with contextlib.suppress(ConnectionError):
        client.send(Request(Op.SET_WATCHES, (Long(0), *lists)), exists("/"))
    assert client.wait_closed() == []


@pytest.mark.parametrize("length", [-1, 0, 7])
def test_an_invalid_length_ends_the_connection_but_not_the_session(node: ZooKeeperNode, client: Client, length: int) -> None:
    client.socket.sendall(encode(length))
    assert client.wait_closed() == []
    with node.reattach(client) as again:
        again.call(CLOSE)


@pytest.mark.parametrize("first, why", [(b"GET / HTTP/1.1\r\n\r\n", "does not speak"), (b"\x16\x03\x01\x02\x00", "uses TLS")])
def test_the_log_explains_a_wrong_protocol(node: ZooKeeperNode, first: bytes, why: str) -> None:
    with socket.create_connection(("127.0.0.1", node.zookeeper_port), timeout=PATIENCE_S) as connection:
        connection.sendall(first)
        assert connection.recv(1) == b""
    assert why in node.log_text()


def test_a_pipeline_is_slowed_instead_of_buffered(node: ZooKeeperNode, client: Client, root: str) -> None:
    client.call(set_data(root, bytes(MIB)))
    requests = [get_data(root)] * 40 + [wire.sync("/" + "x" * 100_000)] * 800
    unsent = memoryview(b"".join(map(client.frame, requests)))
    while unsent and select.select([], [client.socket], [], 0.3)[1]:
        unsent = unsent[client.socket.send(unsent[:MIB]):]
    assert unsent and figure(node, "http_bytes_in_flight") < 16 * MIB
    with node.session() as other:
        other.call(exists(root))
    with ThreadPoolExecutor() as pool:
        sending = pool.submit(client.socket.sendall, unsent)
        assert all(client.next_reply().error == Error.OK for _ in requests)
        sending.result()
    until(lambda: figure(node, "http_bytes_in_flight") == 0, "the memory is released", pause_s=0.05)


class SmallNode(ZooKeeperNode):
    launcher = ("prlimit", f"--data={256 * MIB}", "--core=0")


needs_plain_build = pytest.mark.skipif(bool(os.environ.get("TEST_SANITIZE")), reason="sanitizers need more memory")


@needs_plain_build
def test_watchers_that_do_not_read_are_disconnected(own_node: Callable[..., ZooKeeperNode]) -> None:
    node, path = own_node(kind=SmallNode), "/" + "x" * 4000
    with node.session() as writer, contextlib.ExitStack() as watchers:
        writer.pipeline([create(path), wire.add_watch(path)])
        for _ in range(30):
            watchers.enter_context(node.session()).call(wire.add_watch(path))
        for _ in range(50):
            writer.call(wire.multi(*[set_data(path, b"")] * 250))
            if "too slowly" in node.log_text():
                break
        assert "too slowly" in node.log_text()
    until(lambda: figure(node, "http_bytes_in_flight") == 0, "the memory is released", pause_s=0.05)


@needs_plain_build
@pytest.mark.campaign
def test_the_copies_of_a_burst_of_events_may_exceed_the_memory(own_node: Callable[..., ZooKeeperNode]) -> None:
    node, path = own_node(kind=SmallNode), "/" + "x" * 4000
    with node.session() as writer, contextlib.ExitStack() as watchers:
        writer.pipeline([create(path), wire.add_watch(path)])
        for _ in range(300):
            watchers.enter_context(node.session()).call(wire.add_watch(path))
        writer.call(wire.multi(*[set_data(path, b"")] * 250))
        assert len(writer.events) == 250


@needs_plain_build
def test_requests_that_fill_the_memory_take_turns(own_node: Callable[..., ZooKeeperNode]) -> None:
    node, padding = own_node(kind=SmallNode), bytes(900_000)
    frame = encode(encode((1, wire.multi_read(*[get_data("/")] * 8000), padding)))

    def error_of(client: Client) -> int:
        client.socket.sendall(frame)
        return client.read_frame().unpack("iqi")[2]

    with contextlib.ExitStack() as stack, ThreadPoolExecutor(60) as pool:
        assert not any(pool.map(error_of, [stack.enter_context(node.session()) for _ in range(60)]))


@needs_plain_build
def test_the_log_explains_a_request_that_never_gets_memory(own_node: Callable[..., ZooKeeperNode]) -> None:
    node = own_node(kind=SmallNode)
    with contextlib.ExitStack() as stack:
        for timeout_ms in [40_000] * 40 + [4000]:
            client = stack.enter_context(node.session(timeout_ms=timeout_ms))
            client.socket.sendall(client.frame(set_data("/", bytes(1_000_000)))[:100])
        assert not client.wait_closed()
        until(lambda: "a request could not start" in node.log_text(), "the node logs the reason", limit_s=60)


@needs_plain_build
@pytest.mark.parametrize("threads", ["1", "8"])
def test_the_limit_on_watches_is_announced_and_loses_none(own_node: Callable[..., ZooKeeperNode], threads: str) -> None:
    node = own_node("--api-threads", threads, kind=SmallNode)
    paths = [f"/{number:04000}" for number in range(4100)]

    def warns() -> bool:
        return any(problem["code"] == "znode_watches_many" for problem in node.request("GET", "/v1/cluster")[2]["problems"])

    with node.session() as client:
        assert client.pipeline([exists(path, watch=True) for path in paths[:3200]])[-1].error == Error.NO_NODE
        until(warns, "the diagnosis warns", pause_s=0.1)
        replies = client.pipeline([exists(path, watch=True) for path in paths[3200:]])
        assert (replies[-100].error, replies[-1].error) == (Error.NO_NODE, Error.QUOTA_EXCEEDED)
        client.send(wire.set_watches(0, exist=paths[-1:]))
        assert client.wait_closed() == []
    until(lambda: not warns(), "the warning ends", pause_s=0.1)


def test_a_client_quota_counts_each_request_and_fails_none(own_node: Callable[..., ZooKeeperNode]) -> None:
    node, began = own_node("--client-requests-per-second", "500"), time.monotonic()
    with node.session() as client:
        client.send(*[exists("/")] * 2500)
        assert not any(client.next_reply().error for _ in range(2500))
    assert times_limited(node, "client_requests_per_second") > 0
    assert 2500 <= 1300 + 500 * (time.monotonic() - began)


def test_restored_watches_count_as_few_requests(own_node: Callable[..., ZooKeeperNode]) -> None:
    node = own_node("--client-requests-per-second", "500")
    with node.session() as client:
        client.call(wire.set_watches(0, exist=[f"/{number}" for number in range(3000)]))
    assert times_limited(node, "client_requests_per_second") == 0


def test_the_connection_limit_applies(own_node: Callable[..., ZooKeeperNode]) -> None:
    node = own_node("--connections-per-address", "1")
    with node.session():
        with pytest.raises(ConnectionError):
            node.connect()
        assert node.word("ruok") == "imok"


def test_a_full_disk_lets_clients_connect_and_delete(tmp_path: Path) -> None:
    with mounted(tmp_path / "disk", "64m") as disk, ZooKeeperNode(tmp_path, data=disk / "data") as node:
        with node.session() as client:
            client.pipeline([create("/a"), create("/b"), create("/c")])
            fill(disk)
            until(lambda: client.reply(set_data("/c", b"x")).error == Error.QUOTA_EXCEEDED, "the disk is full", pause_s=0.05)
        with node.session() as client:
            replies = client.pipeline([delete("/a"), create("/d"), exists("/a"), wire.multi(delete("/b")), CLOSE])
        assert [reply.error for reply in replies] == [Error.OK, Error.QUOTA_EXCEEDED, Error.NO_NODE, Error.OK, Error.OK]


@pytest.mark.campaign
def test_a_follower_whose_log_is_full_sends_its_watchers_away(tmp_path: Path) -> None:
    cluster = ZooKeeperCluster(tmp_path, 3, *STEADY, "--zookeeper-timeout-max", "1h")
    with mounted(tmp_path / "disk", "100m") as disk, contextlib.ExitStack() as stack:
        cluster.make("n3", *founding(cluster), data=disk / "data")
        stack.enter_context(cluster).make_leader("n1")
        stack.callback(cluster.kill9, "n3")
        writer, watcher = (stack.enter_context(cluster[name].session(timeout_ms=3_600_000)) for name in ("n1", "n3"))
        watcher.reply(exists("/signal", watch=True))
        fill(disk)
        for number in range(200):
            writer.call(create(f"/{number}", os.urandom(MIB)))
            if "cannot append" in cluster["n3"].log_text():
                break
        assert "cannot append" in cluster["n3"].log_text()
        assert watcher.wait_closed() == []
        writer.call(create("/signal"))
        with cluster["n2"].reattach(watcher) as moved:
            moved.call(wire.set_watches(watcher.zxid, exist=["/signal"]))
            assert moved.next_event().path == "/signal"
