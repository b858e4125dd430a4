"""What gRPC clients have in common with those of the native API: TLS, credentials, quotas, limits, the expiry barrier, and
honest errors when the quorum is lost."""

import contextlib
import http.client
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess

import pytest

from tests.etcd import http2 as h2
from tests.etcd.client import prefix_range
from tests.etcd.http2 import Connection, data_frames, frame, header_frames, message, number
from tests.etcd.servers import EtcdCluster, has_all_arrived, metric
from tests.etcd.small_node import full_capacity
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority, client_context
from tests.support.cluster import free_ports
from tests.support.node import until

OK = ("OK", "")
TOO_MANY = ("RESOURCE_EXHAUSTED", "etcdserver: too many requests")
NO_LEADER = ("UNAVAILABLE", "etcdserver: no leader")
TIMED_OUT = ("UNAVAILABLE", "etcdserver: request timed out")
RENEWAL = message("LeaseKeepAlive", ID=2)
ADMIN = "an-admin-token-for-tests"
NAMES = "DNS:localhost,IP:127.0.0.1"
MIB = 1024 * 1024


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("tls"), "ours")


@pytest.fixture
def tls_flags(authority):
    certificate, key = authority.certificate("node", names=NAMES)
    return "--listen", "http://127.0.0.1:0", "--tls-cert", str(certificate), "--tls-key", str(key)


@pytest.fixture
def admin_flags(tmp_path):
    return admin_token_flags(tmp_path, ADMIN)


def negotiate(port, authority, protocols):
    context = client_context(authority.ca)
    context.set_alpn_protocols(protocols)
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 60), server_hostname="localhost") as connection:
        return connection.selected_alpn_protocol(), connection.getpeercert()["serialNumber"]


def test_tls_selects_the_protocol_and_reloads_its_certificate(own_node, authority, tls_flags):
    node = own_node(*tls_flags)
    assert negotiate(node.etcd_port, authority, ["http/1.1", "h2"])[0] == "h2"
    protocol, serial = negotiate(node.etcd_port, authority, ["h2"])
    assert protocol == "h2"
    with node.grpc() as plaintext:
        assert plaintext.error("Range", key=b"a").code == "UNAVAILABLE"
    with node.grpc(ca=authority.ca) as client, Connection(node.etcd_port, tls=client_context(authority.ca)) as raw:
        client.put(b"a", bytes(MIB))
        streams = [raw.start("Range", message("Range", key=b"a")) for _ in range(20)]
        until(lambda: metric(node, "http_bytes_in_flight") > 5 * MIB, "the socket is full")
        for new, old in zip(authority.certificate("node", names=NAMES, file="newer"), tls_flags[3::2]):
            shutil.copy(new, old)
        node.signal(signal.SIGHUP)
        until(lambda: negotiate(node.etcd_port, authority, ["h2"])[1] != serial, "the new certificate is used", pause_s=0.05)
        assert [raw.status(stream) for stream in streams] == [OK] * 20
        assert client.get(b"a").value == bytes(MIB)


def test_the_native_port_does_not_offer_http2(own_node, authority, tls_flags):
    node = own_node(*tls_flags[2:])
    with pytest.raises(ssl.SSLError, match="alert"):
        negotiate(node.port, authority, ["h2"])


def test_certificates_and_tokens_identify_the_client(own_node, authority, tls_flags, admin_flags):
    node = own_node(*tls_flags, *admin_flags, "--tls-client-ca", str(authority.ca))
    policy = {"rules": [{"path": "/kv/app/*", "may": ["read", "use"]}]}
    assert node.request("PUT", "/v1/auth/policies/cert:alice", policy, {"Authorization": f"Bearer {ADMIN}"})[0] < 300
    with node.grpc(ca=authority.ca, identity=authority.certificate("alice")) as alice:
        alice.put(b"app/a")
        assert alice.error("Put", key=b"other").code == "PERMISSION_DENIED"
    with Connection(node.etcd_port, tls=client_context(authority.ca)) as raw:
        for headers, code in (({}, "INVALID_ARGUMENT"), ({"token": "wrong"}, "UNAUTHENTICATED"), ({"token": ADMIN}, "OK"),
                              ({"authorization": ADMIN}, "OK"), ({"authorization": f"Bearer {ADMIN}"}, "OK"),
                              ({"token": "wrong", "authorization": ADMIN}, "UNAUTHENTICATED"), ({}, "INVALID_ARGUMENT")):
            assert raw.call("Put", headers, key=b"other")[0] == code, headers


