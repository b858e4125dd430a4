"""Histories after which a node could create or join the wrong cluster. test_start_orders.py starts their nodes.

In an order, a digit stands for the node of that number, and `c` for a recovered copy of n1 that runs on other ports.
"""

import re
import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import permutations
from pathlib import Path

from tests.cluster.conftest import PACE, hold
from tests.support.backups import back_up, coordd
from tests.support.cluster import Cluster
from tests.support.cluster_state import remove
from tests.support.releases import LAST_RELEASE, SHIPPED, run
from tests.support.waiting import NO_CLUSTER, NO_QUORUM, NOT_ADDED, all_vote, listing, lose_disks, printed_join, set_join

MAIN, OTHER, NEW = "the main cluster", "the other cluster", "a new cluster"


def names(order: str) -> list[str]:
    return ["copy" if letter == "c" else f"n{letter}" for letter in order]


class Scene:
    """Stopped nodes, and the IDs of the clusters in their directories. Each of those clusters has granted the lock `job`."""

    def __init__(self, directory: Path) -> None:
        self.cluster = Cluster(directory, 0, *PACE)
        self.ids: dict[str, str] = {}
        self.programs: dict[str, str] = {}
        self.report = ""

    def create(self, listed: str, joined: str = "", label: str = MAIN, has_list: bool = True) -> "Scene":
        cluster, first = self.cluster, f"n{listed[0]}"
        for name in names(listed):
            cluster.make(name)  # This assigns its ports.
        for name in names(listed):
            cluster.make(name, *(listing(cluster, *names(listed)) if has_list else ()))
        cluster.launch(*names(listed)).init(first)
        for name in names(joined):
            cluster.join(name, first)
        all_vote(cluster)
        hold(cluster, first, "job")
        for name in cluster.running():
            assert cluster[name].request("GET", "/v1/locks/job")[2]["holders"]
        self.ids[label] = cluster.wait_view(first)["cluster_id"]
        cluster.kill9(*cluster.running())
        return self

    def lose(self, order: str) -> "Scene":
        lose_disks(self.cluster, *names(order))
        return self

    def reformat(self, order: str) -> "Scene":
        """The data directories are mount points, which remain."""
        for name in names(order):
            shutil.rmtree(self.cluster[name].data)
            (self.cluster[name].data / "lost+found").mkdir(parents=True)
        return self

    def note(self, report: str, label: str) -> "Scene":
        self.ids[label] = re.findall(r"cluster of one \((\w{16})\)", report)[0]
        self.report = report
        return self

    def recover(self, letter: str, label: str = MAIN) -> "Scene":
        return self.note(coordd("recover", "--data-dir", self.cluster[names(letter)[0]].data), label)

    def restore_first(self) -> "Scene":
        file = self.cluster.directory / "backup"
        self.cluster.launch().wait_ready()
        back_up(self.cluster, "n1", file)
        lose_disks(self.cluster, *self.cluster.nodes)
        return self.note(coordd("restore", file, "--data-dir", self.cluster["n1"].data, "--name", "n1"), MAIN)

    def set_printed_join(self, order: str) -> "Scene":
        for name in names(order):
            set_join(self.cluster[name], printed_join(self.report))
        return self

    def copy_first(self, has_list: bool) -> "Scene":
        copy = self.cluster.make("copy", *(listing(self.cluster, *names("123")) if has_list else ()))
        copy.flags[copy.flags.index("--name") + 1] = "n1"
        shutil.copytree(self.cluster["n1"].data, copy.data)
        return self.recover("c", OTHER)

    def copy_with_last_release(self, has_list: bool) -> "Scene":
        """The copy was taken before the upgrade of the original, and keeps its program."""
        run(LAST_RELEASE, lambda: self.create("123").copy_first(has_list))
        self.programs["copy"] = LAST_RELEASE
        return self

    def remove_first(self) -> "Scene":
        self.cluster.launch().wait_ready()
        remove(self.cluster, "n1", "n4")
        all_vote(self.cluster, *names("456"))
        self.cluster.kill9(*self.cluster.nodes)
        return self

    def launch(self, name: str) -> None:
        run(self.programs.get(name, SHIPPED), lambda: self.cluster.launch(name))


def all_orders(nodes: str, *alike: str) -> list[str]:
    """The nodes of each group in `alike` are interchangeable, so they always start in one order among themselves."""
    return ["".join(order) for order in permutations(nodes)
            if all([letter for letter in order if letter in group] == list(group) for group in alike)]


@dataclass
class History:
    prepare: Callable[[Scene], Scene]
    orders: list[str]
    serve: dict[str, str] = field(default_factory=dict)  # The nodes that serve each cluster in the end.
    idle: dict[str, str] = field(default_factory=dict)  # The nodes that belong to each cluster, but need not serve.
    wait: dict[str, str] = field(default_factory=dict)  # The empty nodes, by the reason that they report in the end.
    either: str = ""  # An empty node that may join the main cluster or the other one.
    init: str = ""  # What `coordd init` prints. It runs against n1 from the beginning.


