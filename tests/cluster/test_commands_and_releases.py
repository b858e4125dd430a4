"""The commands work with a node of the last release, and fail if an older node lacks what they rely on."""

import subprocess
from pathlib import Path

from tests.support.backups import coordd
from tests.support.client import ended
from tests.support.node import Node, binary, until
from tests.support.releases import LAST_RELEASE, RELEASES, needs_released, run
from tests.support.wrappers import enqueue, get

pytestmark = needs_released
TOO_OLD = "the node is too old for this command"


def released(level: int, directory: Path, program: str = "") -> Node:
    """Starts the release of that level, or holds the given program at it."""
    node = run(program or RELEASES[level - 1], Node(directory, *([f"--max-level={level}"] if program else [])).start)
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


def test_the_commands_fail_at_a_node_that_does_not_name_its_cluster(tmp_path: Path) -> None:
    wrappers = ["lock job", "elect db", "once job", "work jobs", "member web a", "member web b --join-later"]
    commands = {f"{wrapper} -- echo ran": 125 for wrapper in wrappers}
    commands |= dict.fromkeys(["call lock.hold held", "watch key", "put key value"], 3)
    with released(7, tmp_path) as node:
        task = prepare(node)
        for command, process in {command: start(node, *command.split()) for command in commands}.items():
            code, output, error = ended(process)
            assert (code, output) == (commands[command], "") and TOO_OLD in error, f"{command}: {error}"
        assert get(node, task)["attempts"] == 0
        assert ended(start(node, "call", "cluster.get", "--field=level"))[:2] == (0, "7\n")


def test_the_commands_fail_if_the_cluster_lacks_a_feature(tmp_path: Path) -> None:
    with released(4, tmp_path / "old") as node:
        for command in "backup file", "doctor":
            code, _, error = ended(start(node, *command.split()))
            assert code == 3 and TOO_OLD in error and not (node.directory / "file").exists(), f"{command}: {error}"
    with released(4, tmp_path / "held", LAST_RELEASE) as node:
        code, output, error = ended(start(node, "call", "lock.hold", "job"))
        assert (code, output) == (3, "") and TOO_OLD in error, error
    with released(7, tmp_path / "unhealthy", LAST_RELEASE) as node:
        code, _, error = ended(start(node, "member", "web", "a", "--ttl=3s", "--check=false", "--", "sleep", "100"))
        assert code == 120 and "level" in error, error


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
