"""coordd recover --rejoin keeps the data that it sets aside, and its node never starts a cluster."""

import itertools
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.backups import coordd, put
from tests.support.cluster import free_ports
from tests.support.node import BROKEN, Client, Node, binary, preloading, until

SHIM = os.environ.get("TEST_SHIM")


@pytest.fixture(name="data")
def stopped_node(tmp_path: Path) -> Path:
    with Node(tmp_path) as node:
        put(node, "order", "paid")
    return tmp_path / "data"


def recover(data: Path, *options: str, **environment: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([binary(), "recover", "--data-dir", str(data), *options], env=environment, capture_output=True,
                          text=True, timeout=120, check=False)


def assert_waits(data: Path) -> None:
    port, peer_port = free_ports(2)
    node = Node(data.parent, "--listen", f"127.0.0.1:{port}", "--initial-cluster", f"n1=127.0.0.1:{peer_port}")

    def detail() -> str:
        try:
            with Client(port) as client:
                return str(client.request("GET", "/v1/kv/order")[2]["detail"])
        except BROKEN:
            return ""

    node.launch()
    try:
        assert "after coordd recover --rejoin" in until(detail, "the node responds", pause_s=0.02)
    finally:
        node.kill9()


def assert_has_the_data(data: Path) -> None:
    with Node(data.parent, data=data) as node:
        assert node.request("GET", "/v1/kv/order")[2] == "paid"


def test_a_repeated_command_keeps_the_data(data: Path) -> None:
    assert f"{data}/quarantine" in coordd("recover", "--rejoin", "--data-dir", data)
    assert_waits(data)
    assert "quarantine" not in coordd("recover", "--rejoin", "--data-dir", data)
    assert "holds no data" in recover(data).stderr
    assert_has_the_data(data / "quarantine")


@pytest.mark.parametrize("state", ["missing", "damaged", "differs"])
def test_it_needs_no_intact_data(data: Path, state: str) -> None:
    shutil.rmtree(data if state == "missing" else data / "log")
    if state != "missing":
        (data / state).touch()
    report = coordd("recover", "--rejoin", "--data-dir", data)
    assert (f"{data} had no data" in report) == (state == "missing")  # The path may be mistyped.
    assert_waits(data)


def test_it_spares_the_recovered_member_and_other_directories(data: Path, tmp_path: Path) -> None:
    for option in "--inspect", "--before=5", "--evidence=-", "--accept-loss=n2":
        assert recover(data, "--rejoin", option).returncode == 2
    assert "not recognized as a coordd data directory" in recover(tmp_path, "--rejoin").stderr and (tmp_path / "log").exists()
    with Node(tmp_path):
        assert "is in use" in recover(data, "--rejoin").stderr
    coordd("recover", "--data-dir", data)
    done = recover(data, "--rejoin")
    assert done.returncode == 1 and "has just been recovered or restored" in done.stderr
    assert_has_the_data(data)


@pytest.mark.skipif(not SHIM or bool(os.environ.get("TEST_SANITIZE")), reason="the shim goes with the plain build")
def test_a_killed_command_can_be_repeated(data: Path, tmp_path: Path) -> None:
    for changes in itertools.count(1):
        copy = shutil.copytree(data, tmp_path / "copy" / "data", ignore=shutil.ignore_patterns("ballast"))
        code = recover(copy, "--rejoin", SHIM_KILL=str(changes), **preloading(SHIM)).returncode
        if code == 0:
            break
        assert code == -9
        coordd("recover", "--rejoin", "--data-dir", copy)
        assert (copy / "rejoin").exists()
        assert_has_the_data(copy / "quarantine")
        shutil.rmtree(copy.parent)
    assert changes > 5
