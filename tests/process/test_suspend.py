"""--suspend on one node."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.node import Node, read_answer, until
from tests.support.stream import Stream
from tests.support.suspension import configure, diagnosed, is_suspended, suspend


@pytest.fixture(name="node")
def configured_node(tmp_path: Path) -> Iterator[Node]:
    started = Node(tmp_path)
    configure(started)
    with started:
        yield started


def outlive_a_lease(node: Node) -> None:
    """Returns when at least 500 ms have passed in the log."""
    lease = node.request("POST", "/v1/leases?ttl=500ms")[2]["lease"]
    until(lambda: node.request("GET", f"/v1/leases/{lease}")[0] != 200, "the lease expires", pause_s=0.05)


def sleeps(node: Node) -> bool:
    return all(re.search(r"\) S ", stat.read_text()) for stat in Path(f"/proc/{node.pid}/task").glob("*/stat"))


@pytest.mark.parametrize("value", ["barrier", "barrier.entr", "*", "bar*", "barrier.e*", "kv.put,none.*", "lease.session"])
def test_an_invalid_value_prevents_the_start(tmp_path: Path, value: str) -> None:
    node = Node(tmp_path, "--suspend", value).launch()
    assert node.wait_exit() == 2
    assert "--suspend" in node.log_text() and value.rpartition(",")[2] in node.log_text()


def test_a_sandbox_rejects_the_setting(tmp_path: Path) -> None:
    node = Node(tmp_path, "--suspend", "kv.put")
    node.command, node.data = "sandbox", None
    assert node.launch().wait_exit() == 2 and "does not accept --suspend" in node.log_text()


def test_every_form_of_a_request_is_rejected_and_changes_nothing(tmp_path: Path) -> None:
    add, put = {"op": "counter.add", "name": "a"}, {"op": "kv.put", "key": "a", "value": "1"}
    with Node(tmp_path, "--suspend", "counter.add, latch.*", "--suspend", "queue.enqueue,lock.hold,backup.get") as node:
        assert "counter.add is suspended" in node.request("POST", "/v1/counters/a/add")[2]["detail"]
        for headers in {}, {"Idempotency-Key": "a"}:
            for path, body in [("counters/a/add", None), ("txn", {"then": [put, add]}),
                               ("txn", {"then": [put], "else": [{"op": "txn", "then": [add]}]}),
                               ("txn", {"if": [{"op": "latch.get", "name": "a"}]}),
                               ("leases", {"ttl": "1h", "on_expire": [add]}), ("queues/a/tasks", [{"payload": 1}])]:
                assert is_suspended(node.request("POST", f"/v1/{path}", body, headers)), (path, body)
        for path in "latches/a", "latches?consistency=stale", "snapshot":
            assert is_suspended(node.request("GET", f"/v1/{path}")), path
        assert is_suspended(node.request("POST", "/v1/locks/a/hold"))
        assert node.request("GET", "/v1/kv/a")[0] == 404
        assert node.request("GET", "/v1/counters")[2]["counters"] == []
        assert node.request("POST", "/v1/txn", {"then": [put]})[0] == 200


def test_sighup_and_the_diagnosis(node: Node) -> None:
    suspend(node, "kv.put")
    assert is_suspended(node.request("PUT", "/v1/kv/a"))
    assert until(lambda: diagnosed(node), "the diagnosis", pause_s=0.05) == ["n1 has --suspend set for kv.put."]
    suspend(node, "kv.putt")
    assert "nothing was reloaded" in node.log_text() and is_suspended(node.request("PUT", "/v1/kv/a"))
    suspend(node, "")
    assert node.request("PUT", "/v1/kv/a")[0] == 201
    until(lambda: not diagnosed(node), "the problem ends", pause_s=0.05)


def test_wildcards_spare_renewals_and_monitoring(node: Node) -> None:
    grant = node.request("POST", "/v1/locks/a/acquire?ttl=1h")[2]
    renew = f"/v1/locks/a/renew?token={grant['token']}"
    suspend(node, "lock.*,lease.*,wait.*,auth.*,cluster.*,journal.*,history.*,state.*,clock.*,due,pulse")
    assert node.stop() == 0
    node.start()
    assert is_suspended(node.request("GET", "/v1/locks/a"))
    assert node.request("POST", renew)[0] == 200 and node.request("PUT", "/v1/kv/a")[0] == 201
    assert [node.request("GET", path)[0] for path in ("/readyz", "/metrics", "/v1/cluster")] == [200] * 3
    suspend(node, "lock.renew")
    assert is_suspended(node.request("POST", renew))


def test_timers_wait(node: Node) -> None:
    suspend(node, "due")
    assert node.request("PUT", "/v1/schedules/a", {"every": "1s", "queue": "a"})[0] == 201
    for _ in range(3):
        outlive_a_lease(node)
    assert not node.request("GET", "/v1/queues/a/tasks")[2].get("tasks")
    suspend(node, "")
    assert node.request("POST", "/v1/queues/a/claim?wait=50s")[0] == 200


def test_expiries_wait_without_a_busy_loop(node: Node) -> None:
    suspend(node, "lease.expire")
    assert node.request("POST", "/v1/locks/a/acquire?ttl=500ms")[0] == 201
    assert node.request("POST", "/v1/locks/a/acquire?wait=1s")[0] == 423
    until(lambda: sleeps(node), "the node is idle")
    suspend(node, "")
    assert node.request("POST", "/v1/locks/a/acquire?wait=50s")[0] == 201


def test_deferred_work_waits_without_a_busy_loop(node: Node) -> None:
    """An entry grants a lock only once, so the second reader needs deferred work."""
    token = node.request("POST", "/v1/locks/a/acquire?ttl=1h")[2]["token"]
    with node.client() as first, node.client() as second:
        for reader in first, second:
            reader.send("POST", "/v1/locks/a/acquire?mode=shared&ttl=1h&wait=50s")
        until(lambda: len(node.request("GET", "/v1/locks/a")[2]["waiters"]) == 2, "both readers wait")
        suspend(node, "pulse")
        assert node.request("POST", f"/v1/locks/a/release?token={token}")[0] == 200
        outlive_a_lease(node)
        assert node.request("GET", "/v1/locks/a")[2]["waiters"]
        until(lambda: sleeps(node), "the node is idle")
        suspend(node, "")
        assert [read_answer(reader.connection)[0] for reader in (first, second)] == [201, 201]


def test_a_watch_does_not_run_a_suspended_read(node: Node) -> None:
    revision = node.request("PUT", "/v1/kv/a")[2]["revision"]
    with node.client() as poll:
        poll.send("GET", f"/v1/kv/a?since={revision}&wait=50s")
        outlive_a_lease(node)
        suspend(node, "kv.get")
        node.request("PUT", "/v1/kv/a", "changed")
        assert is_suspended(read_answer(poll.connection))
    for query, status in [("prefix=/kv/&initial=true", 503), ("path=/kv/a&initial=true", 503), ("prefix=/kv/", 200),
                          ("prefix=/locks/&initial=true", 200)]:
        with Stream(node.port, f"/v1/watch?{query}", "ndjson") as stream:
            assert stream.head()[0] == status, query
