"""The commands over TLS and Unix sockets, and what they show of themselves."""

import http.server
import os
import shutil
import subprocess
import threading

import pytest

from tests.support.authority import Authority
from tests.support.node import Node, binary


def coordd(*arguments, **environment):
    clean = {k: v for k, v in os.environ.items() if not k.startswith("COORD")}
    clean |= {k: str(v) for k, v in environment.items()}
    return subprocess.run([binary(), *map(str, arguments)], env=clean, capture_output=True, text=True, timeout=120, check=False)


@pytest.mark.skipif(not shutil.which("openssl"), reason="no openssl to make certificates")
def test_over_tls(tmp_path):
    ours = Authority(tmp_path, "ours")
    cert, key = ours.certificate("node", names="DNS:localhost,IP:127.0.0.1")
    mine = ours.certificate("alice")
    with Node(tmp_path, "--tls-cert", str(cert), "--tls-key", str(key), "--tls-client-ca", str(ours.ca)) as node:
        url = f"https://localhost:{node.port}"
        assert coordd("put", "a", "b", "--endpoints", url, "--ca", ours.ca).returncode == 0
        told = {"COORDD_ENDPOINTS": url, "COORDD_CA": ours.ca, "COORDD_CERT": mine[0], "COORDD_KEY": mine[1]}
        assert coordd("get", "a", **told).stdout == "b"
        relative = os.path.relpath(ours.ca)
        within = coordd("lock", "a", "--endpoints", url, "--ca", relative, "--", "sh", "-c", 'cd / && "$0" get a', binary())
        assert within.stdout == "b", within.stderr  # the command within is told all of it
        unknown = coordd("get", "a", "--endpoints", url)
        assert unknown.returncode == 3 and "certificate" in unknown.stderr
        plain = coordd("get", "a", "--endpoints", f"http://localhost:{node.port}")
        assert plain.returncode == 1 and "https://" in plain.stderr
        for listen in f"0.0.0.0:{node.port}", f'"https://:{node.port}"':  # env files of Docker keep the quotes
            assert coordd("health", COORDD_LISTEN=listen, COORDD_TOKEN_FILE="missing").returncode == 0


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
    coordd("get", "a", COORDD_ENDPOINTS=listener.url, COORDD_TOKEN_FILE=file, COORDD_TOKEN="other")
    coordd("get", "a", COORDD_ENDPOINTS=listener.url, COORDD_TOKEN="def\n")
    coordd("get", "a", COORDD_ENDPOINTS=listener.url)
    assert listener.seen == ["Bearer abc", "Bearer abc", "Bearer def", None]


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
        done = coordd("get", "a", COORDD_ENDPOINTS=listener.url, COORDD_TOKEN=text)
        assert done.returncode != 0 and "COORDD_TOKEN" in done.stderr
    assert not listener.seen


def test_a_secret_is_no_argument():
    done = coordd("get", "a", "--token", "abc")
    assert done.returncode == 2 and "abc" not in done.stderr
