"""The gRPC transport: headers, framing, malformed input, cancellation, flow control and shutdown."""

import re
import signal
import socket
import subprocess

import pytest

from tests.etcd import http2 as h2
from tests.etcd.http2 import Connection, data_frames, frame, header_frames, message, number
from tests.etcd.servers import metric
from tests.support.node import Node, binary, until

OK = ("OK", "")
MIB = 1024 * 1024


@pytest.fixture
def raw(node):
    with Connection(node.etcd_port) as connection:
        yield connection


@pytest.mark.parametrize("authority", ["http://127.0.0.1:2379", "#initially=[127.0.0.1:2379;127.0.0.1:2380]", "", None])
def test_the_authority_may_be_anything(raw, authority):
    assert raw.call("Range", {":authority": authority}, key=b"a") == OK


@pytest.mark.parametrize("headers, code, text", [
    ({":method": "GET"}, "INVALID_ARGUMENT", "must be a POST"),
    ({":path": None}, "INVALID_ARGUMENT", "must be a POST"),
    ({"grpc-timeout": "5"}, "INTERNAL", "grpc-timeout"),
    ({"grpc-timeout": "123456789S"}, "INTERNAL", "grpc-timeout"),
    ({"padding": "x" * 40000}, "RESOURCE_EXHAUSTED", "32 KiB"),
    ({":path": "/v1/kv/a"}, "UNIMPLEMENTED", "KV, Watch, Lease"),
    ({":path": "/etcdserverpb.Cluster/MemberAdd"}, "UNIMPLEMENTED", "--join"),
    ({":path": "/etcdserverpb.Maintenance/Downgrade"}, "UNIMPLEMENTED", "--max-level"),
], ids=range(8))
def test_bad_headers_fail_only_their_request(raw, client, prefix, headers, code, text):
    status = raw.call("Put", headers, key=prefix)
    assert status[0] == code and text in status[1]
    assert raw.call("Range", key=prefix) == OK
    assert client.get(prefix) is None


@pytest.mark.parametrize("body, code, text", [
    (b"", "INTERNAL", "no message"),
    (b"\0\0\0", "INTERNAL", "middle of a message"),
    (b"\0" + number(10) + b"short", "INTERNAL", "middle of a message"),
    (b"\1" + number(3) + b"abc", "UNIMPLEMENTED", "compress"),
    (b"\7" + number(0), "INTERNAL", "compression flag"),
    (b"\0" + number(2) + b"\x0a\x7f", "INTERNAL", "cannot decode"),
    (b"\0" + number(2**32 - 1), "INVALID_ARGUMENT", "etcdserver: request is too large"),
], ids=range(7))
def test_bad_messages_fail_only_their_request(raw, body, code, text):
    status = raw.status(raw.start("Put", body))
    assert status[0] == code and text in status[1]
    assert raw.call("Range", key=b"a") == OK


def test_the_largest_value_fits_and_a_larger_request_gets_the_error_of_etcd(client, prefix):
    value = bytes(range(256)) * (6 * 1024)
    client.put(prefix, value)
    assert client.get(prefix).value == value
    for size in (2 * MIB, 8 * MIB):
        assert client.error("Put", key=prefix, value=bytes(size)).args == ("INVALID_ARGUMENT", "etcdserver: request is too large")


def test_the_refusal_of_a_compressed_message_names_the_accepted_encoding(raw):
    stream = raw.start("Put", b"\1" + number(3) + b"abc")
    assert raw.status(stream)[0] == "UNIMPLEMENTED"
    assert raw.responses[stream].trailers["grpc-accept-encoding"] == "identity,gzip"


def test_the_rest_of_a_refused_request_does_not_end_the_connection(raw):
    """By default, libnghttp2 1.67 and later end a connection after 1,000 or 10,000 frames for closed streams."""
    stream = raw.start("Put", b"\0" + number(2 * MIB), end=False)
    raw.read_until(lambda: raw.responses[stream].reset is not None)
    raw.send(frame(h2.DATA, 0, stream, b"x") * 12000)
    assert raw.call("Range", key=b"a") == OK and not raw.goaway


def test_thousands_of_responses_may_be_queued(raw):
    """By default, the newest libnghttp2 ends a connection that has 5,000 frames queued."""
    streams = [raw.new_stream() for _ in range(6000)]
    raw.send(b"".join(frame(h2.HEADERS, h2.END_HEADERS, each, b"\x83") for each in streams))
    assert raw.call("Range", key=b"a") == OK and not raw.goaway


