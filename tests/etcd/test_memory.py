"""The memory budgets of a small node: the share of one connection, uploads that take turns, idle streams, and bursts."""

import collections
import concurrent.futures
import contextlib
import functools
import socket

import pytest

from tests.etcd import http2 as h2
from tests.etcd.http2 import Connection, data_frames, frame, header_frames, message, number
from tests.etcd.messages import METHODS
from tests.etcd.servers import metric
from tests.etcd.small_node import MEMORY, MIB, SmallNode
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority, client_context
from tests.support.etcd_memory import LARGEST, OK, serves_large_values, start_many
from tests.support.node import until

ADMIN = "an-admin-token-for-tests"
WATCH = message("Watch", create_request={"key": b"a"})


@pytest.mark.parametrize("launcher, budget", [
    (("prlimit", f"--data={MEMORY}"), MEMORY // 8),
    (("prlimit", f"--as={64 * 1024 * MIB + 512 * MIB}"), 64 * MIB),  # The memory map takes 64 GiB.
], ids=["data", "address_space"])
def test_the_budget_follows_the_memory_limit(tmp_path, launcher, budget):
    node = SmallNode(tmp_path)
    node.launcher = launcher
    with node:
        assert metric(node, "http_bytes_in_flight_max") == budget and serves_large_values(node)


# --- bytes in flight


def test_announcing_a_size_reserves_nothing(small_node):
    node = small_node()
    with Connection(node.etcd_port) as raw, contextlib.ExitStack() as stack:
        start_many(raw, "Put", 200, b"\0" + number(LARGEST))
        for port, path in [(node.port, b"/v1/txn"), (node.etcd_port, b"/v3/kv/put")] * 50:
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), 60))
            connection.sendall(b"POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n{" % (path, LARGEST))
        assert serves_large_values(node)
        until(lambda: metric(node, "http_bytes_in_flight") < MIB, "only what has arrived is counted", 5)


@pytest.mark.parametrize("what", ["requests", "responses"])
def test_one_connection_gets_about_half_of_the_bytes_in_flight(small_node, what):
    node = small_node()
    with node.grpc() as client, Connection(node.etcd_port, window=0) as raw:
        client.put(b"large", bytes(MIB))
        if what == "requests":
            streams = start_many(raw, "Put", 1600, b"\0" + number(LARGEST) + bytes(32000))
        else:
            streams = start_many(raw, "Range", 60, message("Range", key=b"large"), end=True)
        assert raw.status(streams[-1])[0] == "UNAVAILABLE"
        assert 0.4 < metric(node, "http_bytes_in_flight") / metric(node, "http_bytes_in_flight_max") < 0.55
        assert serves_large_values(node)
        renewals = raw.start("LeaseKeepAlive", message("LeaseKeepAlive", ID=2))
        raw.send(frame(h2.WINDOW_UPDATE, 0, renewals, number(1000)))
        assert raw.status(renewals) == OK


