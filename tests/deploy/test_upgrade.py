"""The chart's check and the package's script notice an upgrade that cannot proceed one node at a time."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.cluster import free_ports
from tests.support.node import TOP, Node, binary, until
from tests.support.releases import RELEASES, SHIPPED_LEVEL, needs_released, run

FLOOR = SHIPPED_LEVEL - 1
BOTH_WAYS = f"Upgrade to 0.{FLOOR}.0 first and remove settings.max-level, or stop all pods"


def script(path: str, *arguments: str, programs: Path, **variables: str) -> tuple[int, str]:
    done = subprocess.run(["bash", TOP / "deploy" / path, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          env={"PATH": f"{programs}:{os.environ['PATH']}"} | variables, text=True, timeout=120, check=False)
    return done.returncode, done.stdout


def stub(directory: Path, name: str, body: str) -> None:
    (directory / name).write_text(f"#!/bin/sh\n{body}\n")
    (directory / name).chmod(0o755)


def check(directory: Path, image: str, port: int, max_level: object = "") -> tuple[int, str]:
    """Runs the check of a revision whose image has the given program."""
    stub(directory, "coordd", f'exec "{image}" "$@"')
    stub(directory, "getent", "exit 2")
    return script("helm/coordd/scripts/check.sh", "coordd", "1", "", "", "coordd", str(max_level), programs=directory,
                  COORDD_ENDPOINTS=f"http://127.0.0.1:{port}")


def start(directory: Path, program: str, level: int) -> Node:
    node = run(program, Node(directory, *(["--max-level", str(level)] if level > 1 else [])).start)
    until(lambda: node.request("GET", "/v1/cluster")[2].get("level", 1) == level, "the level has risen")
    return node


@needs_released
@pytest.mark.parametrize("release, level", [(1, 1), (FLOOR - 1, FLOOR - 1), (FLOOR, FLOOR - 1)])
def test_a_cluster_below_the_floor_has_two_ways_forward(tmp_path: Path, release: int, level: int) -> None:
    with start(tmp_path, RELEASES[release - 1], level) as node:
        code, output = check(tmp_path, binary(), node.port)
        assert code == 1 and f"the cluster has level {level}," in output and BOTH_WAYS in output, output
        if level > 1:
            assert check(tmp_path, RELEASES[FLOOR - 1], node.port, level)[0] == 0
    assert check(tmp_path, binary(), node.port)[0] == 0, "all pods have stopped"


@needs_released
def test_the_previous_release_can_be_upgraded_and_rolled_back(tmp_path: Path) -> None:
    with start(tmp_path, RELEASES[FLOOR - 1], FLOOR) as node:
        assert check(tmp_path, binary(), node.port, FLOOR) == check(tmp_path, binary(), node.port) == (0, "")
    with start(tmp_path, binary(), FLOOR) as node:
        assert check(tmp_path, RELEASES[FLOOR - 1], node.port) == (0, "")


def test_the_check_rejects_the_max_level_that_a_node_rejects(tmp_path: Path) -> None:
    code, output = check(tmp_path, binary(), free_ports(1)[0], FLOOR - 1)
    assert code == 1 and f"settings.max-level={FLOOR - 1}" in output and BOTH_WAYS in output, output
    with Node(tmp_path, "--max-level", str(FLOOR - 1)).launch() as node:
        assert node.wait_exit() == 2


@pytest.mark.parametrize("before", ["", "0.20.0"])
def test_the_package_enables_and_starts_nothing(tmp_path: Path, before: str) -> None:
    stub(tmp_path, "dpkg-query", "printf 0.21.0")
    for name in "deb-systemd-helper", "deb-systemd-invoke", "systemctl":
        stub(tmp_path, name, f'echo "$@" >>{tmp_path}/calls')
    code, output = script("debian/postinst", "configure", before, programs=tmp_path)
    assert code == 0 and ("systemctl enable --now coordd" in output) == (not before), output
    assert not {"enable", "start", "restart"} & set((tmp_path / "calls").read_text().split())


@pytest.mark.parametrize("before, warns", [("", False), ("0.1.0+20261201.120000", True), ("0.19.2", True), ("0.20.0", False)])
def test_the_package_reports_a_skipped_release_and_succeeds(tmp_path: Path, before: str, warns: bool) -> None:
    stub(tmp_path, "dpkg-query", "printf 0.21.0+20270101.120000.gabc")
    stub(tmp_path, "deb-systemd-invoke", "exit 1")
    for name in "deb-systemd-helper", "systemctl":
        stub(tmp_path, name, "exit 0")
    code, output = script("debian/postinst", "configure", before, programs=tmp_path)
    assert code == 0 and ("on all nodes now, or" in output and "to 0.20.0 first" in output) == warns, output
