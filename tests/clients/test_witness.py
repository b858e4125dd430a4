"""Exactly one program works, however it holds its grant and whatever fails. witness.py has the rules.

Two programs contend in each way of holding a grant. All contests go through each fault together, in one network namespace."""

import contextlib
import itertools
import os
import random
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from tests.clients.contenders import Contender, ways
from tests.clients.driver import Driver
from tests.clients.witness import IDLE_LIMIT_S, TTL_S, Excuse, Witness
from tests.support.cluster import Cluster, free_ports
from tests.support.node import binary, until
from tests.support.packet_loss import Network, lossy_network, needs_nftables

NODES = "n1", "n2", "n3", "n4", "n5"
FOREIGN = "etcd", "curator"  # These libraries decide themselves when they give up a connection.


class GrowingCluster(Cluster):
    """It starts with three of the five nodes, each of which serves all protocols at every address."""

    def __init__(self, directory: Path) -> None:
        self.client_ports = {protocol: free_ports(len(NODES)) for protocol in ("http", "etcd", "zookeeper")}
        super().__init__(directory, 3)

    def make(self, name: str, *flags: str, **options: Any) -> Any:
        http, etcd, zookeeper = (ports[NODES.index(name)] for ports in self.client_ports.values())
        node = super().make(name, *flags, "--etcd-listen", f"0.0.0.0:{etcd}", "--zookeeper-listen", f"0.0.0.0:{zookeeper}",
                            "--accept-access-gap", "http,etcd,zookeeper")
        node.flags[node.flags.index("--listen") + 1] = f"0.0.0.0:{http}"
        node.port = self.ports[name] = http
        return node

    def recover(self, name: str) -> None:
        subprocess.run([binary(), "recover", "--data-dir", self[name].data], check=True, capture_output=True)