def test_a_client_may_send_many_times_its_share_on_one_connection(small_node):
    """As a Kubernetes API server does, which does not repeat a rejected write."""
    node, put = small_node(), METHODS["Put"]
    with node.grpc() as client:
        call = client.channel.unary_unary(put.grpc_path, None, put.response.FromString)
        request = put.request(key=b"a", value=bytes(MIB // 2), prev_kv=True).SerializeToString()
        futures = [call.future(request, timeout=120) for _ in range(300)]
        assert not collections.Counter(each.details() for each in futures if each.exception())
    until(lambda: metric(node, "http_bytes_in_flight") == 0, "everything is released")


def test_a_cancelled_upload_passes_its_turn_on(small_node):
    with Connection(small_node().etcd_port) as raw:
        request = message("Put", key=b"a", value=bytes(LARGEST))
        *earlier, last = start_many(raw, "Put", 30, request[:100])
        assert raw.responses[earlier[0]].credit > LARGEST and not raw.responses[last].credit
        assert raw.call("Put", key=b"small") == OK
        raw.send(b"".join(frame(h2.RST_STREAM, 0, each, number(h2.CANCEL)) for each in earlier))
        raw.read_until(lambda: raw.responses[last].credit)
        raw.send(data_frames(last, request[100:], end=True))
        assert raw.status(last) == OK


@pytest.mark.parametrize("protocol", ["native", "gateway with TLS", "grpc"])
def test_some_of_many_half_received_requests_complete(small_node, tmp_path, protocol):
    """Their first halves are more than the whole budget."""
    flags, count, secure = [], 120, lambda connection: connection
    if protocol == "gateway with TLS":
        authority = Authority(tmp_path, "ours")
        certificate, key = authority.certificate("node", names="DNS:localhost")
        flags = ["--listen", "http://127.0.0.1:0", "--tls-cert", str(certificate), "--tls-key", str(key)]
        secure = functools.partial(client_context(authority.ca).wrap_socket, server_hostname="localhost")
    node = small_node(*flags)
    if protocol == "grpc":
        request = message("Put", key=b"a", value=bytes(MIB))
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(Connection(node.etcd_port)) for _ in range(count)]
            for raw in clients:
                raw.start("Put", request[:MIB // 2], end=False)
                raw.ping()
            for raw in clients:
                raw.send(data_frames(1, request[MIB // 2:], end=True))
            results = [raw.status(1)[0] for raw in clients]
        succeeded, rejected = results.count("OK"), results.count("UNAVAILABLE")
    else:
        port, line = (node.port, b"PUT /v1/kv/a") if protocol == "native" else (node.etcd_port, b"POST /v3/kv/put")
        body = b'{"key": "YQ==", "value": "%s"}' % (b"A" * MIB)
        request = b"%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (line, len(body), body)
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(secure(socket.create_connection(("127.0.0.1", port), 60))) for _ in range(count)]
            for part in (request[:100], request[100:MIB // 2], request[MIB // 2:]):
                for each in clients:
                    each.sendall(part)
            results = [int(each.recv(12)[9:]) for each in clients]
        succeeded, rejected = results.count(200) + results.count(201), results.count(503)
    assert succeeded >= 20 and rejected and succeeded + rejected == count, results
    until(lambda: metric(node, "http_bytes_in_flight") == 0, "everything is released")


# --- streams


@pytest.fixture
def admin_flags(tmp_path):
    return admin_token_flags(tmp_path, ADMIN)


def test_an_idle_stream_needs_a_credential(own_node, admin_flags):
    node = own_node(*admin_flags)
    with Connection(node.etcd_port) as raw:
        valid = raw.start("Watch", headers={"token": ADMIN})
        missing = [raw.start(method) for method in ("Watch", "LeaseKeepAlive", "Put")]
        wrong = [raw.start("Watch", body, end=False, headers={"token": "wrong"}) for body in (None, WATCH)]
        assert {raw.status(each) for each in missing} == {("INVALID_ARGUMENT", "etcdserver: user name is empty")}
        assert {raw.status(each) for each in wrong} == {("UNAUTHENTICATED", "etcdserver: invalid auth token")}
        assert "invalid auth token" in raw.receive(wrong[1], "Watch")[0].cancel_reason
        raw.send(data_frames(valid, WATCH))
        assert not raw.receive(valid, "Watch")[0].canceled


def test_an_idle_stream_counts_as_waiting(own_node):
    node = own_node("--client-waiting-max", "3")
    with Connection(node.etcd_port) as raw:
        streams = start_many(raw, "Watch", 5)
        assert node.request("POST", "/v1/locks/a/acquire?wait=1s")[0] == 429
        assert raw.call("LeaseKeepAlive", ID=2) == OK
        assert {raw.status(each) for each in streams[3:]} == {("UNAVAILABLE", "etcdserver: too many requests")}
        for each in streams[:3]:
            raw.send(data_frames(each, WATCH))
            assert not raw.receive(each, "Watch")[0].canceled
    until(lambda: node.request("POST", "/v1/locks/a/acquire?wait=1s")[0] == 201, "the slots are released")


def test_idle_streams_yield_to_other_clients(small_node):
    node = small_node()
    with contextlib.ExitStack() as stack:
        user, *silent = [stack.enter_context(Connection(node.etcd_port)) for _ in range(9)]
        used = user.start("Watch", WATCH, end=False)
        opened = [start_many(raw, "Watch", 5000) for raw in silent]
        assert 1000 < sum(not silent[0].responses[each].status for each in opened[0]) < 5000, "one connection gets a share"
        assert user.call("LeaseKeepAlive", ID=2) == OK and user.call("Range", key=b"a") == OK
        assert "not in use" in silent[0].status(opened[0][0])[1]

        def opens_many_watches():
            streams = start_many(user, "Watch", 200, WATCH)
            return not any(user.responses[each].status for each in streams)

        until(opens_many_watches, "idle streams have made room", pause_s=0.5)
        assert not user.responses[used].status


def test_requests_that_never_arrive_yield_too(small_node):
    node = small_node()
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(Connection(node.etcd_port)) for _ in range(160)]
        head = header_frames(1, "Put")[9:]
        for raw in silent:
            raw.send(b"".join(frame(h2.HEADERS, h2.END_HEADERS, each, head) for each in range(1, 128, 2)))
            if raw is silent[0]:
                raw.ping()  # Its streams must open before those of the others use up the memory.
        assert "not in use" in silent[0].status(1)[1]


# --- bursts


def test_a_small_node_survives_bursts_in_all_protocols(small_node):
    node = small_node()

    def grpc_burst(size, count):
        with Connection(node.etcd_port) as raw:
            streams = start_many(raw, "Put", count, message("Put", key=b"b", value=bytes(size), prev_kv=True), end=True)
            return {raw.status(each)[0] for each in streams}

    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        native = [pool.submit(node.request, "PUT", "/v1/kv/a", b"x" * LARGEST) for _ in range(60)]
        grpc = [pool.submit(grpc_burst, size, count) for size, count in [(10, 3000), (15000, 1000)] * 3]
        assert {each.result()[0] for each in native} <= {200, 201, 503}
        assert set().union(*(each.result() for each in grpc)) <= {"OK", "UNAVAILABLE", "RESOURCE_EXHAUSTED"}
    until(lambda: metric(node, "http_bytes_in_flight") == 0, "everything is released")
    assert serves_large_values(node)