def three(scene: Scene) -> Scene:
    return scene.create("123")


def five(scene: Scene) -> Scene:
    return scene.create("123", "45")


def forgotten(scene: Scene) -> Scene:
    return scene.create("123", label=OTHER).recover("1", OTHER).lose("23").create("234")


ALL_THREE, ALL_FIVE, COPY = {MAIN: "123"}, {MAIN: "12345"}, {OTHER: "c"}
FOUNDERS_BEFORE_4 = [order for order in all_orders("12345", "23") if not set(order.partition("4")[2]) & set("123")]

HISTORIES = {
    "first start": History(lambda s: three(s).lose("123"), all_orders("123", "23"), {NEW: "123"}, init="Created"),
    "one disk lost": History(lambda s: three(s).lose("1"), all_orders("123", "23"), ALL_THREE),
    "two disks lost": History(lambda s: three(s).lose("12"), all_orders("123", "12"), idle={MAIN: "3"}, wait={NO_QUORUM: "12"}),
    "all disks lost": History(lambda s: three(s).reformat("123"), ["123", "321"], wait={NO_CLUSTER: "123"}),
    "all volumes lost": History(lambda s: three(s).lose("123"), ["123", "321"], wait={NO_CLUSTER: "123"}),
    "grown node lost": History(lambda s: s.create("1", "23").reformat("1"), all_orders("123", "23"), ALL_THREE),
    "grown node without a list lost": History(
        lambda s: s.create("1", "23", has_list=False).lose("1"), all_orders("123", "23"), ALL_THREE),
    "founders of five lost": History(lambda s: five(s).lose("123"), ["12345", "23145", "45123"],
                                     idle={MAIN: "45"}, wait={NO_QUORUM: "123"}),
    "stale join": History(lambda s: s.create("1", "456").remove_first().lose("4"), all_orders("456", "56"), {MAIN: "456"}),
    "one of three recovered": History(lambda s: three(s).recover("2").lose("13"), all_orders("123", "13"), ALL_THREE),
    "founder of five recovered": History(lambda s: five(s).recover("2").lose("1345"), ["45132", "21345"], ALL_FIVE),
    "fourth recovered": History(lambda s: five(s).recover("4").lose("1235"), [*FOUNDERS_BEFORE_4, "41235"], {MAIN: "4"},
                                wait={NO_CLUSTER: "123", NOT_ADDED: "5"}),
    "fourth recovered with join": History(
        lambda s: five(s).recover("4").lose("1235").set_printed_join("1235"), ["12354", "41235"], ALL_FIVE),
    "founder of five restored": History(lambda s: five(s).restore_first(), ["12345", "54321"], ALL_FIVE),
    "old member returns": History(lambda s: s.create("123", label=OTHER).recover("1").lose("2"), all_orders("123"),
                                  {MAIN: "12"}, {OTHER: "3"}),
    "copy": History(lambda s: three(s).copy_first(False).lose("2"), all_orders("123c"), ALL_THREE | COPY),
    "copy with the list": History(lambda s: three(s).copy_first(True).lose("2"), all_orders("123c"), ALL_THREE, COPY),
    "old copy": History(lambda s: s.copy_with_last_release(False).lose("2"), ["c213", "2c13", "c132"], ALL_THREE | COPY),
    "old copy with the list": History(
        lambda s: s.copy_with_last_release(True).lose("2"), ["c213", "2c13", "c132"], ALL_THREE, COPY),
    "copy and a new original": History(
        lambda s: three(s).copy_first(False).lose("123"), all_orders("123c", "23"), {NEW: "123"} | COPY, init="Created"),
    "forgotten node": History(forgotten, ["2341"], {MAIN: "234"}, {OTHER: "1"}),
    "forgotten node and a lost disk": History(
        lambda s: forgotten(s).lose("2"), all_orders("1234", "34"), {MAIN: "234"}, {OTHER: "1"}),
    "init after a lost disk": History(lambda s: three(s).lose("1"), all_orders("123", "23"), ALL_THREE, init="Found"),
    "init on a grown node": History(lambda s: s.create("1", "23").lose("1"), ["213", "231"], ALL_THREE, init="Found"),

    # In these histories, no rule can know what the operator wants. The manual lists them.
    "reused machine": History(lambda s: s.create("123", label=OTHER).lose("2").create("245").lose("2"),
                              all_orders("12345", "13", "45"), {MAIN: "45", OTHER: "13"}, either="2"),
    "two members recovered": History(lambda s: three(s).recover("1").recover("3", OTHER).lose("2"), all_orders("123"),
                                     idle={MAIN: "1", OTHER: "3"}, either="2"),
    "init on an isolated grown node": History(
        lambda s: s.create("1", "23").lose("1"), ["123"], {NEW: "1", MAIN: "23"}, init="Created"),
}
