"""The examples of reboots, webhooks and an import in deploy/examples survive the failures that their pages name."""

import contextlib
import http.server
import json
import os
import re
import signal
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.clients.drivers.register_python import LIBRARY
from tests.clients.relay import HANG, PASS, Relay
from tests.support.client import ended, holders
from tests.support.node import TOP, Node, binary, until

EXAMPLES = TOP / "deploy" / "examples"
Start = Callable[..., subprocess.Popen[str]]


@pytest.fixture
def node(own_node: Callable[[], Node]) -> Node:
    return own_node()


@pytest.fixture
def start(node: Node, tmp_path: Path) -> Iterator[Start]:
    processes: list[subprocess.Popen[str]] = []
    environment = os.environ | {"COORDD_ENDPOINTS": f"http://127.0.0.1:{node.port}", "PYTHONPATH": str(LIBRARY),
                                "PATH": f"{Path(binary()).resolve().parent}:{os.environ['PATH']}", "PYTHONDONTWRITEBYTECODE": "1"}

    def start_process(*command: str | Path, **variables: str) -> subprocess.Popen[str]:
        processes.append(subprocess.Popen(command, env=environment | variables, cwd=tmp_path, text=True, stdout=subprocess.PIPE,
                                          start_new_session=True))
        return processes[-1]

    yield start_process
    for process in processes:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
        process.communicate()


def get(node: Node, path: str) -> Any:
    return node.request("GET", f"/v1/{path}")[2]


def test_a_host_that_does_not_come_back_keeps_its_slot(node: Node, start: Start) -> None:
    def slot(action: str, host: str) -> subprocess.Popen[str]:
        return start("sh", EXAMPLES / "reboots/slot.sh", action, REBOOT_HOST=host)

    def down() -> set[str]:
        return {host for host, process in hosts.items() if process.poll() == 0}

    def expect(count: int, waiting: int) -> None:
        until(lambda: len(down()) == count and get(node, "locks/reboot")["waiter_count"] == waiting, f"{count} hosts are down")
        assert sorted(holder["owner"] for holder in holders(node, "reboot")) == sorted(down())

    hosts = {f"web{number}": slot("take", f"web{number}") for number in range(5)}
    expect(2, waiting=3)
    broken = min(down())
    assert ended(slot("take", broken))[0] == ended(slot("release", "bystander"))[0] == 0
    expect(2, waiting=3)
    for count, waiting in (2, 2), (2, 1), (2, 0), (1, 0):
        [healthy] = down() - {broken}
        del hosts[healthy]
        assert ended(slot("release", healthy))[0] == 0
        expect(count, waiting)
    assert ended(slot("release", broken))[0] == 0 and not holders(node, "reboot")


def test_no_host_reboots_without_a_cluster(start: Start) -> None:
    for action in "take", "release":
        assert ended(start("sh", EXAMPLES / "reboots/slot.sh", action, COORDD_ENDPOINTS="http://127.0.0.1:1"))[0] == 1


def kill_worker(node: Node, worker: subprocess.Popen[str], queue: str) -> None:
    """Revoking its leases saves waiting until they expire."""
    os.killpg(worker.pid, signal.SIGKILL)
    worker.wait()

    def holds_nothing() -> bool:
        for task in get(node, f"queues/{queue}/tasks?state=claimed")["tasks"]:
            if lease := get(node, f"queues/{queue}/tasks/{task['id']}")["lease"]:
                node.request("DELETE", f"/v1/leases/{lease}?assume_dead=true")
        return not get(node, f"queues/{queue}")["claimed"]

    until(holds_nothing, "the dead worker holds no task")


class Customers(http.server.ThreadingHTTPServer):
    """Each customer responds with its scripted statuses, and then with 200. At the status 0, it does not respond."""

    def __init__(self, scripts: dict[str, list[int]]) -> None:
        super().__init__(("127.0.0.1", 0), Endpoint)
        self.scripts, self.closing = scripts, threading.Event()
        self.seen: dict[str, list[tuple[int, str]]] = {name: [] for name in scripts}

    def events(self, name: str) -> list[int]:
        return [event for event, _ in self.seen[name]]


class Endpoint(http.server.BaseHTTPRequestHandler):
    server: Customers

    def do_POST(self) -> None:
        name, event = self.path[1:], json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        script = self.server.scripts[name]
        status = script.pop(0) if script else 200
        self.server.seen[name].append((event, self.headers["Webhook-Id"]))
        if not status:
            self.server.closing.wait()
            return
        self.send_response(status)
        self.send_header("Retry-After", "1")
        self.end_headers()

    def log_message(self, *arguments: Any) -> None:
        pass


@pytest.fixture
def customers() -> Iterator[Customers]:
    with Customers({"flaky": [500, 200, 429], "gone": [410], "slow": [], "healthy": [], "hanging": [200, 0]}) as server:
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        yield server
        server.closing.set()
        server.shutdown()


