"""The memory budget covers responses built piece by piece, responses sent under overload, and waits with large bodies."""

import base64
import contextlib
import json
import os
import socket

import pytest

from tests.etcd.messages import METHODS
from tests.etcd.servers import metric
from tests.etcd.small_node import MIB, SmallNode, full_capacity
from tests.support.node import read_answer, readable, until


@pytest.fixture
def node(tmp_path):
    with SmallNode(tmp_path / "node") as small:
        yield small


def unread(stack, port, request, body=""):
    """Segments of the usual size keep the kernel from buffering megabytes, as it would on loopback."""
    sock = stack.enter_context(socket.socket())
    sock.settimeout(60)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    sock.connect(("127.0.0.1", port))
    sock.sendall(f"{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    return sock


def status(sock):
    return int(sock.recv(12)[9:])


@pytest.mark.parametrize("message", [{"method": "tools/list"},
                                     {"method": "tools/call", "params": {"name": "kv_get", "arguments": {"key": "a"}}}])
def test_unread_mcp_batches(node, message):
    node.request("PUT", "/v1/kv/a", "x" * 7000)
    batch = json.dumps([{"jsonrpc": "2.0", "id": i} | message for i in range(100)])
    with contextlib.ExitStack() as stack:
        statuses = {status(sock) for sock in [unread(stack, node.port, "POST /mcp", batch) for _ in range(300)]}
        assert statuses - {503} == {200} and metric(node, "http_bytes_in_flight") < 64 * MIB


def test_unread_metrics(node):
    for i in range(100):
        node.request("PUT", f"/v1/queues/{i:0200}?max_len=5")
    until(lambda: len(node.request("GET", "/metrics")[2]) > 400_000, "the queues are in the metrics", pause_s=0.1)
    with contextlib.ExitStack() as stack:
        assert any(status(unread(stack, node.port, "GET /metrics")) == 503 for _ in range(200))
        assert node.request("GET", "/healthz")[0] == 200
    until(lambda: node.request("GET", "/metrics")[0] == 200, "the memory is free again")


@pytest.mark.parametrize("native", [False, True])
def test_waits_with_large_bodies_leave_memory_for_writes(node, native):
    with node.grpc() as client, contextlib.ExitStack() as stack:
        client.put(b"e/0", b"x")
        node.request("POST", "/v1/locks/l/acquire?ttl=10m")
        value = base64.b64encode(bytes(700_000)).decode()
        for count in range(1, 100):
            if native:
                sock = unread(stack, node.port, "POST /v1/locks/l/acquire?wait=10m", "{}" + " " * 900_000)
            else:
                body = json.dumps({"name": "ZQ==", "lease": str(client.grant()), "value": value})
                sock = unread(stack, node.etcd_port, "POST /v3/election/campaign", body)
            until(lambda: readable(sock) or metric(node, "waiters") + metric(node, "watches") / 2 == count, "it waits or fails")
            if readable(sock):
                break
        assert count > 10 and status(sock) == 503
        assert node.request("PUT", "/v1/kv/other", "x" * MIB)[0] == 201


BURSTS = {
    "PUT /v1/kv/b": "x" * (MIB // 2),
    "POST /v3/kv/put": json.dumps({"key": "Yg==", "value": "x" * MIB}),
}


@pytest.mark.parametrize("route", BURSTS)
def test_large_writes_leave_memory_for_responses_and_renewals(tmp_path, route):
    hang, previous = tmp_path / "hang", "\x01" * MIB  # JSON needs six bytes for each of these characters.
    put = METHODS["Put"]

    def used():
        return metric(node, "http_bytes_in_flight")

    def fill(stack):
        while True:
            expected = used() + len(BURSTS[route])
            sock = unread(stack, node.etcd_port if "/v3/" in route else node.port, route, BURSTS[route])
            until(lambda: readable(sock) or used() >= expected, "it waits or fails")
            if readable(sock):
                return

    def during_a_burst():
        until(lambda: used() == 0, "the memory is free")
        until(lambda: node.request("PUT", "/v1/kv/a", previous)[0] < 300, "the previous value is stored")
        with node.client() as writer, node.client() as renewer, node.grpc() as grpc, contextlib.ExitStack() as stack:
            hang.touch()
            writer.send("PUT", "/v1/kv/a?prev=true", "new")
            fill(stack)
            peak = used()
            renewer.send("POST", "/v1/leases/renew", {"ids": ["L1"] * 10_000})
            paced = grpc.channel.unary_unary(put.grpc_path).future(put.request(key=b"g", value=bytes(MIB)).SerializeToString())
            until(lambda: paced.done() or used() >= peak + MIB, "the gRPC request waits or fails")
            hang.unlink()
            assert "memory" not in (paced.details() or "")
            written = read_answer(writer.connection)[2]
            return "in time" not in written.get("detail", "") and (peak, written, read_answer(renewer.connection)[0])

    with SmallNode(tmp_path / "node", environment={"SHIM_HANG": str(hang)}, preload=os.environ["TEST_SHIM"]) as node:
        peak, written, renewal_status = until(during_a_burst, "the burst arrives before the first write times out")
        assert "code" not in written and written["prev"]["value"] == previous
        assert renewal_status == 200 and peak > metric(node, "http_bytes_in_flight_max") / 2
        assert metric(node, 'http_refused_total{limit="bytes_in_flight"}')
        until(lambda: used() == 0, "the memory is free")
        with full_capacity(node):
            assert node.request("PUT", "/v1/kv/c", "x" * 20_000)[0] == 201, "without a backlog, nothing is reserved"
