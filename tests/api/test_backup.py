"""GET /v1/snapshot: a file that the client takes in its own time, and that leaves nothing behind."""

import os
import signal
import socket
import threading
import time

import pytest

from conftest import Raw
from tests.support.node import until

LARGE = 24  # MB: more than sockets hold


@pytest.fixture
def full_node(own_node):
    node = own_node()
    with node.client() as client:
        for number in range(LARGE):
            assert client.request("PUT", f"/v1/kv/large/{number}", os.urandom(1000000))[0] < 300
    return node


def open_backups(node):
    """Files without a name that the process still has."""
    found = 0
    for each in os.listdir(f"/proc/{node.pid}/fd"):
        try:
            found += ".snap (deleted)" in os.readlink(f"/proc/{node.pid}/fd/{each}")
        except OSError:
            pass
    return found


def test_it_is_one_answer_and_ends_its_connection(full_node):
    with Raw(full_node.port) as client:
        reply = client.request("GET", "/v1/snapshot").reply()
        assert reply.headers["connection"] == "close" and client.closed()
    with Raw(full_node.port) as client:
        assert reply.status == 200 and reply.headers["content-type"] == "application/octet-stream"
        assert reply.body.startswith(b"coordbak") and len(reply.body) > LARGE * 1000000
        assert int(reply.headers["coord-revision"]) >= LARGE
        head = client.request("HEAD", "/v1/snapshot").reply(head_only=True)
        assert head.status == 200 and int(head.headers["content-length"]) >= len(reply.body)
        assert client.request("GET", "/v1/kv/large/1").reply().status == 200
        assert client.request("HEAD", "/v1/snapshot?consistency=stale").reply(head_only=True).status == 200
        ahead = client.request("GET", "/v1/snapshot?min_revision=9007199254740991").reply()
        assert b"min_revision_ahead" in ahead.body
        assert client.request("GET", "/v1/snapshot?full=1").reply().status == 400
        assert client.request("POST", "/v1/snapshot").reply().status == 405
    until(lambda: not open_backups(full_node), "the files are gone")
    assert not list((full_node.data / "snap").iterdir())


def test_others_write_meanwhile(full_node):
    """It goes more slowly then, and comes whole; nor does a client that leaves in between harm anybody."""
    ended = threading.Event()

    def write():
        with full_node.client() as client:
            while not ended.is_set():
                assert client.request("PUT", "/v1/kv/other", "1")[0] < 300

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(3):
            leaves = Raw(full_node.port).request("GET", "/v1/snapshot")
            leaves.more()
            leaves.reset()
            reply = Raw(full_node.port).request("GET", "/v1/snapshot").reply()
            assert len(reply.body) == int(reply.headers["content-length"]) > LARGE * 1000000
    finally:
        ended.set()
        writer.join()


@pytest.mark.campaign
def test_a_client_may_pause(full_node):
    """For longer than the 10 s that a client has for other answers: a pipe may lead to a disk that stands still."""
    client = Raw(full_node.port).request("GET", "/v1/snapshot")
    client.more()
    time.sleep(14)
    assert len(client.reply().body) > LARGE * 1000000


def test_few_at_once_and_a_client_that_leaves_makes_room(full_node):
    slow = [Raw(full_node.port, receive_buffer=4096).request("GET", "/v1/snapshot") for _ in range(2)]
    for client in slow:
        client.more()
    status, headers, answer = full_node.request("GET", "/v1/snapshot")
    assert status == 503 and headers["Retry-After"] and answer["code"] == "overloaded" and answer["limit"] == 2
    assert full_node.request("PUT", "/v1/kv/x", "1")[0] == 201  # all else goes on
    slow[0].reset()

    def has_room():
        return Raw(full_node.port).request("HEAD", "/v1/snapshot").reply(head_only=True).status == 200

    until(has_room, "there is room again", pause_s=0.1)
    slow[1].close()
    until(lambda: not open_backups(full_node), "nothing is left")


def test_a_node_that_stops_breaks_it_off(full_node):
    client = Raw(full_node.port, receive_buffer=4096).request("GET", "/v1/snapshot")
    client.more()
    full_node.signal(signal.SIGTERM)
    assert full_node.wait_exit() == 0
    with pytest.raises((EOFError, ConnectionResetError)):
        client.reply()


@pytest.mark.timing
def test_a_client_that_closed_its_sending_side_gets_it(full_node):
    for version in ("HTTP/1.1", "HTTP/1.0"):
        with Raw(full_node.port) as client:
            client.request("GET", "/v1/snapshot", version=version).socket.shutdown(socket.SHUT_WR)
            answer = client.socket.makefile("rb").read()
            assert b" 200 OK\r\n" in answer[:100] and len(answer) > LARGE * 1000000


def test_one_that_closed_all_is_gone(full_node):
    """The same to see, until it is asked. At times the backup may be written before."""
    def seen():
        with Raw(full_node.port) as client:
            client.request("GET", "/v1/snapshot")
        return "coordd_http_clients_gone_total 0\n" not in full_node.request("GET", "/metrics")[2]

    until(seen, "it is seen that one is gone")


def test_the_document_names_it(node):
    document = node.request("GET", "/v1/openapi.json")[2]
    success = document["paths"]["/v1/snapshot"]["get"]["responses"]["200"]
    assert list(success["content"]) == ["application/octet-stream"]


@pytest.mark.parametrize("delay_s", [0.1, *(pytest.param(s, marks=pytest.mark.campaign) for s in (0.08, 0.18, 0.2))])
def test_a_node_ends_well_while_a_backup_begins(own_node, delay_s):
    """It has so much else to read that the backup and the end come in one pass."""
    node = own_node()
    with node.client() as client:
        client.request("PUT", "/v1/kv/large", os.urandom(900000))
    busy = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nX: " + b"x" * 1000 + b"\r\n\r\n"
    others = [Raw(node.port) for _ in range(400)]
    backup = Raw(node.port)
    node.signal(signal.SIGSTOP)
    backup.request("GET", "/v1/snapshot")
    for other in others:
        other.socket.setblocking(False)
        other.socket.send(busy * 480)
    node.signal(signal.SIGCONT)
    time.sleep(delay_s)
    assert node.stop() == 0
