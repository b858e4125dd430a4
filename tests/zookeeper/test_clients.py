"""kazoo, the C library, zkCli and Curator, without modification."""

import queue
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support import java
from tests.support.node import readable, until
from tests.zookeeper import jars
from tests.zookeeper.client import PATIENCE_S
from tests.zookeeper.servers import Endpoint, ZooKeeperCluster

HERE = Path(__file__).parent
VERSIONS = ["zookeeper", pytest.param("newest-zookeeper", marks=pytest.mark.campaign)]


def test_kazoo(node: Endpoint, root: str, request: pytest.FixtureRequest) -> None:
    kazoo = pytest.importorskip("kazoo.client")
    first, second = (kazoo.KazooClient(node.hosts + root, timeout=40) for _ in range(2))
    for client in first, second:
        request.addfinalizer(client.stop)
        client.start(timeout=PATIENCE_S)
    assert first.server_version()[:2] == (3, 9)
    members: queue.Queue[list[str]] = queue.Queue()
    second.ChildrenWatch(second.create("/members"), members.put)
    assert members.get(timeout=PATIENCE_S) == []
    with first.transaction() as transaction:
        transaction.check("/members", 0)
        transaction.create("/members/m", ephemeral=True, sequence=True)
    assert members.get(timeout=PATIENCE_S) == ["m0000000000"]

    first.LockingQueue("/tasks").put_all([b"one", b"two"])
    assert first.LockingQueue("/tasks").get(PATIENCE_S) == b"one"
    held = first.Lock("/lock", "first")
    assert held.acquire(timeout=PATIENCE_S)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(second.Lock("/lock", "second").acquire, timeout=PATIENCE_S)
        until(lambda: held.contenders() == ["first", "second"], "the second client waits")
        assert not waiting.done()
        first.stop()
        assert waiting.result()
    assert members.get(timeout=PATIENCE_S) == []
    assert second.LockingQueue("/tasks").get(PATIENCE_S) == b"one"


def test_the_c_library(node: Endpoint, tmp_path: Path) -> None:
    subprocess.run(["cc", "-o", tmp_path / "client", HERE / "c_client.c", "-lzookeeper_st"], check=True)
    output = subprocess.check_output([tmp_path / "client", node.hosts], text=True, timeout=PATIENCE_S)
    assert output.splitlines() == [
        "create: /a", "create: node exists", "create: /a/n0000000000", "get: one, version 0, children 1", "event 3 /a",
        "multi: ok", "multi: bad version", "get: two, version 1, children 0"]


@pytest.mark.parametrize("version", VERSIONS)
def test_zkcli(node: Endpoint, root: str, version: str) -> None:
    script = {
        "create /a one": "Created /a", "create -s -e /a/n": "Created /a/n0000000000", "create -c /a/box": "Created /a/box",
        "create -t 86400000 /a/ttl": "Created /a/ttl", "ls /a": "[box, n0000000000, ttl]", "set -s /a two": "dataVersion = 1",
        "get /a": "two", "getAllChildrenNumber /a": "\n3\n", "delete /a": "Node not empty", "addauth digest alice:secret": "",
        "whoami": "digest: alice", "setAcl /a auth::cdrwa": "", "getAcl /a": "'digest,'alice:", "sync /": "Sync is OK",
        "deleteall /a": "", "stat /a": "Node does not exist", "quit": ""}
    command = ["java", *java.QUICK, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", jars.class_path(version),
               "org.apache.zookeeper.ZooKeeperMain", "-server", node.hosts + root]
    output = subprocess.run(command, input="\n".join(script) + "\n", stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True, timeout=300, check=False).stdout
    rest = output
    for line, expected in script.items():
        assert expected in rest, f"{line}\n{output}"
        rest = rest[rest.index(expected) + len(expected):]


@pytest.mark.parametrize("version", VERSIONS)
def test_curator_keeps_its_lock_and_its_leadership_through_failovers(cluster: ZooKeeperCluster, version: str) -> None:
    command = ["java", *java.QUICK, "-cp", jars.compiled(version, HERE / "Recipes.java"), "Recipes", cluster.hosts]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            until(lambda: readable(process.stdout), "Curator has the lock", limit_s=300, pause_s=0.05)
            assert process.stdout.readline() == "holding\n"
            cluster.kill_each_leader()
            output = process.communicate("\n", timeout=300)[0]
        finally:
            process.kill()
    assert output.splitlines() == ["stolen: false", "counter: 40", "leader: first", "leader: second"]