class Scene:
    def __init__(self, cluster: GrowingCluster, network: Network, witness: Witness, programs: list[Contender]) -> None:
        self.cluster, self.network, self.witness, self.programs = cluster, network, witness, programs

    def until(self, condition: Callable[[], object], what: str) -> None:
        def judged() -> object:
            assert all(each.is_alive() for each in self.programs), "the thread of a program has failed"
            self.witness.judge(time.monotonic())
            return condition()

        until(judged, what, pause_s=0.1)

    def during(self, action: Callable[[], object]) -> None:
        """Keeps judging while the action blocks."""
        with ThreadPoolExecutor() as pool:
            future = pool.submit(action)
            self.until(future.done, "the action ends")
            future.result()

    def lasts(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.until(lambda: time.monotonic() > end, "the time passes")

    def settle(self) -> None:
        """The next fault needs a holder and a waiter in every contest. A program can take long to restart."""
        for program in self.programs:
            self.until(program.is_connected, f"{program.name} is connected")
        since, latest = time.monotonic() + 0.5, self.witness.latest
        self.until(lambda: all(each.contest in latest and latest[each.contest].at > since for each in self.programs),
                   "a program works in every contest")

    def holders(self) -> list[Contender]:
        return [each for each in self.programs if self.witness.latest[each.contest].program == each.name]

    def names(self, *contests: str) -> list[str]:
        return [each.name for each in self.programs if each.contest in contests or not contests]

    def replaced(self, holders: list[Contender]) -> None:
        self.until(lambda: not set(holders) & set(self.holders()), "the waiters take over")

    def forget(self, programs: Iterable[Contender]) -> None:
        def forgotten(program: Contender) -> bool:
            with contextlib.suppress(AssertionError):  # A waiter can be between two connections.
                self.network.forget(program.address, list(itertools.chain(*self.cluster.client_ports.values())))
                return True
            return False

        for program in programs:
            self.until(lambda: forgotten(program), f"{program.name} is connected")

    @contextlib.contextmanager
    def excusing(self, excuse: Excuse) -> Iterator[None]:
        self.witness.excuse = excuse
        yield
        self.settle()
        self.witness.excuse = Excuse()

    def node_fault(self) -> contextlib.AbstractContextManager[None]:
        return self.excusing(Excuse(losing=self.names("stream")))


Fault = Callable[[Scene, random.Random], None]


# --- faults of a node


def a_node_freezes(scene: Scene, name: str) -> None:
    with scene.node_fault():
        scene.cluster.pause(name)
        scene.lasts(TTL_S + 1)
        scene.cluster.resume(name)
        scene.during(scene.cluster.wait_ready)


def the_leader_freezes(scene: Scene, draw: random.Random) -> None:
    name = draw.choice(NODES)
    with scene.node_fault():
        scene.during(lambda: scene.cluster.make_leader(name))
    a_node_freezes(scene, name)


def a_follower_freezes(scene: Scene, draw: random.Random) -> None:
    a_node_freezes(scene, draw.choice(scene.cluster.followers()))


def a_node_crashes(scene: Scene, draw: random.Random) -> None:
    name = draw.choice([scene.cluster.wait_leader(), draw.choice(NODES)])
    with scene.node_fault():
        scene.cluster.kill9(name)
        scene.lasts(TTL_S + 1)
        scene.during(lambda: scene.cluster.restart(name))


# --- faults of the clients and of their network


def holders_are_partitioned(scene: Scene, _: random.Random) -> None:
    holders = scene.holders()
    late = [each.name for each in holders if each.contest == "etcd"]
    with scene.excusing(Excuse([each.name for each in holders], late)):
        with contextlib.ExitStack() as stack:
            for each in holders:
                stack.enter_context(scene.network.losing(each.address))
            scene.replaced(holders)
        scene.lasts(2)


def holders_are_paused(scene: Scene, _: random.Random) -> None:
    """The node keeps renewing the grant of a hold stream whose client is paused."""
    holders = [each for each in scene.holders() if each.contest != "stream"]
    names = [each.name for each in holders]
    with scene.excusing(Excuse(names, names)):
        for each in holders:
            each.signal(signal.SIGSTOP)
        scene.replaced(holders)
        for each in holders:
            each.signal(signal.SIGCONT)
        scene.lasts(3)


def holders_crash_and_a_firewall_forgets_the_waiters(scene: Scene, _: random.Random) -> None:
    """The holders stay disconnected, so that they cannot take over after their restart.

    etcd's library can keep renewing over forgotten connections for a whole TTL, so its waiter may lose what it has just won."""
    holders = scene.holders()
    with scene.excusing(Excuse([each.name for each in holders] + scene.names("etcd"))), contextlib.ExitStack() as stack:
        scene.forget(each for each in scene.programs if each not in holders)
        leases_end = time.monotonic() + TTL_S + 2
        for each in holders:
            stack.enter_context(scene.network.losing(each.address))
            each.signal(signal.SIGKILL)
        scene.replaced(holders)
        scene.lasts(leases_end - time.monotonic())


def a_firewall_forgets_the_holders(scene: Scene, _: random.Random) -> None:
    with scene.excusing(Excuse(scene.names("stream", *FOREIGN), scene.names("etcd"))):
        scene.forget(scene.holders())
        scene.lasts(TTL_S + 2)


# --- the manual's procedures


def an_operator_breaks_the_grants(scene: Scene, _: random.Random) -> None:
    node = scene.cluster[scene.cluster.wait_leader()]
    with scene.excusing(Excuse(losing=scene.names())):
        for kind, holder in ("locks", "holder"), ("elections", "leader"):
            held = [each["name"] for each in node.request("GET", f"/v1/{kind}")[2][kind] if each[holder]]
            assert held
            for name in held:
                assert node.request("POST", f"/v1/{kind}/{quote(name, safe='')}/break")[0] == 200
        scene.lasts(TTL_S + 2)


def the_cluster_grows(scene: Scene, _: random.Random) -> None:
    def join(name: str) -> None:
        scene.cluster.join(name, "n1").wait_ready(name)
        until(lambda: scene.cluster.member(name)["role"] != "learner", f"{name} votes", pause_s=0.1)

    with scene.node_fault():
        scene.during(lambda: list(map(join, NODES[3:])))


def rolling_restart(scene: Scene, _: random.Random) -> None:
    with scene.node_fault():
        scene.during(scene.cluster.rolling_restart)
        scene.lasts(TTL_S)  # Otherwise the next fault could excuse a loss that this one has caused.


def a_node_is_replaced(scene: Scene, draw: random.Random) -> None:
    def replace(name: str) -> None:
        scene.cluster.stop(name)
        shutil.rmtree(scene.cluster[name].data)
        scene.cluster.restart(name)

    with scene.node_fault():
        scene.during(lambda: replace(draw.choice(NODES)))
        scene.lasts(TTL_S)


def the_majority_is_lost_and_recovered(scene: Scene, draw: random.Random) -> None:
    """The survivor is no founder and starts last, so the emptied nodes must wait for it."""
    cluster, survivor = scene.cluster, draw.choice(NODES[3:])
    excuse = Excuse(scene.names(), no_majority=True)
    with scene.excusing(excuse):
        cluster.kill9(*NODES)
        cluster.recover(survivor)
        others = [name for name in NODES if name != survivor]
        for name in others:
            shutil.rmtree(cluster[name].data)
            cluster.make(name, "--join", cluster.address(survivor))
        cluster.launch(*others)
        scene.lasts(8)
        scene.during(lambda: cluster.restart(survivor))
        excuse.no_majority = False
        scene.during(cluster.wait_ready)
        scene.lasts(TTL_S)  # A grant that the outage has cost can take this long to end.


def cross(directory: Path, drivers: list[Driver], draw: random.Random, faults: Iterable[Fault]) -> None:
    contests, witness, start = ways(directory, drivers), Witness(directory), time.monotonic()
    with lossy_network() as network, GrowingCluster(directory) as cluster, contextlib.ExitStack() as stack:
        programs = [Contender(f"{contest}.{side}", way, witness, f"127.1.{number}.{side}", cluster.client_ports)
                    for number, (contest, way) in enumerate(contests.items()) for side in (1, 2)]
        for each in programs:
            stack.callback(each.close)
            each.start()
        scene = Scene(cluster, network, witness, programs)
        scene.settle()
        for fault in itertools.chain([the_cluster_grows], faults):
            print(f"{time.monotonic() - start:.0f} s: {fault.__name__}")
            witness.longest_idle = 0.0, ""
            fault(scene, draw)
            print("  at most {:.1f} s without work, in {}".format(*witness.longest_idle))
    print(f"{witness.accepted} steps, {witness.rejected} rejected steps, {witness.handovers} handovers")


@needs_nftables
@pytest.mark.timing
def test_exactly_one_program_works(tmp_path: Path, drivers: list[Driver]) -> None:
    cross(tmp_path, drivers, random.Random(2), [  # With this seed, the first endpoint freezes.
        the_leader_freezes, rolling_restart, holders_crash_and_a_firewall_forgets_the_waiters, holders_are_partitioned,
        holders_are_paused, an_operator_breaks_the_grants, the_majority_is_lost_and_recovered])


@needs_nftables
@pytest.mark.campaign
def test_exactly_one_program_works_through_random_faults(tmp_path: Path, drivers: list[Driver]) -> None:
    def faults() -> Iterator[Fault]:
        end = time.monotonic() + 60 * float(os.environ.get("TEST_WITNESS_MINUTES", 30))
        while True:
            for fault in draw.sample(every, len(every)):
                if time.monotonic() > end:
                    return
                yield fault

    every: list[Fault] = [
        the_leader_freezes, a_follower_freezes, a_node_crashes, holders_are_partitioned, holders_are_paused,
        holders_crash_and_a_firewall_forgets_the_waiters, a_firewall_forgets_the_holders, rolling_restart, a_node_is_replaced,
        an_operator_breaks_the_grants, the_majority_is_lost_and_recovered]
    print("seed", seed := int(os.environ.get("TEST_WITNESS_SEED", 1)))
    cross(tmp_path, drivers, draw := random.Random(seed), faults())


@pytest.mark.parametrize("steps, idle_s, excuse, rule", [
    ([("a.2", 6), ("a.1", 5)], 0, Excuse(["a.1"]), "never two"),
    ([("a.2", 6), ("a.1", 5)], 0, Excuse(["a.1"], ["a.1"]), None),
    ([("a.2", 4)], 0, Excuse(["a.1"], ["a.1"]), "never two"),
    ([("a.2", 5)], 0, Excuse(["a.1"], ["a.1", "a.2"]), "never two"),
    ([("a.1", 6)], 0, Excuse(["a.2"]), "no needless loss"),
    ([("b.1", 1)], IDLE_LIMIT_S, Excuse(), None),
    ([("b.1", 1)], IDLE_LIMIT_S + 1, Excuse(["a.1"]), "never none"),
    ([("a.2", 4)], IDLE_LIMIT_S + 1, Excuse(overlapping=["a.2"]), "never none"),
    ([], IDLE_LIMIT_S + 1, Excuse(no_majority=True), None)])
def test_the_witness_applies_each_rule(
        tmp_path: Path, steps: list[tuple[str, int]], idle_s: int, excuse: Excuse, rule: str | None) -> None:
    witness = Witness(tmp_path)
    witness.report("a.1", 5)
    witness.judge(0)
    witness.excuse = excuse
    for step in steps:
        witness.report(*step)
    with pytest.raises(AssertionError, match=rule) if rule else contextlib.nullcontext():
        witness.judge(idle_s)


@pytest.mark.parametrize("outage_s, start_s", [(8, TTL_S), (TTL_S + 5, TTL_S + 5)])
def test_the_witness_waits_for_programs_that_outlive_an_outage(tmp_path: Path, outage_s: int, start_s: int) -> None:
    witness = Witness(tmp_path)
    witness.report("a.1", 5)
    witness.excuse = Excuse(no_majority=True)
    witness.judge(0)
    witness.judge(outage_s)
    witness.excuse = Excuse()
    witness.judge(start_s + IDLE_LIMIT_S)
    with pytest.raises(AssertionError, match="never none"):
        witness.judge(start_s + IDLE_LIMIT_S + 1)