def test_guessing_tokens_is_slowed_down(own_node, admin_flags):
    node = own_node(*admin_flags)
    with Connection(node.etcd_port) as raw:
        streams = [raw.start("Range", message("Range", key=b"a"), headers={"token": f"guess-{i}"}) for i in range(600)]
        assert raw.call("Range", {"token": ADMIN}, key=b"a") == OK
        assert {raw.status(stream)[0] for stream in streams} == {"UNAUTHENTICATED"}
    assert metric(node, 'http_refused_total{limit="refusals_per_address"}') > 0


def test_quotas_apply_to_everything_but_renewals(own_node):
    node = own_node("--client-requests-per-second", "5", "--client-waiting-max", "1")
    with node.grpc() as client:
        lease = client.grant()
        with client.stream("Watch", {"create_request": {"key": b"a"}}) as watch:
            assert not watch.receive().canceled
            with client.stream("Watch", {"create_request": {"key": b"b"}}) as second:
                response = second.receive()
                assert response.canceled and "too many waiting" in response.cancel_reason
    with Connection(node.etcd_port) as raw:
        streams = [raw.start("Put", message("Put", key=b"a")) for _ in range(200)]
        assert TOO_MANY in [raw.status(stream) for stream in streams]
        renewals = raw.start("LeaseKeepAlive", message("LeaseKeepAlive", ID=lease) * 200)
        assert raw.status(renewals) == OK and len(raw.receive(renewals, "LeaseKeepAlive")) == 200


def test_a_connection_above_the_clients_limit_is_closed(own_node):
    node = own_node("--client-connections-max", "1")
    with Connection(node.etcd_port) as first, Connection(node.etcd_port) as second:
        until(lambda: first.call("Range", key=b"a") == OK, "the connection is admitted", pause_s=0.05)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.etcd_port)) as gateway:
            gateway.request("POST", "/v3/kv/range", '{"key": "YQ=="}')
            response = gateway.getresponse()
            assert response.status == 429 and response.will_close
        assert second.call("Range", key=b"a") == TOO_MANY
        assert second.end() == h2.NO_ERROR
        assert first.call("Range", key=b"a") == OK


def test_a_connection_above_the_limit_can_only_renew(own_node):
    node = own_node("--connections-max", "1")
    with Connection(node.etcd_port) as first:
        lease = first.receive(first.start("LeaseGrant", message("LeaseGrant", TTL=600)), "LeaseGrant")[0].ID
        first.start("LeaseKeepAlive")  # This keeps the connection from being evicted as idle.
        with Connection(node.etcd_port) as second:
            assert second.call("LeaseKeepAlive", ID=lease) == OK
            code, text = second.call("Range", key=b"a")
            assert code == "UNAVAILABLE" and "too many connections" in text
            assert second.end() == h2.NO_ERROR


def test_streams_of_renewals_cannot_occupy_all_spare_connections(own_node):
    node = own_node("--connections-max", "1")
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            raw = stack.enter_context(Connection(node.etcd_port))
            raw.receive(raw.start("LeaseKeepAlive", message("LeaseKeepAlive", ID=1), end=False), "LeaseKeepAlive")
        assert node.request("GET", "/livez")[0] == 200


@pytest.mark.campaign
def test_an_idle_connection_is_evicted_for_a_new_one(own_node):
    node = own_node("--connections-max", "1")
    with Connection(node.etcd_port) as idle:
        until(lambda: node.request("GET", "/v1/kv")[0] == 200, "a new connection is served", pause_s=0.5)
        assert idle.end() == h2.NO_ERROR


