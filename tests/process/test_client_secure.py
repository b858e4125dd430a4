"""The commands over TLS and Unix sockets, and what they show of themselves."""

import contextlib
import http.server
import json
import os
import re
import shutil
import socket
import subprocess
import threading
import types
from pathlib import Path

import pytest

from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import Node, binary, until


def coordd(*arguments, **environment):
    clean = {k: v for k, v in os.environ.items() if not k.startswith("COORD")}
    clean |= {k: str(v) for k, v in environment.items()}
    return subprocess.run([binary(), *map(str, arguments)], env=clean, capture_output=True, text=True, timeout=120, check=False)


@pytest.mark.skipif(not shutil.which("openssl"), reason="no openssl to make certificates")
def test_over_tls(tmp_path):
    ours = Authority(tmp_path, "ours")
    cert, key = ours.certificate("node", names="DNS:localhost,IP:127.0.0.1")
    mine = ours.certificate("alice")
    with Node(tmp_path, "--tls-cert", str(cert), "--tls-key", str(key), "--tls-client-ca", str(ours.ca),
              "--accept-access-gap", "http") as node:
        url = f"https://localhost:{node.port}"
        assert coordd("put", "a", "b", "--endpoints", url, "--ca", ours.ca).returncode == 0
        told = {"COORDD_ENDPOINTS": url, "COORDD_CA": ours.ca, "COORDD_CERT": mine[0], "COORDD_KEY": mine[1]}
        assert coordd("get", "a", **told).stdout == coordd("get", "a", **told, COORDD_TOKEN="two words").stdout == "b"
        relative = os.path.relpath(ours.ca)
        within = coordd("lock", "a", "--endpoints", url, "--ca", relative, "--", "sh", "-c", 'cd / && "$0" get a', binary())
        assert within.stdout == "b", within.stderr  # the command within is told all of it
        unknown = coordd("get", "a", "--endpoints", url)
        assert unknown.returncode == 3 and "certificate" in unknown.stderr
        plain = coordd("get", "a", "--endpoints", f"http://localhost:{node.port}")
        assert plain.returncode == 3 and "https://" in plain.stderr
        for listen in f"0.0.0.0:{node.port}", f'"https://:{node.port}"':  # env files of Docker keep the quotes
            assert coordd("health", COORDD_LISTEN=listen, COORDD_TOKEN_FILE="missing").returncode == 0


def serve(directory, pki, client_ca, port=0):
    return Node(directory, "--listen", f"127.0.0.1:{port},unix:{directory / 'socket'}", "--tls-cert", str(pki.files / "node.pem"),
                "--tls-key", str(pki.files / "node.key"), "--tls-client-ca", str(client_ca), "--tls-client-auth", "required")


@pytest.fixture(scope="module", name="pki")
def make_pki(tmp_path_factory):
    """The node at `url` requires a client certificate below `root`. The intermediate CA has issued those in `files`."""
    if not shutil.which("openssl"):
        pytest.skip("no openssl to make certificates")
    directory = tmp_path_factory.mktemp("pki")
    root, other = Authority(directory, "root"), Authority(directory, "other")
    issuing = Authority(directory, "issuing", root)
    files = issuing.directory
    issuing.certificate("node", names="IP:127.0.0.1", usage="serverAuth")
    issuing.certificate("alice")
    issuing.reissue("alice", "expired", 2020)
    for command in ("x509 -in alice.pem -outform der -out alice.der", "x509 -in ca.pem -outform der -out ca.der",
                    "pkey -in alice.key -outform der -out key.der", "pkey -in alice.key -aes256 -passout pass:word -out aes.key"):
        issuing.run(*command.split())
    (files / "chain.der").write_bytes((files / "alice.der").read_bytes() + (files / "ca.der").read_bytes())
    (files / "reversed.pem").write_text("".join((files / name).read_text() for name in ("ca.pem", "alice.key", "alice.pem")))
    (files / "utf16.pem").write_bytes(issuing.ca.read_text().replace("\n", "\r\n").encode("utf-16"))
    (files / "bob.pem").write_text("".join(file.read_text() for file in other.certificate("bob")))
    pki = types.SimpleNamespace(root=root, other=other, files=files)
    with serve(directory, pki, root.ca) as node:
        pki.url = f"https://127.0.0.1:{node.port}"
        yield pki


