"""In whatever order the nodes of a history start (histories.py), none of them creates or joins the wrong cluster."""

import contextlib
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.cluster.histories import HISTORIES, MAIN, NEW, OTHER, Scene, names
from tests.support.node import until
from tests.support.releases import needs_released
from tests.support.waiting import all_vote, endpoints, give_a_chance, init_command, waits

IN_THE_FULL_TIER = {("all disks lost", "123"), ("grown node lost", "123"), ("fourth recovered with join", "41235"),
                    ("copy with the list", "c213"), ("old copy", "c213"), ("forgotten node", "2341")}
CASES = [pytest.param(title, order, id=f"{title.replace(' ', '_')}-{order}",
                      marks=[pytest.mark.campaign] * ((title, order) not in IN_THE_FULL_TIER)
                      + [needs_released] * ("old copy" in title))
         for title, history in HISTORIES.items() for order in history.orders]


def copy_tree(source, target):
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


@pytest.fixture(scope="module")
def prepared(tmp_path_factory):
    """Returns a function that puts the nodes of a history into their first state. Its orders share the preparation."""
    directory, scenes = tmp_path_factory.mktemp("histories"), {}

    def reset(title):
        if title in scenes:
            copy_tree(directory / "saved", directory / "nodes")
            return scenes[title]
        scenes.clear()
        shutil.rmtree(directory / "nodes", ignore_errors=True)
        (directory / "nodes").mkdir()
        scene = Scene(directory / "nodes")
        with contextlib.closing(scene.cluster):
            scenes[title] = HISTORIES[title].prepare(scene)
        copy_tree(directory / "nodes", directory / "saved")
        return scene

    return reset


class Trial:
    def __init__(self, scene, history, directory):
        self.scene, self.cluster, self.history = scene, scene.cluster, history
        self.directory = Path(directory)
        self.allowed = {name: {MAIN, OTHER} for name in names(history.either)}
        for label, order in [*history.serve.items(), *history.idle.items()]:
            self.allowed |= {name: {label} for name in names(order)}

    def cluster_of(self, name):
        """Returns the label of the node's cluster, or None. It fails if that cluster is the wrong one."""
        def response():
            assert self.cluster[name].process.poll() is None, self.cluster[name].log_text()
            return self.cluster.ask(name, "GET", "/version")[2]

        cluster_id = until(response, f"{name} responds", pause_s=0.02)["cluster_id"]
        if not cluster_id or not int(cluster_id, 16):
            return None
        label = next((label for label, known in self.scene.ids.items() if known == cluster_id), NEW)
        assert label in self.allowed.get(name, ()), f"{name} belongs to {label}"
        return label

    def all_have_a_cluster(self):
        return None not in [self.cluster_of(name) for name in self.cluster.running()]

    def start(self, name):
        self.scene.launch(name)
        if not self.all_have_a_cluster():
            give_a_chance(self.directory, self.all_have_a_cluster)

    def check_serves(self, name):
        def serves():
            self.all_have_a_cluster()
            return self.cluster.ask(name, "GET", "/readyz")[0] == 200

        until(serves, f"{name} serves", pause_s=0.05)
        status, _, lock = self.cluster[name].request("GET", "/v1/locks/job")
        assert status == 200 and bool(lock["holders"]) == (self.cluster_of(name) != NEW), (name, lock)

    def check_end(self):
        history = self.history
        if history.idle and self.all_have_a_cluster():
            give_a_chance(self.directory)  # The clusters meet, and must not stop each other.
        for name in names("".join(history.serve.values()) + history.either):
            self.check_serves(name)
        for order in history.serve.values():
            if not history.either and order != "c":
                all_vote(self.cluster, *names(order))
        for reason, order in history.wait.items():
            for name in names(order):
                waits(self.cluster, name, reason)
        self.all_have_a_cluster()


@pytest.mark.parametrize("title, order", CASES)
def test_no_node_ends_in_the_wrong_cluster(prepared, tmp_path, title, order):
    history, scene = HISTORIES[title], prepared(title)
    trial = Trial(scene, history, tmp_path)
    with contextlib.closing(scene.cluster), contextlib.ExitStack() as stack:
        init = history.init and stack.enter_context(init_command(*endpoints(scene.cluster, "n1")))
        for name in names(order):
            trial.start(name)
            if init and name == "n1" and history.serve.get(NEW) == "1":
                init.wait(120)
        trial.check_end()
        if init:
            assert init.communicate(timeout=120)[0].startswith(history.init) and init.returncode == 0
        for name in names(order):
            scene.cluster[name].check_log()