def test_an_idle_connection_is_closed_but_one_with_a_stream_stays(own_node):
    node = own_node("--idle-timeout", "1s")
    with Connection(node.etcd_port) as busy:
        busy.start("LeaseKeepAlive")
        with Connection(node.etcd_port) as idle:
            assert idle.end() == h2.NO_ERROR
        assert busy.call("Range", key=b"a") == OK


def test_large_messages_are_bounded_while_small_ones_continue(small_node):
    node = small_node()
    with node.grpc() as client, contextlib.ExitStack() as stack:
        client.put(b"large", bytes(3 * MIB // 2))
        stack.enter_context(full_capacity(node))
        assert "overloaded" in client.error("Put", key=b"large", value=bytes(MIB)).message
        assert metric(node, "http_bytes_in_flight") <= metric(node, "http_bytes_in_flight_max")
        assert "overloaded" in client.error("Range", key=b"large").message
        assert "overloaded" in client.error("Put", key=b"large", prev_kv=True).message
        assert client.call("Range", key=b"large", keys_only=True).kvs[0].version == 1
    until(lambda: metric(node, "http_bytes_in_flight") == 0, "the capacity is released")


@pytest.mark.parametrize("part", ["message", "token"])
def test_many_small_requests_are_bounded_like_a_large_one(small_node, part):
    node, size = small_node(), 16000
    with Connection(node.etcd_port) as raw, contextlib.ExitStack() as stack:
        streams = [raw.start("LeaseKeepAlive") for _ in range(100 if part == "message" else 0)]
        raw.ping()
        stack.enter_context(full_capacity(node))
        for stream in streams:
            raw.send(data_frames(stream, b"\0" + number(size) + bytes(size - 1)))
        streams = streams or [raw.start("LeaseKeepAlive", headers={"token": "x" * size}) for _ in range(100)]
        raw.ping()
        raw.ping()
        assert "overloaded" in str(raw.responses[streams[-1]].status)
        assert metric(node, "http_bytes_in_flight") <= metric(node, "http_bytes_in_flight_max")


def test_large_events_wait_for_capacity(small_node):
    node = small_node()
    with node.grpc() as client:
        revision = client.put(b"large", bytes(3 * MIB // 2))
        with Connection(node.etcd_port) as watcher:
            with full_capacity(node):
                request = message("Watch", create_request={"key": b"large", "start_revision": revision})
                watch = watcher.start("Watch", request, end=False)
                until(lambda: metric(node, "http_response_body_bytes_total") > MIB, "the event has reached the API thread")
                assert watcher.call("Range", key=b"a") == OK and len(watcher.responses[watch].body) < 1000
            assert watcher.receive(watch, "Watch", 2)[1].events[0].kv.mod_revision == revision


@pytest.mark.campaign
def test_stalled_peers_are_dropped(small_node):
    node = small_node()
    with node.grpc() as client:
        client.put(b"large", bytes(MIB))
    with (Connection(node.etcd_port, greeting=False) as silent, Connection(node.etcd_port) as headers,
          Connection(node.etcd_port) as partial, Connection(node.etcd_port, window=0) as reader):
        headers.send(frame(h2.HEADERS, 0, 1, b"\x83"))
        unfinished = [partial.start("Put"), partial.start("LeaseKeepAlive", b"\0\0", end=False)]
        unread = reader.start("Range", message("Range", key=b"large"))
        assert [partial.status(stream)[0] for stream in unfinished] == ["DEADLINE_EXCEEDED"] * 2
        assert silent.end() is None and headers.end() == h2.ENHANCE_YOUR_CALM
        reader.ping()
        assert reader.responses[unread].reset is None, "the node has enough memory"
        with full_capacity(node):
            assert reader.read_until(lambda: reader.responses[unread].reset) == h2.INTERNAL_ERROR


def test_streams_that_wait_for_capacity_do_not_pin_a_large_event_each(small_node):
    """Each stream replays the event by itself, so the node cannot share it. The copies would exceed its memory."""
    node = small_node()
    with node.grpc() as client, contextlib.ExitStack() as stack, Connection(node.etcd_port) as raw, \
            client.stream("Watch", {"create_request": {"key": b"small"}}) as healthy:
        request = message("Watch", create_request={"key": b"large", "start_revision": client.put(b"large", bytes(3 * MIB // 2))})
        assert healthy.receive().created
        stack.enter_context(full_capacity(node))
        for _ in range(400):
            stream = raw.start("Watch", request, end=False)
            raw.read_until(lambda: raw.responses[stream].body or raw.responses[stream].status)
        assert client.put(b"small") == healthy.receive().header.revision


@contextlib.contextmanager
def fake_node(*tls_files, threads=1):
    """Yields the process of tests/api/fake_node.c and its etcd port."""
    port, = free_ports(1)
    command = [os.environ["TEST_FAKE_NODE"], str(threads), "100", "0", f"127.0.0.1:{port}", *tls_files]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as fake:
        assert fake.stdout.readline().startswith("port ")
        yield fake, port
        assert fake.communicate("stop\n")[0].endswith("done\n") and fake.returncode == 0


@contextlib.contextmanager
def frozen_until_barrier(fake):
    """Stops the server, and requests a barrier as it continues."""
    fake.send_signal(signal.SIGSTOP)
    try:
        os.waitpid(fake.pid, os.WUNTRACED)
        yield
        fake.stdin.write("barrier 1\n")
    finally:
        fake.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("secure", [False, True])
def test_an_expiry_barrier_waits_for_a_renewal_behind_other_frames(authority, tls_flags, secure):
    """While the server is frozen, more arrives than a few passes would read. A barrier is requested as it continues."""
    ignored = frame(0xf0, 0, 0) * 45000
    with (fake_node(*(tls_flags[3::2] if secure else ())) as (fake, port),
          Connection(port, tls=client_context(authority.ca) if secure else None) as raw):
        attempts = []  # whether the renewal has fitted into the server's socket buffer
        while attempts.count(True) < 3 and len(attempts) < 12:
            raw.send(frame(0xf0, 0, 0, bytes(h2.FRAME_MAX)) * 1000)  # The kernel enlarges the buffer of a busy socket.
            stream = raw.start("LeaseKeepAlive")
            raw.ping()
            with frozen_until_barrier(fake):
                raw.send(ignored + data_frames(stream, message("LeaseKeepAlive", ID=1)))
                attempts.append(has_all_arrived(raw.socket))
            line = fake.stdout.readline()
            assert line == f"barrier 1 after {len(attempts)} calls\n" or not attempts[-1]
            assert raw.status(stream) == NO_LEADER
    if not any(attempts):
        pytest.skip("the socket buffers of this machine are too small")


def test_a_client_that_half_closes_during_an_expiry_barrier_gets_its_response():
    """A probe such as `echo ruok | nc -N` does that. The ignored frames last until the barrier has begun."""
    with fake_node() as (fake, port):
        for _ in range(3):
            with Connection(port) as raw:
                raw.send(frame(0xf0, 0, 0, bytes(h2.FRAME_MAX)) * 1000)
                raw.ping()
                with frozen_until_barrier(fake):
                    raw.send(frame(0xf0, 0, 0) * 45000 + frame(h2.PING, 0, 0, bytes(8)))
                    raw.socket.shutdown(socket.SHUT_WR)
                    has_all_arrived(raw.socket)
                raw.read_until(lambda: raw.closed)
                assert raw.pongs == 2


@pytest.mark.parametrize("transport", ["grpc", "gateway"])
def test_an_expiry_barrier_waits_for_more_renewals_than_may_be_in_flight(transport):
    """Each of 64 threads may have 1,024 calls in flight."""
    count, threads = 5000, 64
    with fake_node(threads=threads) as (fake, port), Connection(port, greeting=transport == "grpc") as raw:
        with frozen_until_barrier(fake):
            if transport == "grpc":
                raw.start("LeaseKeepAlive", RENEWAL * count, end=False)
            else:
                body = b'{"ID":2}' * count
                raw.send(b"POST /v3/lease/keepalive HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % len(body) + body)
            until(lambda: has_all_arrived(raw.socket), "the renewals have arrived")
        assert [fake.stdout.readline() for _ in range(threads)][-1] == f"barrier 1 after {count} calls\n"


def test_a_client_that_reads_no_responses_cannot_prevent_expiry():
    """The stream stops at 4 MiB of unread responses, which is before its last request."""
    count = 300000
    with fake_node() as (fake, port), Connection(port, window=0) as raw:
        stream = raw.start("LeaseKeepAlive")
        raw.read_until(lambda: raw.responses[stream].credit)
        raw.send(data_frames(stream, message("LeaseKeepAlive", ID=2**62) * count))
        raw.ping()
        fake.stdin.write("barrier 1\n")
        assert int(fake.stdout.readline().split()[3]) < count
        raw.send(h2.window_setting(h2.WINDOW_MAX))
        code, text = raw.status(stream)
        assert code == "UNAVAILABLE" and "renewals" in text


def test_a_ttl_is_reduced_by_the_time_behind_a_slow_renewal():
    """Clients count the TTL from the response. The renewal of lease 3 is slow, and the other lease lasts 19 s."""
    with fake_node() as (fake, port), Connection(port) as raw:
        stream = raw.start("LeaseKeepAlive", message("LeaseKeepAlive", ID=3) + message("LeaseKeepAlive", ID=19), end=False)
        assert raw.call("LeaseKeepAlive", ID=2) == OK  # The node responds in order, so lease 19 has been renewed.
        assert raw.call("LeaseKeepAlive", {"grpc-timeout": "300m"}, ID=3)[0] == "DEADLINE_EXCEEDED"
        fake.stdin.write("answer\n")
        assert 10 < raw.receive(stream, "LeaseKeepAlive", 2)[1].TTL < 19


def test_a_ttl_is_reduced_by_the_time_that_its_own_renewal_took():
    """The renewal of lease 100 is slow. It lasts 10 s, so its margin is 100 ms."""
    with fake_node() as (fake, port), Connection(port) as raw:
        stream = raw.start("LeaseKeepAlive", message("LeaseKeepAlive", ID=100), end=False)
        assert fake.stdout.readline() == "call renewal\n"
        assert raw.call("LeaseKeepAlive", {"grpc-timeout": "200m"}, ID=3)[0] == "DEADLINE_EXCEEDED"
        fake.stdin.write("answer\n")
        assert 0 < raw.receive(stream, "LeaseKeepAlive", 1)[0].TTL < 10


def test_flow_control_does_not_hold_back_a_burst_of_renewals(own_node):
    with Connection(own_node().etcd_port) as raw:
        stream = raw.start("LeaseKeepAlive")
        raw.ping()
        raw.ping()
        assert raw.responses[stream].credit >= 6 * MIB


def test_several_streams_of_renewals_share_the_limit_on_calls(own_node):
    with Connection(own_node("--api-threads", "64").etcd_port) as raw:
        streams = [raw.new_stream() for _ in range(4)]
        raw.send(b"".join(header_frames(each, "LeaseKeepAlive") + data_frames(each, RENEWAL * 550, end=True) for each in streams))
        assert [raw.status(each) for each in streams] == [OK] * 4


def test_a_long_token_is_not_copied_for_thousands_of_renewals():
    with fake_node() as (fake, port), Connection(port) as raw:
        def peak_kib():
            return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{fake.pid}/status").read_text())[1])

        before = peak_kib()
        assert raw.status(raw.start("LeaseKeepAlive", RENEWAL * 4000, headers={"token": "a.b." + "c" * 30000})) == OK
        assert peak_kib() - before < 30 * 1024 or os.environ.get("TEST_SANITIZE")  # Sanitizers keep freed memory.


def test_a_write_in_flight_does_not_end_with_an_exceeded_deadline():
    """If its own timer has not fired yet, clientv3 repeats any request that fails with DeadlineExceeded."""
    with fake_node() as (_, port), Connection(port) as raw:
        assert raw.call("Put", {"grpc-timeout": "20m"}, key=b"a") == TIMED_OUT
        assert raw.call("Range", {"grpc-timeout": "20m"}, key=b"a")[0] == "DEADLINE_EXCEEDED"


def test_a_shutdown_of_several_threads_ends_every_kind_of_request_and_logs_no_secret(own_node, admin_flags):
    node = own_node(*admin_flags, "--api-threads", "4", "--log-level", "debug")
    wrong, token = "a.wrong-secret.c", {"token": ADMIN}
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(node.grpc(token=ADMIN))
        client.call("Lock", name=b"lock", lease=client.grant())
        connections = [stack.enter_context(Connection(node.etcd_port)) for _ in range(8)]
        streams, puts = [], {}
        for raw in connections:
            assert raw.call("Authenticate", name="root", password=ADMIN) == OK
            assert raw.call("Authenticate", name="root", password=wrong)[0] == "INVALID_ARGUMENT"
            assert raw.call("Put", {"token": wrong}, key=b"a")[0] == "UNAUTHENTICATED"
            for method, fields in (("Lock", {"name": b"lock", "lease": client.grant()}), ("Observe", {"name": b"election"}),
                                   ("Watch", {"create_request": {"key": b"a"}}), ("LeaseKeepAlive", {"ID": 2})):
                streams.append((raw, raw.start(method, message(method, **fields), method in ("Lock", "Observe"), token)))
        until(lambda: client.call("Range", **prefix_range(b"lock/")).count == 9, "all wait for the lock")
        for i in range(400):
            if i == 200:
                node.signal(signal.SIGTERM)
            raw, key = connections[i % 8], b"put/%d" % i
            with contextlib.suppress(ConnectionError):
                puts[key] = raw, raw.start("Put", message("Put", key=key), headers=token)
        assert {raw.status(stream)[0] for raw, stream in streams} == {"UNAVAILABLE"}
        for raw in connections:
            assert raw.end() == h2.NO_ERROR
            raw.close()
    assert node.wait_exit() == 0
    assert ADMIN not in node.log_text() and "wrong-secret" not in node.log_text()
    with node.start().grpc(token=ADMIN) as client:
        stored = {kv.key for kv in client.call("Range", **prefix_range(b"put/")).kvs}
    for key, (raw, stream) in puts.items():
        status = raw.responses[stream].status
        assert status or stream > raw.goaway[0]
        assert status == TIMED_OUT or (key in stored) == (status == OK), (key, status)


def test_without_a_quorum_no_error_claims_more_than_is_known(tmp_path):
    with EtcdCluster(tmp_path, 3) as cluster:
        leader = cluster[cluster.wait_leader()]
        with Connection(leader.etcd_port) as raw:
            strict, lenient = raw.start("LeaseKeepAlive", headers={"hasleader": "true"}), raw.start("LeaseKeepAlive")
            assert raw.call("Put", key=b"a") == OK
            others = [cluster[name] for name in cluster.followers()]
            for member in others:
                member.signal(signal.SIGSTOP)
            write = raw.start("Put", message("Put", key=b"b"))
            assert raw.status(strict) == NO_LEADER
            assert raw.call("Range", {"hasleader": "true"}, key=b"a", serializable=True) == NO_LEADER
            assert raw.call("Range", key=b"a", serializable=True) == OK and not raw.responses[lenient].status
            status = raw.status(write)
            for member in others:
                member.signal(signal.SIGCONT)
            if status == NO_LEADER:  # On a slow machine the leader steps down before the write arrives.
                assert leader.request("GET", "/v1/kv/b")[0] == 404
            else:
                assert status == TIMED_OUT
