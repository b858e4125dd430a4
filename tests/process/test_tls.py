"""TLS for clients: certificates of both sides, read anew while all goes on; who speaks the wrong language."""

import contextlib
import http.client
import select
import shutil
import signal
import socket
import ssl
import subprocess
import threading

import pytest

from tests.support.authority import Authority, client_context
from tests.support.node import Node, binary, put_too_much, read_answer, until

pytestmark = pytest.mark.skipif(not shutil.which("openssl"), reason="no openssl to make certificates")
NAMES = "DNS:localhost,IP:127.0.0.1"


class Secure(Node):
    """Its first address speaks TLS, its second is plain: `request` asks that."""

    def __init__(self, directory, *flags, ours=None):
        self.ours = ours or Authority(directory, "ours")
        self.cert, self.key = self.ours.certificate("node", names=NAMES)
        super().__init__(directory, "--listen", "127.0.0.1:0,http://127.0.0.1:0", "--tls-cert", str(self.cert),
                         "--tls-key", str(self.key), *flags)

    def secure_port(self):
        return int(self.log_text().split("listen=https://127.0.0.1:")[1].split(",")[0])

    def connect(self, identity=None, version=None):
        context = client_context(self.ours.ca, identity)
        if version:
            context.minimum_version = context.maximum_version = version
        return http.client.HTTPSConnection("localhost", self.secure_port(), timeout=60, context=context)


def ask(connection, method="GET", path="/v1/kv", **more):
    connection.request(method, path, **more)
    return read_answer(connection)