def test_bytes_may_arrive_one_at_a_time(node, client):
    lease = client.grant()
    body = message("LeaseKeepAlive", ID=lease) * 3
    frames = b"".join(data_frames(1, body[at:at + 7]) for at in range(0, len(body), 7)) + data_frames(1, b"", end=True)
    with Connection(node.etcd_port, greeting=False) as raw:
        for byte in h2.PREFACE + frame(h2.SETTINGS, 0, 0) + header_frames(1, "LeaseKeepAlive") + frames:
            raw.send(bytes([byte]))
            client.get(b"a")  # After this round trip the node has read the byte.
        assert raw.status(1) == OK
        assert [response.ID for response in raw.receive(1, "LeaseKeepAlive")] == [lease] * 3


@pytest.mark.parametrize("frames, error", [
    (frame(h2.DATA, 0, 0, b"x"), h2.PROTOCOL_ERROR),
    (frame(h2.PING, 0, 0, b"short"), h2.FRAME_SIZE_ERROR),
    (frame(h2.HEADERS, h2.END_HEADERS, 1, b"\xff" * 9), h2.COMPRESSION_ERROR),
    (frame(h2.HEADERS, 0, 1, b"\x83") + frame(h2.PING, 0, 0, bytes(8)), h2.PROTOCOL_ERROR),
    (frame(h2.WINDOW_UPDATE, 0, 0, number(h2.WINDOW_MAX)), h2.FLOW_CONTROL_ERROR),
    (frame(h2.HEADERS, 0, 1, b"\x83") + frame(h2.CONTINUATION, 0, 1) * 100, h2.ENHANCE_YOUR_CALM),
    (frame(h2.SETTINGS, 0, 0) * 600, h2.ENHANCE_YOUR_CALM),
    (frame(h2.PING, 0, 0, bytes(8)) * 20000, h2.ENHANCE_YOUR_CALM),
], ids=["data", "size", "hpack", "interleaved", "window", "continuations", "settings", "pings"])
def test_malformed_frames_and_floods_end_only_their_connection(raw, client, frames, error):
    raw.send(frames)
    assert raw.end() == error
    assert client.get(b"never written") is None


def test_a_wrong_preface_ends_the_connection(node):
    with Connection(node.etcd_port, greeting=False) as raw:
        raw.send(b"PRI * HTTP/9.9\r\n\r\nSM\r\n\r\n")
        assert raw.end() == h2.PROTOCOL_ERROR


def test_frequent_pings_are_answered(raw):
    for _ in range(1500):
        raw.ping()


def test_a_client_may_cancel_thousands_of_calls(raw):
    """By default libnghttp2 ends a connection after 1,000 resets."""
    request = message("Range", key=b"a")
    streams = [raw.new_stream() for _ in range(2000)]
    raw.send(b"".join(header_frames(each, "Range") + data_frames(each, request, end=True)
                      + frame(h2.RST_STREAM, 0, each, number(h2.CANCEL)) for each in streams))
    assert raw.call("Range", key=b"a") == OK and not raw.goaway


@pytest.mark.parametrize("how", ["reset", "close", "timeout"])
def test_a_watch_is_released_when_its_stream_ends(node, raw, prefix, how):
    request = message("Watch", create_request={"key": prefix})
    stream = raw.start("Watch", request, end=False, headers={"grpc-timeout": "300m"} if how == "timeout" else None)
    if how == "timeout":
        assert raw.status(stream) == ("DEADLINE_EXCEEDED", "context deadline exceeded")
        raw.read_until(lambda: raw.responses[stream].reset == h2.NO_ERROR)
    else:
        assert raw.receive(stream, "Watch")[0].created and metric(node, "http_streams") >= 1
        raw.send(frame(h2.RST_STREAM, 0, stream, number(h2.CANCEL))) if how == "reset" else raw.close()
    until(lambda: metric(node, "http_streams") == 0, "the watch has ended")


