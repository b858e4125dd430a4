"""A node suspends a read in which it has crashed twice."""

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.clocks import SHIM, needs_clock_shim
from tests.support.cluster import Cluster
from tests.support.node import BROKEN, Node, until
from tests.support.suspension import configure, diagnosed, is_suspended, suspend

pytestmark = pytest.mark.skipif(not os.environ.get("TEST_FAULTY") or bool(os.environ.get("TEST_SANITIZE")),
                                reason="needs coordd_faulty, without sanitizers")
READ = "GET", "/v1/kv/a"


@pytest.fixture(autouse=True)
def faulty_program(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TEST_COORDD", os.environ["TEST_FAULTY"])


@pytest.fixture(name="node")
def faulty_node(tmp_path: Path) -> Iterator[Node]:
    started = Node(tmp_path, environment={"TEST_FAULT": "assert:kv.get"})
    configure(started)
    with started:
        assert started.request("PUT", "/v1/kv/a", "1")[0] == 201
        yield started


def restart(node: Node, **environment: str) -> None:
    assert node.stop() == 0
    node.environment |= environment
    node.start()


def crash(node: Node, times: int, *request: Any) -> None:
    for _ in range(times):
        with pytest.raises(BROKEN):
            node.request(*request)
        assert node.wait_exit() != 0
        node.start()


@pytest.mark.parametrize("kind", ["assert", "segfault", "loop", "oom"])
def test_the_read_is_rejected_until_the_version_changes(node: Node, kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    restart(node, TEST_FAULT=f"{kind}:kv.get")
    crash(node, 2, *READ)
    assert "crashed twice" in node.request(*READ)[2]["detail"]
    restart(node)
    assert is_suspended(node.request(*READ))
    write = {"if": [{"op": "kv.get", "key": "a"}], "then": [{"op": "kv.delete", "key": "a"}]}
    assert is_suspended(node.request("POST", "/v1/txn", write))
    assert node.request("GET", "/v1/locks")[0] == 200
    assert "crashed twice: kv.get" in until(lambda: diagnosed(node), "the diagnosis", pause_s=0.05)[0]
    monkeypatch.undo()
    restart(node)
    assert node.request(*READ)[2] == "1"


def test_sighup_resumes_the_read_until_its_next_crash(node: Node) -> None:
    crash(node, 2, *READ)
    restart(node, TEST_FAULT="")
    assert is_suspended(node.request(*READ))
    suspend(node, "")
    assert node.request(*READ)[2] == "1"
    until(lambda: not diagnosed(node), "the diagnosis", pause_s=0.05)
    restart(node, TEST_FAULT="assert:kv.get")
    crash(node, 1, *READ)
    assert is_suspended(node.request(*READ))


def test_crashes_in_different_reads_count_separately(node: Node) -> None:
    crash(node, 1, *READ)
    restart(node, TEST_FAULT="assert:lock.list")
    crash(node, 2, "GET", "/v1/locks")
    assert node.request(*READ)[0] == 200 and is_suspended(node.request("GET", "/v1/locks"))


def test_a_read_only_transaction_does_not_suspend_those_that_write(node: Node) -> None:
    request = "POST", "/v1/txn", {"then": [{"op": "kv.get", "key": "a"}]}
    crash(node, 2, *request)
    assert is_suspended(node.request(*request))
    assert node.request("POST", "/v1/txn", {"then": [{"op": "kv.delete", "key": "a"}]})[0] == 200


def test_the_initial_state_of_a_watch_is_a_read(node: Node) -> None:
    request = "GET", "/v1/watch?prefix=/kv/&initial=true", None, {"Accept": "application/x-ndjson"}
    crash(node, 2, *request)
    assert is_suspended(node.request(*request))


@needs_clock_shim
def test_the_read_resumes_after_an_hour(node: Node, tmp_path: Path) -> None:
    def restart_ahead(seconds: int) -> int:
        (tmp_path / "ahead").write_text(str(seconds))
        restart(node, SHIM_AHEAD=str(tmp_path / "ahead"), TEST_FAULT="")
        return sum(map(int, re.findall(r"operation=kv.get for_s=(\d+)", node.log_text())))

    crash(node, 2, *READ)
    node.preload = SHIM
    assert restart_ahead(-86400) == 3600
    left_s = restart_ahead(3000)
    assert 0 < left_s < 600 and is_suspended(node.request(*READ))
    restart_ahead(3000 + left_s - 2)
    until(lambda: node.request(*READ)[0] == 200 and not diagnosed(node), "the read resumes", pause_s=0.05)
    assert restart_ahead(3600) == 0 and node.request(*READ)[0] == 200


@pytest.mark.parametrize("operation, path", [("kv.get", "/v1/kv/a"), ("group.members", "/v1/groups/a/members")])
def test_a_client_that_retries_everywhere_cannot_keep_the_cluster_down(tmp_path: Path, operation: str, path: str) -> None:
    """Only the leader runs group.members, so the node that crashes is not always the one that the client called."""
    def is_rejected_everywhere() -> bool:
        for name in set(cluster.nodes) - set(cluster.running()):
            cluster.launch(name)
        rejected = [is_suspended(cluster.ask(name, "GET", path)) for name in cluster.nodes]
        return all(rejected)

    with Cluster(tmp_path, 3, environment={"TEST_FAULT": f"assert:{operation}"}) as cluster:
        token = cluster["n1"].request("POST", "/v1/locks/a/acquire?ttl=1h")[2]["token"]
        until(is_rejected_everywhere, "all nodes reject the read", pause_s=0.05)
        for member in cluster.nodes.values():
            assert member.request("POST", f"/v1/locks/a/renew?token={token}")[0] == 200
            assert member.request("PUT", "/v1/kv/b")[0] < 300
        assert max(member.log.read_text().count("fact=crashed") for member in cluster.nodes.values()) == 2
