"""A program stores data on ZooKeeper, moves to coordd and back with the manual's commands, and continues after each move."""

import re
import shlex
import shutil
from pathlib import Path

import pytest

from tests.support.cluster import STEADY
from tests.support.node import TOP, until
from tests.zookeeper import jars
from tests.zookeeper.moving import coordd, tree
from tests.zookeeper.programs.scenario import Scenario, only_loopback
from tests.zookeeper.servers import SUPERUSER, Endpoint, RealZooKeeper, ZooKeeperCluster
from tests.zookeeper.wire import CLOSE

MANUAL = (TOP / "api/guide/zookeeper.md").read_text()


def commands(heading: str, hosts: str) -> list[list[str]]:
    section = MANUAL.split(f"\n## {heading}\n")[1].split("\n## ")[0].replace("zk1:2181,zk2:2181,zk3:2181/solr", hosts)
    return [shlex.split(line) for line in re.findall(r"(?m)^ *coordd ((?:import-zookeeper|backup|convert) .*)", section)]


def settled_tree(server: Endpoint) -> dict[str, tuple]:
    until(lambda: "zk_ephemerals_count\t0\n" in server.word("mntr"), "no ephemeral znodes remain", pause_s=0.5)
    with server.session() as client:
        znodes = tree(client)
        client.call(CLOSE)
    return znodes


@pytest.mark.parametrize("name", ["Solr", "Kafka"])
def test_a_program_moves_in_and_back(name: str, tmp_path: Path) -> None:
    scenario, home = Scenario(name, tmp_path), tmp_path / "zookeeper"
    jars.class_path("zookeeper")
    (tmp_path / "superuser.txt").write_text(SUPERUSER + "\n")
    with only_loopback(), ZooKeeperCluster(tmp_path, 3, *STEADY) as cluster:
        with RealZooKeeper(home) as zookeeper:
            scenario.run("stage", zookeeper.hosts, "0")
            znodes = settled_tree(zookeeper)
            for command in commands("Moving from ZooKeeper", zookeeper.hosts):
                print(coordd(cluster["n1"], *command, cwd=tmp_path))
        assert settled_tree(cluster["n2"]) == znodes

        scenario.run("stage", cluster.hosts, "1")
        znodes = settled_tree(cluster["n2"])
        for command in commands("Moving back", zookeeper.hosts):
            print(coordd(cluster["n1"], *command, cwd=tmp_path))
        cluster.end()

        (home / "data/version-2").rename(tmp_path / "old-version-2")
        shutil.copytree(tmp_path / "zookeeper-data/version-2", home / "data/version-2")
        with RealZooKeeper(home) as zookeeper:
            assert settled_tree(zookeeper) == znodes
            scenario.run("stage", zookeeper.hosts, "2")