def tls_options(pki, **files):
    files = {"ca": "ca.pem", "cert": "reversed.pem"} | files
    return [f"--{option}={pki.files / name}" for option, name in files.items() if name]


@pytest.mark.parametrize("files", [{}, {"key": "alice.key"}, {"ca": "utf16.pem"},
                                   {"ca": "ca.der", "cert": "chain.der", "key": "key.der"}], ids=str)
def test_certificate_files_that_work(pki, files):
    done = coordd("call", "auth.me", "--endpoints", pki.url, *tls_options(pki, **files))
    assert done.returncode == 0 and "cert:alice" in done.stdout, done.stderr


@pytest.mark.parametrize(("files", "message"), [
    ({"key": "aes.key"}, "aes.key is encrypted with a passphrase"),
    ({"key": "node.key"}, "node.key does not match any certificate in --cert"),
    ({"key": "missing"}, "missing: No such file"),
    ({"cert": "alice.pem"}, "alice.pem contains no private key"),
    ({"cert": "expired.pem", "key": "alice.key"}, "expired.pem has expired"),
    ({"cert": "node.pem", "key": "node.key"}, "node.pem is not a client certificate"),
    ({"ca": "alice.key"}, "alice.key contains no certificate"),
    ({"ca": "bob.pem"}, "bob.pem: SSL certificate problem"),
    ({"cert": "bob.pem"}, "bob.pem: the node does not trust its CA"),
    ({"cert": None, "key": "alice.key"}, "--key is set without --cert"),
    ({"cert": None}, "requires a client certificate")], ids=str)
def test_certificate_files_that_fail_with_the_cause(pki, files, message):
    options = ["--endpoints", f"{pki.url},https://127.0.0.1:1", *tls_options(pki, **files)]
    for done, code in (coordd("get", "a", *options), 3), (coordd("lock", "a", *options, "--", "true"), 125):
        assert done.returncode == code and message in done.stderr and "running there" not in done.stderr, done.stderr


def test_certificate_files_are_not_read_without_tls(listener):
    coordd("get", "a", "--endpoints", listener.url, COORDD_CA="missing", COORDD_CERT="missing")
    assert listener.seen


def test_certificate_files_that_are_pipes(pki):
    script = '"$0" lock pipes --endpoints "$1" --ca <(cat "$2/ca.pem") --cert - <"$2/reversed.pem" -- '
    script += '"$0" call auth.me --field identity'
    done = subprocess.run(["bash", "-c", script, binary(), pki.url, pki.files],
                          capture_output=True, text=True, timeout=120, check=False)
    assert (done.returncode, done.stdout, done.stderr) == (0, "cert:alice\n", "")


def test_ssl_cert_file_is_trusted_without_ca(pki):
    done = coordd("call", "auth.me", "--endpoints", pki.url, *tls_options(pki, ca=None), SSL_CERT_FILE=pki.files / "ca.pem")
    assert done.returncode == 0, done.stderr


def test_wrappers_do_not_wait_with_a_rejected_certificate(pki):
    for command in "lock a --wait 1h", "work jobs --wait 1h", "member web n1":
        done = coordd(*command.split(), "--endpoints", pki.url, *tls_options(pki, cert="bob.pem"), "--", "true")
        assert done.returncode == 125 and "does not trust its CA" in done.stderr, done.stderr


def test_a_rejected_certificate_is_tried_on_the_next_node(tmp_path, pki):
    with serve(tmp_path, pki, pki.other.ca) as node:
        endpoints = f"{pki.url},https://127.0.0.1:{node.port}"
        assert "cert:bob" in coordd("call", "auth.me", "--endpoints", endpoints, *tls_options(pki, cert="bob.pem")).stdout


