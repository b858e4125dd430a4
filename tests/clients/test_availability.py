"""Crosses the faults of one node with the habits of callers, for each library and the command line.

A dead node delays no call and ends no grant. A few seconds after any other fault has begun, a client must get the same service.
Each seed selects a fault, a habit and their details. TEST_SEEDS='17 17' replays one seed.
"""

import itertools
import os
import random
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any

import pytest

from tests.clients.driver import LIMIT_S, Driver, environment, eventually, together
from tests.clients.relay import HANG, PASS, Relay, response, shut
from tests.etcd.programs.program import Program
from tests.support.cluster import Cluster
from tests.support.node import Node, binary

SETTLE_S, OBSERVE_S = 4.0, 5.0
PROMPT_S = 2.0  # This is shorter than any timeout of a client, and leaves a margin for a busy machine.
TTL_S = 10  # A grant that is not renewed is signalled within one run.
run_numbers = itertools.count()


@dataclass
class Scene:
    cluster: Cluster
    stray: Node
    draw: random.Random
    stack: ExitStack
    name: str
    relay: Relay  # It leads to the faulty node.
    urls: list[str]


# --- the faults


def dead(scene: Scene) -> None:
    shut(scene.relay.listener)
    scene.relay.disconnect()


def silent(scene: Scene) -> None:
    scene.relay.rule = lambda _: HANG


def slow(scene: Scene) -> None:
    delay = scene.draw.uniform(2.5, 4.5)
    scene.relay.rule = lambda _: delay


def unavailable(code: str) -> bytes:
    return bytes(response(503, code, True, "Coord-Node: relay\r\nRetry-After: 1\r\n"))


def full(scene: Scene) -> None:
    """An overloaded node still serves its health endpoints."""
    scene.relay.rule = lambda request: unavailable("overloaded") if request.target.startswith("/v1/") else PASS


def foreign(scene: Scene) -> None:
    scene.relay.port = scene.stray.port
    scene.relay.disconnect()


def restarting(scene: Scene) -> None:
    """The node repeatedly drops its connections, starts, and serves for a moment."""
    ended, period = threading.Event(), scene.draw.uniform(0.3, 1.5)
    scene.stack.callback(ended.set)

    def cycle() -> None:
        while not ended.is_set():
            scene.relay.rule = lambda request: PASS if request.target == "/livez" else unavailable("starting")
            scene.relay.disconnect()
            ended.wait(period)
            scene.relay.rule = lambda _: PASS
            ended.wait(period)

    threading.Thread(target=cycle, daemon=True).start()


# --- the habits


@dataclass
class Habit:
    name: str
    patience_s: float  # The caller cancels each call after this time.
    starts_again: bool = False


FAULTS = dead, silent, slow, full, foreign, restarting
HABITS = (Habit("short deadlines", PROMPT_S), Habit("cancellation", 0.2), Habit("one call at a time", LIMIT_S),
          Habit("a new process for each call", PROMPT_S, starts_again=True))
CROSSINGS = list(itertools.product(FAULTS, HABITS))


# --- the clients. The leader has a separate client, because its renewals would find the fault for the calls.


class Library:
    """A library keeps what it knows in its client object, so a new client represents a new process."""

    def __init__(self, driver: Driver, scene: Scene, habit: Habit) -> None:
        self.driver, self.scene, self.habit = driver, scene, habit
        self.client = driver.client(scene.urls)
        scene.stack.callback(lambda: self.client.send("close"))

    def call(self, operation: str, name: str, patience_s: float) -> bool:
        if self.habit.starts_again:
            self.client.send("close")
            self.client = self.driver.client(self.scene.urls)
        command = self.client.send("call", operation=operation, arguments={"name": name})
        with self.driver.changed:
            self.driver.changed.wait_for(lambda: command.seen("done", "error"), patience_s)
        served = bool(command.seen("done"))
        if not served:
            command.tell("cancel")
        return served

    def lead(self) -> Callable[[], bool]:
        client = self.driver.client(self.scene.urls)
        self.scene.stack.callback(client.send, "close")
        term = client.send("lead", name=self.scene.name, ttl=TTL_S)
        return lambda: bool(term.seen("granted")) and not term.seen("lost", "error")


class CommandLine:
    def __init__(self, scene: Scene, _habit: Habit) -> None:
        self.scene, self.endpoints = scene, "--endpoints=" + ",".join(scene.urls)

    def call(self, operation: str, name: str, patience_s: float) -> bool:
        try:
            command = binary(), "call", operation, name, self.endpoints
            return subprocess.run(command, capture_output=True, timeout=patience_s, env=environment()).returncode == 0
        except subprocess.TimeoutExpired:
            return False

    def lead(self) -> Callable[[], bool]:
        scene = self.scene
        command = binary(), "elect", scene.name, self.endpoints, f"--ttl={TTL_S}s", "--", "sh", "-c", "echo working; exec cat"
        leader = scene.stack.enter_context(Program(scene.cluster.directory / f"{scene.name}.log", *command))
        return lambda: "working" in leader.output() and leader.process.poll() is None


