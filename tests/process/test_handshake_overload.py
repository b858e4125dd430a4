"""A node spends nothing on abandoned TLS handshakes, and does not penalize the clients that have abandoned them."""

import contextlib
import re
import resource
import select
import signal
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.cluster import free_ports
from tests.support.node import TOP, Node, until

SLOW_S, OVERRUN_S = 0.6, 1.1  # slightly above the times in api/server/secure.c
KINDS = ("http", "etcd", "zookeeper", "peer")


def client_hello() -> bytes:
    context, output = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    context.set_ecdh_curve("secp384r1")  # This curve is expensive for the node.
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output, server_hostname="localhost").do_handshake()
    return output.read()


HELLO = client_hello()


class Server:
    def __init__(self, directory: Path, stack: contextlib.ExitStack) -> None:
        subprocess.run(["bash", TOP / "deploy" / "secrets.sh", directory, "node", "n1,127.0.0.1"], check=True)
        self.stack, self.ports, files = stack, dict(zip(KINDS, free_ports(len(KINDS)), strict=True)), directory / "n1"
        self.node = stack.enter_context(Node(
            directory, "--api-threads", "1", "--listen", f"127.0.0.1:{self.ports['http']},http://127.0.0.1:0",
            *(f"--{kind}-listen=127.0.0.1:{self.ports[kind]}" for kind in KINDS[1:]),
            "--tls-cert", f"{files}/tls.pem", "--tls-key", f"{files}/tls.key", "--peer-cert", f"{files}/peer.pem",
            "--peer-key", f"{files}/peer.key", "--peer-ca", f"{files}/peers.pem"))

    def connect(self, first: bytes, kind: str = "http") -> socket.socket:
        connection = self.stack.enter_context(socket.create_connection(("127.0.0.1", self.ports[kind]), 60))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(first)
        return connection

    def failures(self) -> int:
        return int(re.findall(r"\ncoordd_http_tls_handshakes_failed_total (\d+)", self.node.request("GET", "/metrics")[2])[0])

    @contextlib.contextmanager
    def stalled(self) -> Iterator[None]:
        self.node.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.node.signal(signal.SIGCONT)

    def served_before_a_newcomer(self, queued: list[socket.socket]) -> int:
        self.node.request("GET", "/livez")  # The node has now queued the earlier connections.
        time.sleep(0.01)  # The queue is ordered by milliseconds.
        assert gets_reply(self.connect(HELLO))
        return len(select.select(queued, [], [], 0)[0])


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with contextlib.ExitStack() as stack:
        yield Server(tmp_path, stack)


def abandon(connection: socket.socket, rest: bytes) -> None:
    """The node cannot tell this from a close, but the test can still see a reply."""
    with contextlib.suppress(OSError):  # On a slow machine, the handshake has timed out.
        connection.sendall(rest)
        connection.shutdown(socket.SHUT_WR)


def gets_reply(connection: socket.socket) -> bool:
    try:
        return connection.recv(1) == HELLO[:1]
    except ConnectionResetError:
        return False


@pytest.mark.parametrize("kind", KINDS)
def test_a_client_that_has_gone_gets_no_reply(server: Server, kind: str) -> None:
    begun = [server.connect(HELLO[:20], kind)] if kind != "peer" else []
    until(lambda: gets_reply(server.connect(HELLO, kind)), "a patient client gets a reply")
    server.served_before_a_newcomer(begun)  # The node is now past its first step on those bytes.
    with server.stalled():
        unaccepted = server.connect(HELLO[:20], kind)
        for connection in *begun, unaccepted:
            abandon(connection, HELLO[20:])
    assert not any(map(gets_reply, [*begun, unaccepted]))


@pytest.mark.timing
def test_an_impatient_client_does_not_cost_its_address_its_place(server: Server) -> None:
    impatient = server.connect(HELLO)
    assert gets_reply(impatient)
    time.sleep(SLOW_S)
    impatient.close()
    until(server.failures, "the node has noticed")
    time.sleep(OVERRUN_S)
    assert server.served_before_a_newcomer([server.connect(HELLO) for _ in range(200)]) > 150


@pytest.mark.timing
def test_old_handshakes_yield_while_clients_give_up(server: Server) -> None:
    impatient, *queued = (server.connect(b"") for _ in range(301))
    assert server.failures() == 0  # The node has now accepted them.
    time.sleep(SLOW_S)
    with server.stalled():
        abandon(impatient, HELLO)
    assert not gets_reply(impatient)
    for connection in queued:
        connection.sendall(HELLO)
    assert server.served_before_a_newcomer(queued) < 250
    assert all(map(gets_reply, queued))


@pytest.mark.campaign
@pytest.mark.timing
def test_a_crowded_node_keeps_patient_clients_in_its_queue(server: Server) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for _ in range(6000):
        server.connect(b"")
    server.node.request("GET", "/livez")
    queued = [server.connect(HELLO) for _ in range(200)]
    server.node.request("GET", "/livez")
    with server.stalled():
        time.sleep(10.1)  # This exceeds the usual limit of a handshake.
    assert all(map(gets_reply, queued))