@contextlib.contextmanager
def running(*arguments):
    with subprocess.Popen([binary(), *arguments], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.timing
def test_a_bad_rotation_does_not_end_the_connection_of_a_lock_holder(tmp_path, pki):
    cert = shutil.copy(pki.files / "reversed.pem", tmp_path / "cert")
    options = ["--endpoints", pki.url, *tls_options(pki, cert=cert)]

    def time_left():
        shown = coordd("call", "lock.get", "rotated", "--json", "--endpoints", pki.url, *tls_options(pki))
        return json.loads(shown.stdout)["holders"][0]["expires_in_ms"]

    with running("lock", "rotated", "--ttl", "9s", *options, "--", "sh", "-c", "echo started; read line") as job:
        assert job.stdout.readline() == "started\n"
        samples = [time_left()]
        until(lambda: samples.append(time_left()) or samples[-1] > samples[-2], "the first renewal", pause_s=0.5)
        shutil.copy(pki.files / "bob.pem", cert)
        assert job.communicate("\n", timeout=120)[1] == "" and job.returncode == 0


def handshake_failures(node):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(node.directory / "socket"))
        connection.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        metrics = connection.makefile().read()
    return int(re.search(r"^coordd_http_tls_handshakes_failed_total (\d+)", metrics, re.MULTILINE)[1])


def test_a_lock_holder_outlasts_a_rejection_and_uses_its_new_certificate(tmp_path, pki):
    port = free_ports(1)[0]
    cert = shutil.copy(pki.files / "reversed.pem", tmp_path / "cert")
    options = ["--endpoints", f"https://127.0.0.1:{port}", *tls_options(pki, cert=cert)]
    with contextlib.ExitStack() as stack:
        with serve(tmp_path, pki, pki.root.ca, port):
            job = stack.enter_context(running("lock", "a", "--ttl", "5m", *options, "--", "sh", "-c", "echo started; cat"))
            assert job.stdout.readline() == "started\n"
        with serve(tmp_path, pki, pki.other.ca, port) as node:
            job.stdin.close()
            until(lambda: handshake_failures(node) >= 2, "the client tries again after a rejection", pause_s=0.1)
            shutil.copy(pki.files / "bob.pem", cert)
            assert job.wait(120) == 0 and job.stderr.read() == ""


@pytest.mark.campaign
def test_running_commands_end_when_they_stay_rejected(tmp_path, pki):
    port = free_ports(1)[0]
    options = ["--endpoints", f"https://127.0.0.1:{port}", *tls_options(pki)]
    with contextlib.ExitStack() as stack:
        with serve(tmp_path, pki, pki.root.ca, port):
            assert coordd("call", "lock.acquire", "a", "ttl=10m", *options).returncode == 0
            watch = stack.enter_context(running("watch", "/locks/", "--initial", *options))
            waiter = stack.enter_context(running("lock", "a", "--owner", "patient", *options, "--", "true"))
            member = stack.enter_context(running("member", "web", "n1", *options, "--", "sh", "-c", "echo; exec cat"))
            task = 'echo >&2; until [ -e "$0" ]; do sleep 0.1; done'
            worker = stack.enter_context(running("work", "jobs", *options, "--", "sh", "-c", task, tmp_path / "go"))
            assert coordd("call", "queue.enqueue", "jobs", "payload=1", *options).returncode == 0 and worker.stderr.readline()
            assert watch.stdout.readline() and member.stdout.readline()
            until(lambda: "patient" in coordd("call", "lock.get", "a", "--json", *options).stdout, "it waits", pause_s=0.1)
        with serve(tmp_path, pki, pki.other.ca, port):
            (tmp_path / "go").touch()
            for process, code in (watch, 3), (waiter, 125), (member, 120), (worker, 125):
                assert process.wait(150) == code and "rejected the client certificate" in process.stderr.read()


def test_over_a_unix_socket(tmp_path):
    path = tmp_path / "socket"
    with Node(tmp_path, "--listen", f"127.0.0.1:0,unix:{path}"):
        assert coordd("put", "a/b c", "d", "--endpoints", f"unix:{path}").returncode == 0
        assert coordd("get", "a/b c", COORDD_ENDPOINTS=f"http://127.0.0.1:1,unix://{path}").stdout == "d"
        assert coordd("health", COORDD_LISTEN=f"unix:{path},:1").returncode == 0
    gone = coordd("get", "a", "--endpoints", f"unix:{path}")
    assert gone.returncode == 3 and str(path) in gone.stderr


class Listener(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen.append(self.headers.get("Authorization"))
        if self.server.then:
            self.server.then.pop()()
            self.send_response(503)
        else:
            self.send_response(200)
        self.send_header("Coord-Node", "n1")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def listener():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Listener)
    server.seen, server.then = [], []
    server.url = f"http://127.0.0.1:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    yield server
    server.shutdown()
    server.server_close()
    thread.join()


