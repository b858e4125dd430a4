"""`coordd call lock.hold` exits at the deadline that the keepalive events of its stream set."""

import fcntl
import http.server
import json
import os
import signal
import threading
import time

import pytest

from tests.support.client import ended, holders
from tests.support.node import until

HELD = {"type": "held", "data": {"token": 1}}


def keepalive(expires_in_ms, elapsed_ms=0):
    return {"type": "keepalive", "expires_in_ms": expires_in_ms, "elapsed_ms": elapsed_ms}


class ScriptedStream(http.server.BaseHTTPRequestHandler):
    """Sends the events of a generator, and then keeps the connection open without sending anything."""

    def do_POST(self):
        self.send_response(200)
        self.send_header("Coord-Node", "n1")
        self.end_headers()
        for event in self.server.events:
            self.wfile.write(json.dumps(event).encode() + b"\n")
        self.server.finished.wait()

    def log_message(self, *_):
        pass


@pytest.fixture
def hold(client):
    """Starts the command against a mock node that sends the given events."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), ScriptedStream) as server:
        server.finished = threading.Event()
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()

        def start(events, **options):
            server.events = events
            endpoint = f"http://127.0.0.1:{server.server_port}"
            return client("call", "lock.hold", "job", "--field", "type", "--endpoints", endpoint, **options)

        yield start
        server.finished.set()
        server.shutdown()


def assert_expired(process):
    code, printed, said = ended(process)
    assert code == 1 and "no keepalive arrived in time" in said
    return printed.split()


def test_silence_after_a_keepalive_ends_the_command(hold):
    assert assert_expired(hold([HELD, keepalive(600_000), keepalive(100)]))[0] == "held"


def test_a_grant_that_expired_before_it_was_read_is_not_printed(hold):
    def events():
        time.sleep(0.1)
        yield from (HELD, keepalive(50))

    assert assert_expired(hold(events())) == []


def test_a_grant_without_a_keepalive_is_not_printed(hold):
    code, printed, said = ended(hold([HELD, {"type": "bookmark"}]))
    assert (code, printed) == (3, "") and "the node is too old" in said


def test_the_deadline_holds_when_the_caller_blocks_signals(hold):
    assert_expired(hold([HELD, keepalive(100)], preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])))


@pytest.mark.parametrize("earlier", [[], [keepalive(600_000)]], ids=["first", "later"])
def test_a_delayed_keepalive_counts_from_when_it_was_written(hold, earlier):
    def events():
        yield from earlier
        time.sleep(0.3)
        yield from (keepalive(200, elapsed_ms=50), {"type": "yield"})

    assert "yield" not in assert_expired(hold(events()))


def test_output_that_is_not_read_does_not_block_keepalives(hold):
    """The pipe takes fewer lines than the stream has keepalives."""
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    try:
        assert ended(hold([HELD, *[keepalive(600_000)] * 1000, keepalive(0)], stdout=writer))[0] == 1
    finally:
        os.close(reader)
        os.close(writer)


@pytest.mark.timing
def test_the_command_exits_before_the_session_of_a_frozen_node_expires(node, client):
    process = client("call", "election.hold", "db", "candidate=me", "--field", "type")
    for _ in range(2):
        until(lambda: process.stdout.readline() == "keepalive\n", "a keepalive")
    renewed = time.monotonic()
    node.process.send_signal(signal.SIGSTOP)
    try:
        assert_expired(process)
        assert 5 < time.monotonic() - renewed < 10
    finally:
        node.process.send_signal(signal.SIGCONT)


@pytest.mark.campaign
def test_a_long_wait_and_a_stream_without_keepalives(node, client, hold):
    """A waiting request outlasts the timeout for silent streams, which still applies until the first keepalive."""
    token = node.request("POST", "/v1/locks/job/acquire?ttl=1h")[2]["token"]
    waiter = client("call", "lock.hold", "job", "wait=5m", "--field", "type")
    assert assert_expired(hold([HELD])) == []
    time.sleep(35)
    node.request("POST", f"/v1/locks/job/release?token={token}")
    assert waiter.stdout.readline() == "held\n"


def test_closing_the_output_releases_the_lock(node, client):
    process = client("call", "lock.hold", "job", "--field", "type")
    assert [process.stdout.readline() for _ in range(2)] == ["held\n", "keepalive\n"]
    process.stdout.close()
    until(lambda: not holders(node), "the lock is free")
    process.wait(60)
