"""The memory map of the state grows, and a map that cannot grow is treated like a full disk.

The shim replaces the initial 64 GiB with a few MiB, and can deny the address space for a larger map.
"""

import os
import re
import shutil
import subprocess

import pytest

from tests.cluster.conftest import hold
from tests.support.backups import back_up, put
from tests.support.cluster import STEADY, Cluster
from tests.support.node import binary, until
from tests.support.state_map import SHIM, VALUE, fill, small_map, small_map_program  # noqa: F401 (a fixture)

pytestmark = [pytest.mark.skipif(not SHIM or bool(os.environ.get("TEST_SANITIZE")), reason="the shim needs the plain build"),
              pytest.mark.usefixtures("small_map_program")]
MIB = 1 << 20


def metric(node, name):
    return int(re.search(rf"^coordd_{name} (\d+)$", node.request("GET", "/metrics")[2], re.M).group(1))


def test_the_map_grows_on_every_member_and_in_offline_commands(tmp_path):
    environment = small_map(tmp_path, 16)
    with Cluster(tmp_path, 3, *STEADY, environment=environment) as cluster:
        with cluster["n1"].client() as client:
            for number in range(80):
                put(client, f"k{number}", VALUE)
        for node in cluster.nodes.values():
            until(lambda node=node: metric(node, "state_map_bytes") >= 64 * MIB, "the map has grown", pause_s=0.02)
        back_up(cluster, "n2", tmp_path / "file")
        cluster.kill9("n1", "n2", "n3")
        shutil.rmtree(cluster["n2"].data)
        restore = [binary(), "restore", tmp_path / "file", "--data-dir", cluster["n2"].data]
        (tmp_path / "no address space").touch()
        failed = subprocess.run(restore, env=environment, capture_output=True, text=True, timeout=120, check=False)
        assert failed.returncode == 1 and "out of address space" in failed.stderr, failed.stderr
        (tmp_path / "no address space").unlink()
        for command in (restore, [binary(), "recover", "--data-dir", cluster["n1"].data]):
            subprocess.run(command, env=environment, capture_output=True, timeout=120, check=True)
        shutil.rmtree(cluster["n3"].data)
        cluster.launch("n1", "n3").wait_ready()
        assert "installed a snapshot" in cluster["n3"].log_text()
        assert cluster["n3"].request("GET", "/v1/kv/k79")[2] == VALUE.decode("utf-8", "replace")


@pytest.mark.expects("storage_full")
def test_a_map_that_cannot_grow_rejects_only_writes_that_need_space(tmp_path):
    (tmp_path / "no address space").touch()
    with Cluster(tmp_path, 1, environment=small_map(tmp_path, 24)) as cluster:
        node = cluster["n1"]
        token = hold(cluster, "n1", "job")
        assert fill(node, "k") > 40
        assert "the memory map of the state is full" in node.log_text()
        detail = node.request("PUT", "/v1/kv/more", VALUE)[2]["detail"]
        assert "memory map" in detail and "disk" not in detail
        assert metric(node, "storage_full") == 1 and metric(node, "state_map_bytes") == 24 * MIB
        assert node.request("GET", "/readyz")[0] == 200
        assert node.request("POST", f"/v1/locks/job/renew?token={token}")[0] == 200
        assert node.request("POST", f"/v1/locks/job/release?token={token}")[0] == 200
        assert node.request("DELETE", "/v1/kv/k0")[0] == 200
        (tmp_path / "no address space").unlink()
        until(lambda: metric(node, "storage_full") == 0, "the idle node grows its map", pause_s=0.02)
        put(node, "more", VALUE)


@pytest.mark.campaign
@pytest.mark.expects("storage_full")
def test_task_results_cannot_exhaust_a_full_map(tmp_path):
    """Completions are accepted in a full map, and the results of this backlog would not fit into the rest of it."""
    (tmp_path / "no address space").touch()
    with Cluster(tmp_path, 1, environment=small_map(tmp_path, 40)) as cluster, cluster["n1"].client() as client:
        assert client.request("POST", "/v1/queues/q/tasks", [{"payload": 1}] * 300)[0] < 300
        fill(cluster["n1"], "k")
        completed = 0
        while (claim := client.request("POST", "/v1/queues/q/claim"))[0] == 200:
            task = claim[2]["tasks"][0]
            completion = {"token": task["token"], "result": "r" * 60_000}
            assert client.request("POST", f"/v1/queues/q/tasks/{task['id']}/complete", completion)[0] == 200
            completed += 1
        assert claim[0] == 507 and completed > 10, claim
        assert client.request("POST", "/v1/queues/q/next")[0] == 507
        assert client.request("DELETE", "/v1/kv/k0")[0] == 200


@pytest.mark.campaign
@pytest.mark.expects("storage_full")
def test_writes_resume_after_deletes(tmp_path):
    """The map is larger here, because the history for watches keeps the newest 64 MiB of deleted values."""
    (tmp_path / "no address space").touch()
    with Cluster(tmp_path, 3, *STEADY, environment=small_map(tmp_path, 160)) as cluster:
        leader, follower, _ = cluster.roles()
        count = fill(cluster[follower], "k")
        with cluster[leader].client() as client:
            for number in range(count):
                assert client.request("DELETE", f"/v1/kv/k{number}")[0] == 200
        until(lambda: cluster[follower].request("PUT", "/v1/kv/more", VALUE)[0] == 201, "writes resume", pause_s=0.05)
        assert len(cluster.running()) == 3


@pytest.mark.campaign
@pytest.mark.expects("storage_full")
def test_a_redrive_cannot_exhaust_a_full_map(tmp_path):
    """The originals are purged, so the redrive writes each payload again. Two copies of them all would not fit."""
    (tmp_path / "no address space").touch()
    with Cluster(tmp_path, 1, environment=small_map(tmp_path, 40)) as cluster, cluster["n1"].client() as client:
        assert client.request("PUT", "/v1/queues/q?dead_letter=dead")[0] < 300
        for _ in range(60):
            status, _, created = client.request("POST", "/v1/queues/q/tasks", {"payload": "x" * len(VALUE)})
            assert status == 201, created
            task = created["id"]
            token = client.request("POST", "/v1/queues/q/claim")[2]["token"]
            assert client.request("POST", f"/v1/queues/q/tasks/{task}/fail?token={token}&permanent=true")[0] == 200
            assert client.request("POST", "/v1/queues/q/purge?state=dead")[2]["purged"] == 1
        fill(cluster["n1"], "k")
        for _ in range(60):
            assert client.request("POST", "/v1/queues/dead/redrive?limit=1")[2]["redriven"] == 1
        assert client.request("GET", "/v1/queues/q")[2]["ready"] == 60
