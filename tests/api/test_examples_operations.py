"""The examples of reboots, webhooks and an import in deploy/examples survive the failures that their pages name."""

import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.clients.drivers.register_python import LIBRARY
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