def test_a_stream_that_is_not_read_delays_no_other_and_loses_nothing(node, client, prefix):
    value = b"v" * 100000
    with Connection(node.etcd_port, window=1000) as raw:
        watch = raw.start("Watch", message("Watch", create_request={"key": prefix}), end=False)
        raw.receive(watch, "Watch")
        revisions = [client.put(prefix, value) for _ in range(100)]
        assert raw.call("Range", key=b"a") == OK
        assert len(raw.responses[watch].body) == 1000 and metric(node, "http_bytes_in_flight") < 5 * MIB
        raw.send(frame(h2.WINDOW_UPDATE, 0, watch, number(100 * MIB)))
        raw.read_until(lambda: len(raw.responses[watch].body) > 100 * len(value))

        def delivered():
            return [event.kv.mod_revision for response in raw.responses[watch].messages("Watch") for event in response.events]

        raw.read_until(lambda: len(delivered()) >= 100)
        assert delivered() == revisions
    until(lambda: metric(node, "http_bytes_in_flight") == 0, "the buffers are released")


def test_responses_wait_for_a_full_socket(node, client, raw, prefix):
    client.put(prefix, bytes(MIB))
    streams = [raw.start("Range", message("Range", key=prefix)) for _ in range(20)]
    until(lambda: metric(node, "http_bytes_in_flight") > 5 * MIB, "the responses are queued")
    assert [raw.status(stream) for stream in streams] == [OK] * 20
    assert all(raw.receive(stream, "Range")[0].kvs[0].value == bytes(MIB) for stream in streams)


def test_requests_are_counted(node, client, prefix):
    names = ['etcd_requests_total{method="KV/Put",code="%s"}' % code for code in ("OK", "InvalidArgument")]
    names += ['etcd_requests_total{method="unknown",code="Unimplemented"}', 'requests_total{operation="kv.put",code="created"}']
    before = [metric(node, name) for name in names]
    client.put(prefix)
    client.error("Put")
    with Connection(node.etcd_port) as raw:
        raw.call("Put", {":path": '/a"b\\c'})
    assert [metric(node, name) for name in names] == [count + 1 for count in before]


def test_each_port_serves_only_its_own_api(node):
    for port, request in ((node.etcd_port, "GET /v1/kv"), (node.etcd_port, "POST /mcp"), (node.port, "POST /v3/kv/range")):
        with socket.create_connection(("127.0.0.1", port), 60) as connection:
            connection.sendall(f"{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".encode())
            assert connection.recv(100).startswith(b"HTTP/1.1 404")


def test_a_shutdown_ends_streams_and_names_the_last_one(own_node):
    node = own_node()
    with Connection(node.etcd_port) as raw, Connection(node.etcd_port, greeting=False) as silent:
        renewals, unfinished = raw.start("LeaseKeepAlive"), raw.start("Put", b"\0\0", end=False)
        raw.ping()
        node.signal(signal.SIGTERM)
        assert raw.status(renewals) == raw.status(unfinished) == ("UNAVAILABLE", "etcdserver: server stopped")
        assert raw.end() == h2.NO_ERROR and raw.goaway[0] == unfinished
        assert silent.end() is None
    assert node.wait_exit() == 0


@pytest.mark.parametrize("flags, text", [
    (["--etcd-listen", "2379"], "--etcd-listen must be one HOST:PORT"),
    (["--etcd-listen", "127.0.0.1:0,127.0.0.1:0"], "--etcd-listen must be one HOST:PORT"),
    (["--etcd-listen", "https://127.0.0.1:0"], "needs --tls-cert"),
    (["--etcd-listen", "127.0.0.1:0", "--etcd-version", "3.6"], "three numbers"),
    (["--etcd-advertise", "http://a:1"], "requires --etcd-listen"),
    (["--etcd-listen", "127.0.0.1:0", "--etcd-advertise", "a:1"], "--etcd-advertise must be http://HOST:PORT"),
    (["--etcd-listen", "127.0.0.1:0", "--etcd-advertise", "http://" + "a" * 250 + ":1"], "at most 255 bytes"),
], ids=range(7))
def test_bad_settings_are_rejected(tmp_path, flags, text):
    done = subprocess.run([binary(), "serve", "--data-dir", tmp_path / "data", "--listen", "127.0.0.1:0", *flags],
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2 and text in done.stderr


def test_the_log_shows_the_chosen_port(tmp_path):
    with Node(tmp_path, environment={"COORDD_ETCD_LISTEN": "127.0.0.1:0"}) as node:
        port = re.search(r'serving the etcd v3 API.* url=http://127.0.0.1:(\d+)', node.log_text()).group(1)
        with Connection(int(port)) as raw:
            assert raw.call("Range", key=b"a") == OK