def figure(node, name):
    text = node.request("GET", "/metrics")[2]
    return int(text.split(f"\ncoordd_{name} ")[1].split()[0])


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_requests(tmp_path, version):
    with Secure(tmp_path, "--api-threads", "2") as node:
        connection = node.connect(version=version)
        for size in 1, 20_000, 1_000_000:
            assert ask(connection, "PUT", "/v1/kv/a", body=b"x" * size)[0] in (200, 201)
            assert ask(connection, path="/v1/kv/a")[2] == "x" * size
        assert connection.sock.selected_alpn_protocol() in (None, "http/1.1")
        connection.sock.sendall(b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n" * 3)  # early
        text = b""
        while text.count(b"HTTP/1.1 200") < 3:
            text += connection.sock.recv(100_000)
        assert put_too_much(node.connect(version=version))[0] == 413


def test_a_host_in_the_certificate_is_accepted_over_tls(tmp_path):
    with Secure(tmp_path) as node:
        def status(host):
            with contextlib.closing(node.connect()) as connection:
                return ask(connection, headers={"Host": host})[0]

        assert status("coordd.example") == 403
        node.ours.certificate("node", subject="/CN=subject.example",
                              names=NAMES + ",DNS:coordd.example,DNS:*.wild.example,IP:192.0.2.1,IP:2001:db8::1")
        node.process.send_signal(signal.SIGHUP)
        until(lambda: status("coordd.example") == 200, "the new certificate's name is accepted")
        for host in "COORDD.example.:7400", "192.0.2.1:7400", "[2001:db8::1]:7400":
            assert status(host) == 200, host
        for host in ("other.example", "a.coordd.example", ".example", "subject.example", "a.wild.example", "192.0.2.2",
                     "192.0.2.1.other.example", "192.0.2.1 .other.example"):
            assert status(host) in (400, 403), host
        assert ask(node.connect(), headers={"Host": "coordd.example", "Origin": "https://other.example"})[0] == 403
        assert node.request("GET", "/v1/kv", headers={"Host": "coordd.example"})[2]["code"] == "bad_host"


def test_the_console_address_keeps_the_ip_address_that_a_certificate_may_name(tmp_path):
    with Secure(tmp_path) as node:
        assert f"console=https://127.0.0.1:{node.secure_port()}/ui/" in node.log_text()


def test_who_waits_and_streams(tmp_path):
    with Secure(tmp_path) as node:
        stream = node.connect()
        stream.request("GET", "/v1/watch?prefix=/locks/", headers={"Accept": "application/x-ndjson"})
        response = stream.getresponse()
        assert ask(node.connect(), "POST", "/v1/locks/a/acquire?ttl=1h&owner=a")[0] == 201
        while b'"owner":"a"' not in response.readline():
            pass
        waiter = node.connect()
        waiter.request("POST", "/v1/locks/a/acquire?ttl=1h&owner=b&wait=10m")
        until(lambda: node.request("GET", "/v1/locks/a")[2]["waiter_count"] == 1, "it waits")
        waiter.sock.close()
        waiter.close()
        until(lambda: node.request("GET", "/v1/locks/a")[2]["waiter_count"] == 0, "its place is free")


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_farewell_is_an_end(tmp_path, version):
    """Python's asyncio then waits for the one of the node before it closes the connection."""
    with Secure(tmp_path) as node:
        assert node.request("POST", "/v1/locks/a/acquire?ttl=1h&owner=a")[0] == 201
        waiter, stream, early = (node.connect(version=version) for _ in range(3))
        waiter.request("POST", "/v1/locks/a/acquire?ttl=1h&owner=b&wait=10m")
        early.request("POST", "/v1/locks/a/acquire?ttl=1h&owner=c&wait=10m")
        early.sock.sendall(b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n")
        stream.request("GET", "/v1/watch?prefix=/locks/")
        assert stream.getresponse().status == 200
        until(lambda: node.request("GET", "/v1/locks/a")[2]["waiter_count"] == 2, "they wait")
        assert figure(node, "http_streams") == 1
        for each in waiter, stream:
            each.sock.settimeout(0.5)
            with contextlib.suppress(OSError):
                each.sock.unwrap()  # a farewell; the socket stays open
        until(lambda: node.request("GET", "/v1/locks/a")[2]["waiter_count"] == 1, "its place is free")
        until(lambda: figure(node, "http_streams") == 0, "the stream has ended")


def test_new_keys_amid_a_connection(tmp_path):
    """OpenSSL then writes while it reads."""
    with Secure(tmp_path) as node:
        client = subprocess.Popen(["openssl", "s_client", "-connect", f"127.0.0.1:{node.secure_port()}", "-CAfile", node.ours.ca],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        seen = []
        reader = threading.Thread(target=lambda: seen.extend(client.stdout))
        reader.start()
        until(lambda: any(b"Verify return code" in line for line in seen), "it is connected")
        for count in 1, 2, 3:
            client.stdin.write(b"K\n")
            client.stdin.flush()
            until(lambda: sum(b"KEYUPDATE" in line for line in seen) >= count, "it has asked for new keys")
            client.stdin.write(b"GET /v1/kv HTTP/1.1\r\nHost: localhost\r\n\r\n")
            client.stdin.flush()
            until(lambda: sum(b"HTTP/1.1 200" in line for line in seen) >= count, "it is answered")
        client.kill()
        reader.join()
        client.wait()


def test_certificates_of_clients(tmp_path):
    theirs = Authority(tmp_path, "theirs")
    other = Authority(tmp_path, "other")
    with Secure(tmp_path, "--tls-client-ca", str(theirs.ca), "--accept-access-gap", "http") as node:
        assert ask(node.connect(), path="/v1/auth/me")[2]["identity"] == "anonymous"
        assert ask(node.connect(theirs.certificate("alice")), path="/v1/auth/me")[2]["identity"] == "cert:alice"
        good = figure(node, "http_tls_handshakes_total")
        for identity in (other.certificate("alice"), theirs.certificate("nobody", subject="/O=x", names="email:a@b.example"),
                         theirs.certificate("server", usage="serverAuth"), theirs.expired_certificate("old")):
            with pytest.raises((ssl.SSLError, OSError)) as refusal:
                ask(node.connect(identity))
            assert "alert" in str(refusal.value).lower(), refusal.value  # the reason, and no broken connection
        until(lambda: figure(node, "http_tls_handshakes_failed_total") >= 4, "the last failure is counted")
        assert figure(node, "http_tls_handshakes_total") == good and figure(node, "http_tls_handshakes_failed_total") == 4
        until(lambda: "TLS handshakes with clients failed" in node.log_text(), "the log says why")


def test_client_certificates_can_be_required(tmp_path):
    theirs = Authority(tmp_path, "theirs")
    with Secure(tmp_path, "--tls-client-ca", str(theirs.ca), "--tls-client-auth", "required") as node:
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            assert ask(node.connect(theirs.certificate("alice"), version))[0] == 200
            with pytest.raises(ssl.SSLError, match="alert"):
                ask(node.connect(version=version))
        probe = http.client.HTTPConnection("localhost", node.secure_port(), timeout=60)
        assert ask(probe, path="/readyz")[0] == 200
        assert ask(probe)[0] == 400


@pytest.mark.campaign
def test_the_rest_of_a_record_never_comes(tmp_path):
    """The connection ends as one does that sends half a request."""
    with Secure(tmp_path, "--idle-timeout", "1s") as node:
        connection = node.connect()
        assert ask(connection)[0] == 200
        raw = socket.socket(fileno=connection.sock.detach())
        raw.settimeout(60)
        raw.sendall(b"\x17\x03\x03")
        while raw.recv(1000):
            pass
        raw.close()


def test_plain_http_on_the_tls_port(tmp_path):
    with Secure(tmp_path) as node:
        port = node.secure_port()
        plain = http.client.HTTPConnection("localhost", port, timeout=60)
        answer = ask(plain)
        assert answer[0] == 400 and "https://" in answer[2]["detail"]
        assert ask(plain, path="/readyz")[0] == 200
        assert subprocess.run([binary(), "health"], env={"COORDD_LISTEN": f"https://:{port}"}, check=False).returncode == 0
        with socket.create_connection(("localhost", port)) as garbage:
            garbage.sendall(b"\x16\x03\x01\x00\x05hello")
            assert garbage.recv(100)[:1] == b"\x15"  # an alert
        until(lambda: "use https://" in node.log_text(), "the log says so")


def test_tls_on_the_plain_port(tmp_path):
    """This needs another node, because a node logs these mistakes at most once a minute."""
    with Secure(tmp_path) as node:
        with pytest.raises(ssl.SSLError):
            there = socket.create_connection(("localhost", node.port))
            ssl.create_default_context().wrap_socket(there, server_hostname="localhost")
        until(lambda: "use http://" in node.log_text(), "the log says so")


def serial(node):
    connection = node.connect()
    connection.connect()
    return connection.sock.getpeercert()["serialNumber"]


def test_certificates_are_read_anew(tmp_path):
    """When the files change, and at SIGHUP; not while only one of the two is new. Nothing breaks off."""
    with Secure(tmp_path) as node:
        stays = node.connect()
        assert ask(stays)[0] == 200
        before, ends = serial(node), figure(node, "http_certificate_expiry_timestamp_seconds")
        cert, key = node.ours.certificate("node", names=NAMES, days=90, file="newer")
        shutil.copy(cert, node.cert)
        until(lambda: "for clients failed: keeping the previous one" in node.log_text(), "half a pair is refused")
        assert serial(node) == before
        shutil.copy(key, node.key)
        until(lambda: serial(node) != before, "the new pair is used", pause_s=0.05)
        until(lambda: figure(node, "http_certificate_expiry_timestamp_seconds") > ends, "the metric shows the new expiry")
        newer = serial(node)
        node.key.write_text("nonsense")
        node.signal(signal.SIGHUP)
        until(lambda: "tls=\"as before\"" in node.log_text(), "a broken key is refused")
        assert serial(node) == newer and ask(stays)[0] == 200
        assert "expires soon" not in node.log_text()


def test_an_end_that_is_near(tmp_path):
    ours = Authority(tmp_path, "ours")
    cert, key = ours.certificate("soon", names=NAMES, days=20)
    with Node(tmp_path, "--tls-cert", str(cert), "--tls-key", str(key)) as node:
        until(lambda: "the certificate for clients, or its CA, expires soon" in node.log_text(), "a warning")


@pytest.mark.parametrize("flags, why", [(["--tls-cert", "a"], "set both"), (["--tls-client-ca", "a"], "set both"),
                                        (["--tls-cert", "a", "--tls-key", "b"], "No such file"),
                                        (["--listen", "https://127.0.0.1:0"], "needs --tls-cert")])
def test_what_does_not_belong_together(run, flags, why):
    code, said = run("serve", "--data-dir", "data", *flags)
    assert code == (1 if why == "No such file" else 2) and why in said


@pytest.mark.timing
def test_a_good_client_among_many_that_fail(tmp_path):
    """The newest of an address where some failed is served first: behind all of them it would come too late."""
    context, hello = ssl.create_default_context(), ssl.MemoryBIO()
    context.set_ecdh_curve("secp384r1")  # takes the node longer than us
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
    hello = hello.read()
    with Secure(tmp_path) as node, contextlib.ExitStack() as stack:

        def begin():
            there = stack.enter_context(socket.create_connection(("localhost", node.secure_port())))
            there.sendall(hello)
            return there

        first = begin()
        first.recv(1)
        first.close()
        until(lambda: figure(node, "http_tls_handshakes_failed_total") == 1, "it has failed")
        many = [begin() for _ in range(200)]
        assert ask(node.connect())[0] == 200
        assert len(select.select(many, [], [], 0)[0]) < len(many)


def test_a_stop_waits_for_no_handshake(tmp_path):
    with Secure(tmp_path) as node:
        silent = [socket.create_connection(("localhost", node.secure_port())) for _ in range(3)]
        silent[1].sendall(b"\x16\x03\x01")
        connected = node.connect()
        connected.connect()
        assert node.stop(limit_s=60) == 0
        for each in silent:
            each.close()
