"""Every client library inside a real application: bursts, host names, busy threads, hung handlers and shutdowns."""

import os
import resource
import subprocess
import threading
import time

import pytest

from tests.clients.driver import LIMIT_S, LONG, Driver, eventually
from tests.clients.relay import HANG, PASS, Relay, response
from tests.support.node import Node

TTL = 6
HOST = "coordd.test"


def keeps_renewing(held, *relays):
    """Waits for two more renewals that reach a node. A library sends the second only if it still trusts the grant."""
    def count():
        return sum(request.executed for relay in relays for request in relay.matching("renew"))

    before = count()
    eventually(lambda: count() >= before + 2 or held.seen("lost", "error"), "the grant is renewed")
    held.tell("check").result()


@pytest.mark.timing
def test_a_burst_uses_few_connections_and_does_not_delay_renewals(everyone):
    @everyone
    def _(t):
        opened = threading.Event()
        t.stack.callback(opened.set)
        relay = t.relay(lambda request: PASS if "/locks/" in request.target or opened.wait(LIMIT_S) else HANG)
        c = t.client([relay.url])
        held = c.hold(name=t.name, ttl=TTL)
        burst = c.send("burst", queue=t.name, count=300)
        keeps_renewing(held, relay)
        assert relay.matching("/tasks") + relay.matching("/v1/batch") and len(relay.connections) <= 64, t.name
        opened.set()
        assert burst.result() == t.api("GET", "queues/{}")["ready"] == 300
        held.finish().result()


@pytest.mark.timing
def test_renewals_need_no_free_file_descriptor(everyone, tmp_path):
    @everyone
    def _(t):
        relay, driver = t.relay(), t.stack.enter_context(Driver(t.name, t.driver.command, tmp_path))
        held = driver.client([relay.url]).hold(name=t.name, ttl=3)
        eventually(lambda: relay.matching("renew"), "the lock is renewed")
        resource.prlimit(driver.process.pid, resource.RLIMIT_NOFILE, (3, 3))
        keeps_renewing(held, relay)


class NamedCluster:
    """A separate driver process, for which one host name has the addresses of two relays. It holds a lock."""

    def __init__(self, t, node, directory):
        first = t.stack.enter_context(Relay(node.port, address=("127.0.0.2", 0)))
        port = first.listener.getsockname()[1]
        self.relays = [first, t.stack.enter_context(Relay(node.port, address=("127.0.0.3", port)))]
        self.files = directory / t.name
        self.files.mkdir()
        (self.files / "hosts").write_text(f"127.0.0.2 {HOST}\n127.0.0.3 {HOST}\n")
        (self.files / "nsswitch.conf").write_text("hosts: files\n")  # No query leaves the machine.
        script = 'for file in hosts nsswitch.conf; do mount --bind "$0/$file" "/etc/$file"; done; exec "$@"'
        command = ["unshare", "-rm", "sh", "-ec", script, self.files, *t.driver.command]
        self.c = t.stack.enter_context(Driver(t.name, command, directory, RESOLV_MULTI="on")).client([f"http://{HOST}:{port}"])
        self.held = self.c.hold(name=t.name, ttl=TTL)

    def survives_a_reconnection(self):
        for relay in self.relays:
            relay.disconnect()
        keeps_renewing(self.held, *self.relays)


def frozen_address(named):
    used, other = sorted(named.relays, key=lambda relay: not relay.requests)
    used.rule = lambda _: HANG
    keeps_renewing(named.held, other)
    assert named.c.do("get", key="missing") is None
    assert {request.headers["host"].partition(":")[0] for request in other.requests} == {HOST}


def full_thread_pool(named):
    os.mkfifo(named.files / "pipe")
    named.c.send("occupy", file=named.files / "pipe").next("occupied")
    named.survives_a_reconnection()


def name_that_stops_resolving(named):
    (named.files / "hosts").write_text("")
    named.survives_a_reconnection()


@pytest.mark.timing
@pytest.mark.parametrize("fault", [frozen_address, full_thread_pool, name_that_stops_resolving])
def test_a_lock_is_kept_through_a_host_name(everyone, tmp_path, fault):
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode:
        pytest.skip("this machine does not allow a mount namespace")
    with Node(tmp_path / "node", "--hosts", HOST) as node:
        everyone(lambda t: fault(NamedCluster(t, node, tmp_path)))


