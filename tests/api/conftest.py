"""Fixtures: a real node shared by the tests of a file, one of its own where a test ends it, and the edge alone."""

import itertools
import os
import resource
import socket
import subprocess
import threading
from contextlib import nullcontext

import pytest

from noise import Noise
from tests.support.access import guarded  # noqa: F401 (a fixture)
from tests.support.document import document  # noqa: F401 (a fixture)
from tests.support.node import Node, describe_process, launched, until

numbers = itertools.count(1)

# Crowds of clients need descriptors; the nodes inherit the limit.
FILES_MAX = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (min(FILES_MAX, 65536), FILES_MAX))

# The user's own coordd settings and HTTP proxy must not redirect the curl and coordd commands that tests run.
for variable in list(os.environ):
    if variable.startswith(("COORDD", "COORD_")) or variable.lower().endswith("_proxy"):
        del os.environ[variable]


def needs_files(count):
    """Returns a mark that skips a test if a process may not open `count` files."""
    return pytest.mark.skipif(FILES_MAX < count, reason=f"needs {count} file descriptors, but the hard limit is {FILES_MAX}")


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as shared, Noise(shared) if os.environ.get("TEST_NOISE") else nullcontext():
        yield shared


@pytest.fixture
def own_node(tmp_path):
    made = []

    def make(*flags, **options):
        made.append(Node(tmp_path / f"node{len(made)}", *flags, **options).start())
        return made[-1]

    yield make
    for each in made:
        each.kill9()
        each.check_log()


@pytest.fixture
def client(node):
    with node.client() as connection:
        yield connection


@pytest.fixture
def name():
    return f"lock-{next(numbers)}"


class Reply:
    """One response as it lay on the wire."""

    def __init__(self, head, body):
        first, *lines = head.split(b"\r\n")
        self.version, status, self.reason = first.decode().split(" ", 2)
        self.status = int(status)
        self.head = head
        self.headers = {}
        for line in lines:
            key, value = line.decode().split(":", 1)
            assert key.lower() not in self.headers, f"{key} stands twice"
            self.headers[key.lower()] = value.strip()
        self.body = body


class Raw:
    """A socket that sends exactly what it is told. Closed at the end of its test at the latest."""

    opened = []

    def __init__(self, port, timeout_s=60.0, receive_buffer=None):
        self.socket = socket.socket()
        Raw.opened.append(self)
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.settimeout(timeout_s)
        self.socket.connect(("127.0.0.1", port))
        self.pending = b""

    def send(self, text):
        self.socket.sendall(text if isinstance(text, bytes) else text.encode())
        return self

    def request(self, method, target, headers=(), body=b"", version="HTTP/1.1", host="localhost"):
        lines = [f"{method} {target} {version}"]
        if host is not None:
            lines.append(f"Host: {host}")
        lines += list(headers)
        if body:
            lines.append(f"Content-Length: {len(body)}")
        self.send("\r\n".join(lines).encode() + b"\r\n\r\n" + body)
        return self

    def more(self):
        data = self.socket.recv(65536)
        self.pending += data
        return data

    def reply(self, head_only=False):
        while b"\r\n\r\n" not in self.pending:
            if not self.more():
                raise EOFError(f"closed after {self.pending!r}")
        head, self.pending = self.pending.split(b"\r\n\r\n", 1)
        reply = Reply(head, b"")
        if reply.status == 100:
            return self.reply(head_only)
        size = 0 if head_only else int(reply.headers.get("content-length", "0"))
        data = bytearray(self.pending)  # appending to bytes would copy a large body again for every piece
        while len(data) < size:
            if not (piece := self.socket.recv(65536)):
                raise EOFError("closed within a body")
            data += piece
        reply.body, self.pending = bytes(data[:size]), bytes(data[size:])
        return reply

    def closed(self):
        """True once the server has closed; fails on data."""
        try:
            data = self.socket.recv(1)
        except ConnectionResetError:
            return True
        assert data == b"", data
        return True

    def close(self):
        self.socket.close()

    def reset(self):
        """Ends the connection with RST."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\x01\0\0\0\0\0\0\0")
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


@pytest.fixture(autouse=True)
def all_closed():
    yield
    while Raw.opened:
        Raw.opened.pop().close()


@pytest.fixture
def raw(node):
    return lambda **options: Raw(node.port, **options)


class Fake:
    """fake_node.c: the edge in front of a node that does as it is told."""

    def __init__(self, log, threads=1, connections=4096, bytes_max=0):
        self.log = log
        with open(log, "wb") as errors:
            self.process = subprocess.Popen([os.environ["TEST_FAKE_NODE"], str(threads), str(connections), str(bytes_max)],
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        launched.append(self)
        self.lines = []
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        self.port = int(self.line("port ").split()[1])

    def failure_report(self):
        return "fake node", "\n".join([describe_process(self.process, self.log), "end of its output:", *self.lines[-20:]])

    def read(self):
        for line in self.process.stdout:
            self.lines.append(line.decode().rstrip("\n"))

    def seen(self, start):
        return next((line for line in list(self.lines) if line.startswith(start)), None)

    def line(self, start, limit_s=120.0):
        """The first line that begins so, once it is there."""
        return until(lambda: self.seen(start), f"the line {start!r} among {self.lines[-5:]}", limit_s)

    def tell(self, line):
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def stop(self):
        self.tell("stop")
        self.reader.join(60)
        self.process.communicate(timeout=300)
        errors = self.log.read_text(errors="replace")
        assert self.process.returncode == 0, errors
        assert "runtime error" not in errors and "Sanitizer" not in errors, errors


@pytest.fixture
def fake(tmp_path):
    made = []

    def make(*settings):
        made.append(Fake(tmp_path / f"fake{len(made)}.log", *settings))
        return made[-1]

    yield make
    for each in made:
        if each.process.poll() is None:
            each.stop()
