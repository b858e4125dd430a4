"""Nodes that have no data: how a test creates them, and what they report while they wait."""

import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.cluster import Cluster, free_ports
from tests.support.node import Node, binary, until

NO_CLUSTER = "this node has no data, and has found no cluster"
NO_QUORUM = "this node replaces it once the leader can no longer reach it"
NOT_ADDED = "waiting to be added by"


def listing(cluster: Cluster, *names: str) -> tuple[str, str]:
    return "--initial-cluster", ",".join(f"{name}={cluster.address(name)}" for name in names)


def lose_disks(cluster: Cluster, *names: str) -> None:
    cluster.kill9(*names)
    for name in names:
        shutil.rmtree(cluster[name].data)


def printed_join(report: str) -> str:
    """Returns the address from the setting that `recover` or `restore` has printed."""
    (address,) = re.findall(r"(?m)^ *join = (\S+)$", report)
    return str(address)


def set_join(node: Node, address: str) -> None:
    if "--join" in node.flags:
        del node.flags[node.flags.index("--join"):node.flags.index("--join") + 2]
    node.flags += ["--join", address]


def waits(cluster: Cluster, name: str, reason: str) -> None:
    """Returns when the node rejects a request for that reason. Until then, it must serve none."""
    details = [""]

    def explains() -> bool:
        assert cluster[name].process.poll() is None, cluster[name].log_text()
        status, _, problem = cluster.ask(name, "POST", "/v1/locks/job/acquire?ttl=1h", timeout_s=30)
        assert status in (0, 503), f"{name} serves: {problem}"
        details[0] = problem["detail"] if status else ""
        return reason in details[0]

    try:
        until(explains, f"{name} responds with '{reason}'", pause_s=0.02)
    except AssertionError as error:
        raise AssertionError(f"{error}; its last reason was '{details[0]}'") from None
    assert cluster.ask(name, "GET", "/readyz")[0] == 503


def give_a_chance(directory: Path, is_enough: Callable[[], bool] = lambda: False) -> None:
    """Waits until an unrelated node has created a cluster. It listens as long as any cluster takes to dial a node."""
    shutil.rmtree(directory / "canary", ignore_errors=True)
    (port,) = free_ports(1)
    canary = Node(directory / "canary", "--listen", f"127.0.0.1:{port}", "--peer-listen", "127.0.0.1:0")
    canary.port = port
    canary.launch()
    try:
        until(lambda: is_enough() or canary.ask_to_create(), "the unrelated cluster exists", pause_s=0.1)
    finally:
        canary.kill9()


def all_vote(cluster: Cluster, *names: str) -> None:
    """Returns when each of the nodes (default: all that run) sees exactly these as healthy voters."""
    def voters(name: str) -> set[str]:
        members = (cluster.view(name) or {"members": []})["members"]
        return {member["name"] for member in members if member["role"] in ("leader", "follower") and member["healthy"]}

    expected = set(names or cluster.running())
    until(lambda: all(voters(name) == expected for name in expected), f"{sorted(expected)} vote", pause_s=0.05)


def endpoints(cluster: Cluster, *names: str) -> tuple[str, str]:
    return "--endpoints", ",".join(f"http://127.0.0.1:{cluster.ports[name]}" for name in names)


@contextmanager
def init_command(*arguments: str) -> Iterator[subprocess.Popen[str]]:
    """Runs `coordd init` in the background."""
    with subprocess.Popen([binary(), "init", *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()