def test_webhooks_keep_each_customers_order_rate_and_pause(node: Node, start: Start, customers: Customers) -> None:
    def program(*arguments: str) -> subprocess.Popen[str]:
        return start(sys.executable, EXAMPLES / "webhooks/webhooks.py", *arguments)

    def send(*names: str) -> None:
        for event in "012":
            senders = [program("send", name, f"http://127.0.0.1:{customers.server_port}/{name}", event) for name in names]
            assert all(ended(sender)[0] == 0 for sender in senders)

    def patch(path: str) -> None:
        assert node.request("PATCH", f"/v1/queues/webhooks{path}")[0] == 200

    def await_group(name: str, field: str, value: int) -> None:
        until(lambda: get(node, f"queues/webhooks/groups/{name}")[field] == value, f"{name} has {field}={value}", pause_s=0.02)

    assert ended(program("setup"))[0] == 0
    patch("?rate_per=1d&group_rate=1000000&lease=1h")  # However slow the machine is, no period or claim ends.
    patch("/groups/slow?rate=1")
    send("flaky", "gone", "slow", "healthy")
    worker = program("work")
    for name, field, value in ("healthy", "done", 3), ("flaky", "done", 3), ("slow", "done", 1), ("gone", "paused", True):
        await_group(name, field, value)
    await_group("gone", "ready", 3)
    assert [customers.events(name) for name in ("healthy", "flaky", "slow", "gone")] == [[0, 1, 2], [0, 0, 1, 1, 2], [0], [0]]

    send("hanging")
    until(lambda: len(customers.seen["hanging"]) >= 2, "a delivery is in flight")
    kill_worker(node, worker, "webhooks")
    patch("/groups/gone?paused=false")
    program("work")
    for name in "hanging", "gone":
        await_group(name, "done", 3)
    assert customers.events("gone") == [0, 0, 1, 2] and customers.events("slow") == [0]
    assert customers.events("hanging") == [0, 1, 1, 2] and len(set(customers.seen["hanging"])) == 3


IMPORTER = sys.executable, EXAMPLES / "import/importer.py"


def write_people(file: Path, count: int) -> None:
    """The fifth row is invalid."""
    file.write_text("".join(f"user{number},user{number}{'@' * (number != 5)}example.org\n" for number in range(1, count + 1)))


@pytest.mark.parametrize("count", [600, pytest.param(10000, marks=pytest.mark.campaign)])
def test_an_import_survives_a_killed_command_a_killed_worker_and_a_bad_row(node: Node, start: Start, tmp_path: Path,
                                                                           count: int) -> None:
    write_people(tmp_path / "people.csv", count)
    with Relay(node.port, lambda request: HANG if b'"user501"' in request.body else PASS) as relay:
        first = start(*IMPORTER, "run", "people.csv", COORDD_ENDPOINTS=relay.url)
        until(lambda: get(node, "queues/imports").get("ready") == 500, "the first batch is enqueued")
        first.kill()
        first.wait()
    command = start(*IMPORTER, "run", "people.csv")
    assert command.stdout and command.stdout.readline().startswith("import ")
    assert command.stdout.readline() == f"0 of {count} rows done, 0 bad, 0 cancelled\n"

    # The worker stores rows, but its results never arrive.
    completes = re.compile(rb'complete|"done"')
    with Relay(node.port, lambda request: HANG if completes.search(request.target.encode() + request.body) else PASS) as relay:
        worker = start(*IMPORTER, "work", "people.db", COORDD_ENDPOINTS=relay.url)
        until(lambda: stored(tmp_path), "the worker has stored a row", pause_s=0.02)
        kill_worker(node, worker, "imports")
    assert get(node, "queues/imports")["done"] == 0
    start(*IMPORTER, "work", "people.db")
    assert command.stdout.readlines()[-1] == f"{count - 1} of {count} rows done, 1 bad, 0 cancelled\n" and command.wait() == 1
    assert sorted(stored(tmp_path)) == sorted(f"user{number}" for number in range(1, count + 1) if number != 5)
    assert get(node, "queues/imports")["totals"]["enqueued"] == count


def stored(directory: Path) -> list[str]:
    with contextlib.closing(sqlite3.connect(directory / "people.db", timeout=120)) as database:
        has_table = database.execute("SELECT 1 FROM sqlite_master WHERE name = 'people'").fetchall()
        return [name for name, in database.execute("SELECT name FROM people")] if has_table else []


def test_a_cancelled_import_ends_and_a_complete_one_succeeds(start: Start, tmp_path: Path) -> None:
    write_people(tmp_path / "wrong.csv", 3)
    write_people(tmp_path / "right.csv", 4)
    command = start(*IMPORTER, "run", "wrong.csv")
    assert command.stdout
    group = command.stdout.readline().split()[1]
    assert ended(start("coordd", "queue", "cancel_many", "imports", f"group={group}"))[0] == 0
    assert command.stdout.readlines()[-1] == "0 of 3 rows done, 0 bad, 3 cancelled\n" and command.wait() == 1
    start(*IMPORTER, "work", "people.db")
    assert ended(start(*IMPORTER, "run", "right.csv"))[0] == 0 and len(stored(tmp_path)) == 4