@pytest.mark.timing
def test_shutdowns(everyone):
    def a_leader_is_renewed_until_it_returns(t):
        relay = t.relay()
        c = t.client([relay.url])
        leader = c.hold("lead", name=t.name, ttl=TTL, linger=True)
        leader.tell("stop").result()
        before = len(relay.matching("renew"))
        eventually(lambda: len(relay.matching("renew")) >= before + 2, f"{t.name} renews its term")
        c.do("put", key=t.name, value="checkpoint", fence=leader.id)
        leader.finish().end()
        assert t.api("GET", "elections/{}")["leader"] is None

    def an_outage_does_not_prolong_the_grace_period(t):
        relay = t.relay()
        t.c.do("enqueue", queue=t.name, payload={"do": "hold"})
        worker = t.client([relay.url]).send("work", queue=t.name, ttl=LONG, grace=1)
        worker.next("task")
        relay.rule = lambda _: response(503, "no_leader", retryable=True)
        stopped = time.monotonic()
        worker.tell("stop").result()
        worker.finish().result()
        assert worker.end()["at"] - stopped < 15, worker

    everyone(a_leader_is_renewed_until_it_returns, an_outage_does_not_prolong_the_grace_period)


def test_a_cancelled_worker_releases_its_tasks_before_it_ends(everyone):
    @everyone
    def _(t):
        ids = [t.c.do("enqueue", queue=t.name, payload={"do": "hold"}) for _ in range(4)]
        worker = t.c.send("work", queue=t.name, concurrency=4, ttl=LONG, grace=1)
        for _ in ids:
            worker.next("task")
        worker.cancel()
        assert {(task["state"], task["losses"], task["failures"]) for task in map(t.task, ids)} == {("ready", 0, 0)}, worker


def test_closing_a_client_ends_its_waits(everyone):
    @everyone
    def _(t):
        held, c = t.c.hold(name=t.name, ttl=LONG), t.client(t.urls)
        waiter = c.send("lock", name=t.name, ttl=LONG)
        eventually(lambda: t.api("GET", "locks/{}")["waiters"], "the client waits")
        c.do("close")
        waiter.error("unavailable")
        held.finish().result()
        eventually(lambda: not t.holders(), "the lock is free")


@pytest.mark.timing
def test_a_hung_handler_is_reported(everyone):
    def hang(t, **options):
        hung = t.api("POST", "queues/{}/tasks", {"payload": {"do": "hang"}, "timeout": "2s", "max_attempts": 1})["id"]
        healthy = t.c.do("enqueue", queue=t.name, payload={"do": "complete"})
        worker = t.c.send("work", queue=t.name, ttl=LONG, grace=0.1, **options)
        t.stack.callback(worker.finish)
        eventually(lambda: any(f"{t.name}/{hung}" in line and "ignores its stop signal" in line
                               for line in t.driver.log.read_text().splitlines()), f"{t.name} logs a warning")
        return worker, lambda: t.task(healthy)["state"]

    def keeps_its_slot_by_default(t):
        worker, state = hang(t)
        assert state() == "ready"
        worker.finish()
        eventually(lambda: state() == "done", "the next task runs")

    def frees_its_slot(t):
        _, state = hang(t, on_hung="free")
        eventually(lambda: state() == "done", "the next task runs")

    def stops_the_worker(t):
        worker, state = hang(t, on_hung="stop")
        worker.error("other")
        assert state() == "ready"

    everyone(keeps_its_slot_by_default, frees_its_slot, stops_the_worker)


def test_a_worker_outlives_its_queue(everyone):
    @everyone
    def _(t):
        t.c.do("enqueue", queue=t.name, payload={"do": "hold"})
        worker = t.c.send("work", queue=t.name, concurrency=2, ttl=LONG)
        worker.next("task")
        eventually(lambda: t.api("GET", "queues/{}")["waiting_claims"], "the free slot waits for a task")
        t.api("DELETE", "queues/{}?force=true")
        worker.finish()
        id = t.c.do("enqueue", queue=t.name, payload={"do": "complete"})
        assert worker.next("task")["task"] == id
        worker.tell("stop").result()
        worker.result()
