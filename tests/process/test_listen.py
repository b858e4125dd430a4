"""Several addresses, and Unix sockets beside TCP."""

import http.client
import os
import re
import signal
import socket

import pytest

from tests.support.node import Node, put_too_much, read_answer, until


class Local(http.client.HTTPConnection):
    """Over a Unix socket; curl says localhost there, too."""

    def __init__(self, path):
        super().__init__("localhost", timeout=60)
        self.path = str(path)

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)

    def ask(self, method, target, **more):
        self.request(method, target, **more)
        return read_answer(self)


def ask(path, method, target, **more):
    connection = Local(path)
    try:
        return connection.ask(method, target, **more)
    finally:
        connection.close()


def test_all_addresses_serve_the_same(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    with Node(tmp_path, "--listen", "127.0.0.1:0, 127.0.0.1:0", "--listen", f"unix:{first}", "--listen", f"unix:{second}",
              "--api-threads", "2") as node:
        ports = re.search(r"listen=127\.0\.0\.1:(\d+),127\.0\.0\.1:(\d+),unix:", node.log_text()).groups()
        assert ports[0] != ports[1]
        for number, port in enumerate(ports):
            node.port = int(port)
            assert node.request("PUT", f"/v1/kv/port{number}", body="1")[0] == 201
        for number, path in enumerate((first, second)):
            for _ in range(5):  # of any thread
                assert ask(path, "PUT", f"/v1/kv/file{number}", body="1")[0] in (200, 201)
            assert ask(path, "GET", "/readyz", headers={"Host": "elsewhere"})[0] == 200
            assert ask(path, "GET", "/v1/kv", headers={"Host": "elsewhere"})[2]["code"] == "bad_host"
        assert len(node.request("GET", "/v1/kv")[2]["keys"]) == 4
    assert not first.exists() and not second.exists()


def test_who_may_connect(tmp_path):
    path = tmp_path / "socket"
    for flags, mode in ([], 0o660), (["--socket-mode", "600"], 0o600), (["--socket-mode", "666"], 0o666):
        with Node(tmp_path, "--listen", f"127.0.0.1:0,unix:{path}", *flags) as node:
            assert path.stat().st_mode & 0o777 == mode
            ask(path, "POST", "/v1/locks/a/acquire?ttl=30s&owner=b")
            assert ask(path, "POST", "/v1/locks/a/break?reason=test")[0] == 200
            until(lambda: f"unix:uid={os.getuid()}" in node.log_text(), "the log names the user")


def test_a_socket_that_was_left_behind_is_taken_over(tmp_path, run):
    path = tmp_path / "socket"
    flags = ["--listen", f"127.0.0.1:0,unix:{path}"]
    with Node(tmp_path, *flags) as node:
        for exists in (False, True):
            code, said = run("serve", "--data-dir", tmp_path / "other", "--listen", f"unix:{path}")
            assert code == 1 and "another process may be listening" in said
            assert (tmp_path / "other").exists() == exists
            (tmp_path / "other").mkdir(exist_ok=True)
        assert ask(path, "GET", "/readyz")[0] == 200
        node.signal(signal.SIGKILL)
        node.process.wait()
        assert path.exists()
        (tmp_path / "new").mkdir()
        with Node(tmp_path / "new", *flags) as first_start:
            first_start.signal(signal.SIGKILL)
            first_start.process.wait()
        node.start()
        assert ask(path, "GET", "/readyz")[0] == 200
        path.unlink()
        path.write_text("mine now")
    assert path.read_text() == "mine now"


@pytest.mark.parametrize("name, why", [("a" * 110, "107 bytes"), ("missing/socket", "No such file"), ("taken", "not a socket")])
def test_a_socket_that_cannot_be_had(tmp_path, run, name, why):
    (tmp_path / "taken").write_text("text")
    code, said = run("serve", "--data-dir", tmp_path / "data", "--listen", f"unix:{tmp_path / name}")
    assert code == (2 if len(name) > 100 else 1) and why in said and f"unix:{tmp_path / name}" in said
    assert (tmp_path / "taken").read_text() == "text"
    assert name != "taken" or not (tmp_path / "data").exists()


def test_a_relative_path(run, tmp_path):
    code, said = run("serve", "--data-dir", tmp_path / "data", "--listen", "127.0.0.1:0,unix:socket")
    assert code == 2 and "absolute" in said


def test_requests_of_all_sizes(tmp_path):
    """And one that is refused while it is still being sent: its client sees why."""
    path = tmp_path / "socket"
    with Node(tmp_path, "--listen", f"127.0.0.1:0,unix:{path}"):
        connection = Local(path)
        for size in 10, 100_000, 1_000_000:
            assert connection.ask("PUT", "/v1/kv/a", body=b"x" * size)[0] in (200, 201)
            assert connection.ask("GET", "/v1/kv/a")[2] == "x" * size
        status, _, answer = put_too_much(connection)
        assert status == 413 and answer["code"] == "body_too_large"


def test_who_waits_and_goes_loses_its_place(tmp_path):
    path = tmp_path / "socket"
    with Node(tmp_path, "--listen", f"127.0.0.1:0,unix:{path}") as node:
        assert ask(path, "POST", "/v1/locks/a/acquire?ttl=1h&owner=a")[0] == 201
        waiter = Local(path)
        waiter.request("POST", "/v1/locks/a/acquire?ttl=1h&owner=b&wait=10m")
        until(lambda: node.request("GET", "/v1/locks/a")[2]["waiter_count"] == 1, "it waits")
        waiter.close()
        until(lambda: node.request("GET", "/v1/locks/a")[2]["waiter_count"] == 0, "its place is free")
