"""The programs of deploy/examples/clients do what their README.md says, with three real nodes."""

import contextlib
import http.server
import os
import shutil
import signal
import socket
import subprocess
import threading
import time
from urllib.parse import quote

import pytest

from tests.support.cluster import Cluster
from tests.support.node import BROKEN, TOP, until

EXAMPLES = TOP / "deploy" / "examples" / "clients"
TTL = 3  # seconds, in the tests that wait for a lease to be lost
LOST = 120
KINDS = ["sh", "java"]
MAY_BE_MISSING = {"java": "javac"}
# Says that it is told to stop, and goes on all the same: only SIGKILL ends it.
STUBBORN = """trap ': >told' TERM
echo "$COORD_TOKEN" >token.new && mv token.new token
until [ -e over ]; do : >beat; sleep 0.02; done
exit 7"""


def build(kind, directory):
    """The command line of that client."""
    if kind == "java":
        subprocess.run(["javac", "-d", str(directory), str(EXAMPLES / "Lock.java")], check=True)
        return ["java", "-XX:TieredStopAtLevel=1", "-cp", str(directory), "Lock"]
    return ["sh", str(EXAMPLES / "lock.sh")]


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """kind -> command line, of those whose tools are there."""
    return {kind: build(kind, tmp_path_factory.mktemp(kind)) for kind in KINDS
            if kind not in MAY_BE_MISSING or shutil.which(MAY_BE_MISSING[kind])}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), 3) as running:
        yield running


@pytest.fixture(scope="module")
def deaf():
    """The port of a node that does not run."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


@pytest.fixture(scope="module")
def forgetful(cluster):
    """A port at which requests are done, and their answers lost."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            with contextlib.suppress(*BROKEN):
                cluster["n2"].request("POST", self.path, headers={"Idempotency-Key": self.headers["Idempotency-Key"]})
            self.close_connection = True

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield server.server_port
        server.shutdown()


class Run:
    """A client with its COMMAND, in a directory of their own."""

    def __init__(self, cluster, program, directory, lock, before=(), ttl=TTL):
        directory.mkdir()
        self.cluster, self.directory = cluster, directory
        self.path = f"/v1/locks/{quote(lock, safe='')}"
        urls = ",".join(f"http://127.0.0.1:{port}" for port in [*before, *cluster.http().values()])
        with open(directory / "log", "w") as log:
            self.process = subprocess.Popen([*program, urls, lock, "sh", "-c", STUBBORN], cwd=directory, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, env={**os.environ, "COORD_TTL": str(ttl)})

    def has(self, name):
        return (self.directory / name).exists()

    def token(self):
        until(lambda: self.has("token") or self.process.poll() is not None, "the command runs")
        assert self.has("token"), self.log()
        return int((self.directory / "token").read_text())

    def log(self):
        return (self.directory / "log").read_text()

    def ask(self, what="", method="GET"):
        status, _, answer = self.cluster["n1"].request(method, self.path + what)
        return status, answer

    def last_beat(self):
        return (self.directory / "beat").stat().st_mtime

    def let_end(self):
        (self.directory / "over").touch()


@pytest.fixture
def start(cluster, tmp_path):
    runs = []

    def one(program, lock, **options):
        runs.append(Run(cluster, program, tmp_path / str(len(runs)), lock, **options))
        return runs[-1]

    yield one
    for run in runs:
        run.let_end()
    for run in runs:
        run.process.wait(60)


@pytest.mark.parametrize("kind", KINDS)
def test_one_after_the_other(programs, start, deaf, forgetful, kind):
    """Also when the first node does not run, and the answer of the second one is lost: there is one grant for each."""
    if kind not in programs:
        pytest.skip(f"{MAY_BE_MISSING[kind]} is not installed, so the {kind} client is not tested")
    lock = f"{kind}/ü 100%?&+\"'"
    options = {"before": [deaf, forgetful], "ttl": 9}  # long enough for a busy machine, and renewed after 3 s
    first = start(programs[kind], lock, **options)
    token = first.token()
    second = start(programs[kind], lock, **options)
    until(lambda: first.ask()[1]["waiter_count"] == 1, "the second one waits")
    left = []

    def renewed():
        """Each reading is compared with the previous one, because the first may be the highest that is ever seen."""
        left.append(first.ask(f"/check?token={token}")[1]["expires_in_ms"])
        return len(left) > 1 and left[-1] > left[-2]

    until(renewed, "the lease is renewed", pause_s=0.05)
    assert not second.has("token")
    first.let_end()
    assert first.process.wait(60) == 7, first.log()
    assert second.token() > token
    assert second.ask(f"/check?token={second.token()}")[0] == 200
    second.let_end()
    assert second.process.wait(60) == 7, second.log()
    answer = second.ask()[1]
    assert answer["holders"] == [] and [hold["reason"] for hold in answer["history"]] == ["released", "released"]


def start_all(programs, start, what, ttl=TTL):
    runs = {kind: start(program, f"{what}-{kind}", ttl=ttl) for kind, program in programs.items()}
    for run in runs.values():
        run.token()
    return runs


def between_renewals(runs, act):
    """Calls act() when no lease is about to be renewed; returns for each when it is over, by time.time()."""
    slack = 0.05 * TTL

    def look():
        began, ends = time.time(), {}
        for kind, run in runs.items():
            status, answer = run.ask(f"/check?token={run.token()}")
            assert status == 200, answer
            if answer["expires_in_ms"] / 1000 < TTL * 2 / 3 + slack:  # a third of the time after the last renewal comes the next
                return None
            ends[kind] = time.time() + answer["expires_in_ms"] / 1000
        return began, ends

    began, ends = until(look, "no renewal is due")
    act()
    done = time.time()
    return ends if done - began < slack else dict.fromkeys(runs, done + TTL)  # too slow: renewed once more, perhaps


def all_are_stopped(runs, ends):
    for kind, run in runs.items():
        assert run.process.wait(60) == LOST, (kind, run.log())
        assert run.has("told") and run.last_beat() < ends[kind], kind


@pytest.mark.timing
def test_an_operator_breaks_the_lock(programs, start):
    runs = start_all(programs, start, "broken")
    ends = between_renewals(runs, lambda: [run.ask("/break?reason=test", "POST") for run in runs.values()])
    all_are_stopped(runs, ends)
    assert {run.ask()[1]["history"][-1]["reason"] for run in runs.values()} == {"broken"}


@pytest.mark.timing
def test_no_node_answers(programs, cluster, start):
    runs = start_all(programs, start, "frozen")
    try:
        all_are_stopped(runs, between_renewals(runs, lambda: [cluster.pause(name) for name in cluster.running()]))
    finally:
        for name in list(cluster.paused):
            cluster.resume(name)
        cluster.wait_ready()


def test_told_to_stop(programs, start):
    """The lock is kept until the command has ended, and given back then."""
    runs = start_all(programs, start, "told", ttl=60)
    for run in runs.values():
        run.process.send_signal(signal.SIGTERM)
    for kind, run in runs.items():
        until(lambda run=run: run.has("told"), f"{kind} tells the command")
        run.let_end()
    for kind, run in runs.items():
        assert run.process.wait(60) == 128 + signal.SIGTERM, (kind, run.log())
        status, answer = run.ask()
        assert status == 200 and answer["holders"] == [], kind
        assert run.ask()[1]["history"][-1]["reason"] == "released", answer
