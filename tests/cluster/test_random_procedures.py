"""A cluster grows in a random way, and is then recovered, restored and repaired by the manual's procedures.

Throughout, a client requests a held lock and reads a key at every node. PROCEDURES_SEED replays one history.
"""

import os
import random
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import pytest

from tests.cluster.conftest import hold, holds
from tests.support.backups import back_up, coordd, put
from tests.support.cluster import STEADY, Cluster
from tests.support.node import BROKEN, Client, until
from tests.support.waiting import printed_join, set_join, waits

QUICK_SEEDS = 1, 4
SEEDS = [int(os.environ["PROCEDURES_SEED"])] if "PROCEDURES_SEED" in os.environ else [
    pytest.param(seed, marks=() if seed in QUICK_SEEDS else pytest.mark.campaign) for seed in range(1, 13)]


class History:
    def __init__(self, cluster: Cluster, chance: random.Random) -> None:
        self.cluster, self.chance = cluster, chance
        self.tokens: dict[str, int] = {}
        self.violations: list[str] = []

    def watch(self, finished: Event) -> int:
        """Returns the number of correct responses."""
        correct = 0
        while not finished.wait(0.1):
            for name, port in list(self.cluster.ports.items()):
                for method, path, expected in ("GET", "/v1/kv/step0", 200), ("POST", "/v1/locks/step0/acquire?ttl=1h", 423):
                    try:
                        with Client(port, timeout_s=0.5) as client:
                            status = client.request(method, path)[0]
                    except BROKEN:
                        continue
                    correct += status == expected
                    if status != expected and status < 500:
                        self.violations.append(f"{name}: {method} {path} -> {status}")
        return correct

    def roles(self, at: str) -> dict[str, str]:
        members = (self.cluster.view(at) or {"members": []})["members"]
        return {member["name"]: member["role"] for member in members if member["healthy"] and member["role"] != "learner"}

    def settle(self) -> None:
        """Waits for all members, checks all earlier writes at each of them, and adds another."""
        def is_complete() -> bool:
            assert not self.violations
            return all(self.roles(name).keys() == self.cluster.nodes.keys() for name in self.cluster.nodes)

        until(is_complete, "all nodes are members", pause_s=0.1)
        step = f"step{len(self.tokens)}"
        token = hold(self.cluster, "n1", step)
        assert token > max(self.tokens.values(), default=0)
        self.tokens[step] = token
        put(self.cluster["n1"], step, step)
        for name, node in self.cluster.nodes.items():
            for key, held in self.tokens.items():
                assert node.request("GET", f"/v1/kv/{key}")[2] == key and holds(self.cluster, name, key, held), (name, key)

    def any_member(self) -> str:
        return self.chance.choice(sorted(self.cluster.nodes))

    def add(self) -> None:
        name, through = f"n{len(self.cluster.nodes) + 1}", self.any_member()
        kind = self.chance.choice(["join", "join", "observer", "list"])
        print("add", name, kind, through)
        if kind == "list":
            self.cluster.make(name)  # This assigns its ports.
            self.cluster.make(name, "--initial-cluster", ",".join(f"{n}={self.cluster.address(n)}" for n in (through, name)))
            self.cluster.launch(name)
        else:
            self.cluster.join(name, through, *(["--observer"] if kind == "observer" else []))

    def replace(self) -> None:
        roles = until(lambda: (found := self.roles("n1")).keys() == self.cluster.nodes.keys() and found, "the roles")
        voters = sum(role != "observer" for role in roles.values())
        dispensable = sorted(name for name, role in roles.items() if role == "observer" or voters >= 3)
        if not dispensable:
            return
        name = self.chance.choice(dispensable)
        print("replace", name)
        self.cluster.kill9(name)
        shutil.rmtree(self.cluster[name].data)
        self.cluster.restart(name)

    def start_around(self, chosen: str, report: str) -> None:
        """Empties the other members, gives them the printed setting, and starts a random part of them before the chosen one."""
        others = sorted(self.cluster.nodes.keys() - {chosen})
        self.chance.shuffle(others)
        for name in others:
            shutil.rmtree(self.cluster[name].data)
            set_join(self.cluster[name], printed_join(report))
        early = self.chance.choice([len(others), self.chance.randrange(len(others))])
        print("  start", others[:early], chosen, others[early:])
        for name in others[:early]:
            waits(self.cluster.launch(name), name, "waiting to be added")
        self.cluster.launch(chosen, *others[early:])

    def recover(self) -> None:
        chosen = self.any_member()
        print("recover", chosen)
        self.cluster.kill9(*self.cluster.nodes)
        self.start_around(chosen, coordd("recover", "--data-dir", self.cluster[chosen].data))

    def restore(self) -> None:
        chosen, file = self.any_member(), self.cluster.directory / f"backup{len(self.tokens)}"
        print("restore", chosen)
        back_up(self.cluster, chosen, file)
        self.cluster.kill9(*self.cluster.nodes)
        shutil.rmtree(self.cluster[chosen].data)
        settings = self.cluster.directory / "settings"
        settings.write_text(f"advertise-peer = {self.cluster.address(chosen)}\n")
        report = coordd("restore", file, "--data-dir", self.cluster[chosen].data, "--name", chosen, "--config", settings)
        if "--join" in self.cluster[chosen].flags:
            self.cluster.make(chosen)
        self.start_around(chosen, report)


@pytest.mark.parametrize("seed", SEEDS)
def test_no_history_leads_to_a_second_cluster(tmp_path: Path, seed: int) -> None:
    chance, finished = random.Random(seed), Event()
    print(f"PROCEDURES_SEED={seed}")
    cluster = Cluster(tmp_path, chance.choice([1, 1, 3]), *STEADY)
    if len(cluster.nodes) == 1 and chance.random() < 0.5:
        cluster.make("n1")  # It has no --initial-cluster.
    with cluster, ThreadPoolExecutor(1) as pool:
        history = History(cluster, chance)
        history.settle()
        watcher = pool.submit(history.watch, finished)
        growth = [history.add] * chance.choice([2, 3]) + [history.replace]
        procedures = [history.recover, history.restore, history.replace]
        try:
            for step in chance.sample(growth, len(growth)) + chance.sample(procedures, len(procedures)):
                step()
                history.settle()
        finally:
            finished.set()
        assert watcher.result() > 0 and not history.violations