def test_tokens(tmp_path, listener):
    file = tmp_path / "token"
    file.write_bytes(b"\xef\xbb\xbfabc\r\n")
    coordd("get", "a", "--endpoints", listener.url, "--token-file", file)
    coordd("get", "a", COORDD_ENDPOINTS=listener.url, COORDD_TOKEN_FILE=file, COORDD_ACCESS_TOKEN="other")
    coordd("get", "a", COORDD_ENDPOINTS=listener.url, COORDD_ACCESS_TOKEN="def\n")
    coordd("get", "a", COORDD_ENDPOINTS=listener.url)
    assert listener.seen == ["Bearer abc", "Bearer abc", "Bearer def", None]


def test_no_command_runs_with_only_the_removed_variable(tmp_path: Path, listener: http.server.HTTPServer) -> None:
    (tmp_path / "file").write_text("queues: {q: {}}")
    for command in ("get a", "put a b", "list", "call lock.list", "lock a -- echo ran", "elect a --pipe", "work q -- echo ran",
                    "member g a --join-later -- echo ran", "enqueue q a", "watch", "status", "doctor", "top", "export",
                    f"apply {tmp_path}/file", f"backup {tmp_path}/backup", f"dns --listen=127.0.0.1:{free_ports(1)[0]}",
                    "get a --cert=unused-without-tls", "get a --endpoints=" + listener.url.replace("//", "//proxy:password@")):
        done = coordd(*command.split(), COORDD_ENDPOINTS=listener.url, COORDD_TOKEN="hunter2", COORDD_ACCESS_TOKEN="")
        assert done.returncode and not done.stdout, command
        assert "COORDD_ACCESS_TOKEN" in done.stderr and "hunter2" not in done.stderr, command
    assert not listener.seen


def test_the_removed_variable_is_ignored_beside_a_credential(tmp_path: Path, listener: http.server.HTTPServer) -> None:
    (tmp_path / "token").write_text("file")
    for variables in ({"COORDD_ACCESS_TOKEN": "variable"}, {"COORDD_TOKEN_FILE": tmp_path / "token"}, {"COORDD_TOKEN": ""}):
        coordd("get", "a", **{"COORDD_ENDPOINTS": listener.url, "COORDD_TOKEN": "two words"} | variables)
    assert listener.seen == ["Bearer variable", "Bearer file", None]
    with Node(tmp_path, environment={"COORDD_TOKEN": "old"}) as node:
        assert coordd("health", "--endpoints", f"http://127.0.0.1:{node.port}", COORDD_TOKEN="old").returncode == 0


def test_a_new_token_is_read_for_the_next_request(tmp_path, listener):
    file = tmp_path / "token"
    file.write_text("old")
    listener.then = [lambda: file.write_text("new")]
    assert coordd("get", "a", "--endpoints", listener.url, "--token-file", file).returncode == 0
    assert listener.seen == ["Bearer old", "Bearer new"]


def test_a_token_that_can_be_read_once(tmp_path):
    """As a shell gives it by --token-file <(...); a lock has several clients."""
    ours, theirs = os.pipe()
    os.write(theirs, b"abc\n")
    os.close(theirs)
    with Node(tmp_path) as node:
        done = subprocess.run([binary(), "lock", "a", "--endpoints", f"http://127.0.0.1:{node.port}",
                               "--token-file", f"/dev/fd/{ours}", "--", "echo", "done"],
                              pass_fds=[ours], capture_output=True, text=True, check=False)
    os.close(ours)
    assert (done.returncode, done.stdout) == (0, "done\n"), done.stderr


@pytest.mark.parametrize("text", ["two words", "", "a\r\nHost: b"])
def test_what_is_no_token_is_sent_nowhere(tmp_path, listener, text):
    (tmp_path / "token").write_text(text)
    done = coordd("get", "a", "--endpoints", listener.url, "--token-file", tmp_path / "token")
    assert done.returncode != 0 and "--token-file" in done.stderr
    if text:
        done = coordd("get", "a", COORDD_ENDPOINTS=listener.url, COORDD_ACCESS_TOKEN=text)
        assert done.returncode != 0 and "COORDD_ACCESS_TOKEN" in done.stderr
    assert not listener.seen


def test_a_secret_is_no_argument():
    done = coordd("get", "a", "--token", "abc")
    assert done.returncode == 2 and "abc" not in done.stderr