Caller = Library | CommandLine


# --- one run


@dataclass
class Call:
    counter: str | None  # Each write increments a separate counter.
    served: bool
    met_fault: bool
    start: float  # Both times count from the end of SETTLE_S.
    end: float


def make_calls(scene: Scene, caller: Caller, habit: Habit) -> list[Call]:
    calls: list[Call] = []
    settled = time.monotonic() + SETTLE_S
    while (start := time.monotonic() - settled) < OBSERVE_S:
        name, writes = f"{scene.name}-{len(calls)}", scene.draw.random() < 0.7
        served = caller.call("counter.add" if writes else "lock.get", name, habit.patience_s)
        met_fault = any(name in request.target or name.encode() in request.body for request in scene.relay.requests)
        calls.append(Call(name if writes else None, served, met_fault, start, time.monotonic() - settled))
        time.sleep(scene.draw.uniform(0.2, 0.8))
    return calls


def read(scene: Scene, path: str) -> Any:
    return scene.cluster["n1"].request("GET", f"/v1/{path}")[2]


def complaints(scene: Scene, fault: Callable[[Scene], None], habit: Habit, calls: list[Call]) -> Iterator[str]:
    observed = [call for call in calls if call.start >= 0]
    # A very impatient caller misses responses of healthy nodes, too, so only the calls that went to the faulty node count.
    impatient = habit.patience_s < PROMPT_S
    if failed := sum(not call.served and (call.met_fault or not impatient) for call in observed):
        yield f"{failed} of {len(observed)} calls failed"
    if late := sum(call.served and call.end - max(call.start, 0) > PROMPT_S for call in calls):
        yield f"{late} calls were late"
    counts = [(call, read(scene, f"counters/{call.counter}").get("value", 0)) for call in calls if call.counter]
    if repeated := sum(count > 1 for _, count in counts):
        yield f"{repeated} writes were applied twice"
    if fault is foreign and habit.starts_again:
        return  # The manual has this limit: a process that ends within a second does not compare its endpoints.
    if missing := sum(call.served and call.start >= 0 and not count for call, count in counts):
        yield f"{missing} acknowledged writes are not in the cluster"


def run(cluster: Cluster, stray: Node, seed: int, name: str, create: Callable[[Scene, Habit], Caller]) -> list[str]:
    (fault, habit), draw = CROSSINGS[seed % len(CROSSINGS)], random.Random(seed)
    with ExitStack() as stack:
        ports = draw.sample(list(cluster.http().values()), 3)
        relay = stack.enter_context(Relay(ports[0]))
        urls = [relay.url, *(f"http://127.0.0.1:{port}" for port in ports[1:])]
        scene = Scene(cluster, stray, draw, stack, f"{name}-{next(run_numbers)}", relay, urls)
        caller, starts_healthy = create(scene, habit), seed // len(CROSSINGS) % 2 == 0
        if not starts_healthy:
            fault(scene)
        leads = caller.lead()
        if starts_healthy:
            eventually(leads, f"{name} leads")
            assert caller.call("lock.get", scene.name, LIMIT_S)
            fault(scene)
        found = list(complaints(scene, fault, habit, make_calls(scene, caller, habit)))
        if not caller.call("lock.get", scene.name, PROMPT_S):
            found.append("the last call failed")
        if not read(scene, f"elections/{scene.name}").get("leader"):
            found.append("the cluster has no election leader")
        elif not leads() and (starts_healthy or fault is not foreign):  # A term at the stray node must end.
            found.append("the leader lost its term")
    return [f"seed {seed} ({fault.__name__}, {habit.name}), {name}: {each}" for each in found]


@pytest.fixture(scope="module")
def stray(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with Node(tmp_path_factory.mktemp("stray")) as node:
        yield node


def check(cluster: Cluster, stray: Node, drivers: list[Driver], seeds: list[int]) -> None:
    runs = [partial(run, cluster, stray, seed, each.name, partial(Library, each)) for seed in seeds for each in drivers]
    # Each call of the command line is a new process.
    runs += [partial(run, cluster, stray, seed, "command", CommandLine)
             for seed in seeds if CROSSINGS[seed % len(CROSSINGS)][1].starts_again]
    found = list(itertools.chain.from_iterable(together(*runs)))
    assert not found, "\n".join(found)


@pytest.mark.timing
def test_a_sample_of_seeds(cluster: Cluster, stray: Node, drivers: list[Driver]) -> None:
    check(cluster, stray, drivers, [4, 5, 10, 16, 31])


FIRST, LAST = map(int, os.environ.get("TEST_SEEDS", "0 47").split())
CONCURRENT_SEEDS = 4


@pytest.mark.campaign
@pytest.mark.timing
@pytest.mark.parametrize("first", range(FIRST, LAST + 1, CONCURRENT_SEEDS))
def test_every_fault_with_every_habit(cluster: Cluster, stray: Node, drivers: list[Driver], first: int) -> None:
    check(cluster, stray, drivers, list(range(first, min(first + CONCURRENT_SEEDS, LAST + 1))))
