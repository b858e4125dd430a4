"""The commands work with a node of the last release, and fail if an older node lacks what they rely on."""

import subprocess
from pathlib import Path

from tests.support.backups import coordd
from tests.support.client import ended
from tests.support.node import Node, binary, until
from tests.support.releases import RELEASES, needs_released, run
from tests.support.wrappers import enqueue, get

pytestmark = needs_released
TOO_OLD = "the node is too old for this command"


def released(level: int, directory: Path) -> Node:
    node = run(RELEASES[level - 1], Node(directory).start)
    until(lambda: get(node, "/v1/cluster").get("level") == level, "the level has risen")
    return node


def endpoint(node: Node) -> str:
    return f"--endpoints=http://127.0.0.1:{node.port}"


def start(node: Node, command: str, *arguments: str) -> subprocess.Popen[str]:
    return subprocess.Popen(["timeout", "100", binary(), command, endpoint(node), *arguments], cwd=node.directory, text=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def prepare(node: Node) -> str:
    """Creates a member, a file of settings and a task with a timeout, and returns the path of the task."""
    node.request("PUT", "/v1/groups/web/members/other?ttl=10m&address=192.0.2.1:80")
    (node.directory / "settings.yaml").write_text("queues: {jobs: {max_attempts: 3}}")
    return enqueue(node, timeout="10m")


def test_the_commands_work_with_the_last_release(tmp_path: Path) -> None:
    with released(len(RELEASES), tmp_path) as node:
        task = prepare(node)
        for command in "work jobs --tasks=1 -- cat", "member web a --check=true -- true", "apply settings.yaml", "backup file":
            code, _, error = ended(start(node, *command.split()))
            assert (code, error) == (0, ""), command
        assert get(node, task)["result"] == "1"
        with start(node, "call", "lock.hold", "job", "--field=type") as holder:
            assert holder.stdout.readline() == "held\n"
            holder.terminate()


def test_the_commands_fail_without_any_effect_at_an_old_node(tmp_path: Path) -> None:
    commands = {"call lock.hold job": 3, "work jobs -- echo ran": 125, "member web a -- echo ran": 125,
                "member web a --join-later -- echo ran": 125, "apply settings.yaml": 3, "backup file": 3, "doctor": 3}
    with released(4, tmp_path) as node:
        task = prepare(node)
        for command, process in {command: start(node, *command.split()) for command in commands}.items():
            code, output, error = ended(process)
            assert (code, output) == (commands[command], "") and TOO_OLD in error, f"{command}: {error}"
        assert [get(node, task)[field] for field in ("state", "releases", "losses")] == ["ready", 1, 0]
        assert len(get(node, "/v1/groups/web/members")["members"]) == 1 and not (tmp_path / "file").exists()


def test_a_member_stops_if_the_node_rejects_its_heartbeats(tmp_path: Path) -> None:
    with released(7, tmp_path) as node:
        code, _, error = ended(start(node, "member", "web", "a", "--ttl=3s", "--check=false", "--", "sleep", "100"))
        assert code == 120 and TOO_OLD in error, error


def parties(node: Node) -> list[str]:
    return [party["id"] for party in node.request("GET", "/v1/barriers/step")[2]["people"]]


def test_a_backup_with_an_orphan_restores_and_both_clusters_lose_the_orphan(tmp_path: Path) -> None:
    with released(8, tmp_path / "old") as node, node.client() as waiter:
        lock = node.request("POST", "/v1/locks/shard/acquire?ttl=1h")[2]
        enter = f"/v1/barriers/step/enter?parties=2&lease={lock['lease']}"
        waiter.send("POST", f"{enter}&id=a&wait=5m", headers={"Coord-Fence": f"shard:{lock['token']}"})
        until(lambda: parties(node), "a party waits")
        node.request("POST", f"/v1/locks/shard/release?token={lock['token']}")
        node.request("POST", f"{enter}&id=b")
        assert parties(node) == ["b"] and node.request("GET", f"/v1/leases/{lock['lease']}")[2]["code"] == "lease_over"
        coordd("backup", tmp_path / "backup", "--validate", endpoint(node))
    coordd("restore", tmp_path / "backup", "--data-dir", tmp_path / "restored")
    for data in tmp_path / "old/data", tmp_path / "restored":
        with Node(tmp_path, data=data) as node:
            until(lambda: not parties(node), "the orphan has been removed")
