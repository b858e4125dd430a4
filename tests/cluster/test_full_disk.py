"""Deleting data frees a disk that the data has filled, whatever is deleted and however quickly."""

import base64
import contextlib
import random
import re
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.cluster import Cluster
from tests.support.full_disk import check_recovers, delete, delete_concurrently, figure, fill, fills_a_disk, one_node
from tests.support.mounts import fill as add_filler, founding, mounted
from tests.support.node import Node, until
from tests.support.releases import RELEASES, run

pytestmark = fills_a_disk

campaign = pytest.mark.campaign


def small_keys(scattered=True, lease_of=lambda number: None):
    """The prefixes k/0 to k/f each get a sixteenth of the keys. Random keys scatter their versions over all pages."""
    draw = random.Random(1)

    def request(client, number):
        names = [draw.getrandbits(160) if scattered else number * 128 + i for i in range(128)]
        lease = {"lease": lease} if (lease := lease_of(number)) else {}
        puts = [{"op": "kv.put", "key": f"k/{name:040x}", "value": "v" * 200} | lease for name in names]
        return client.request("POST", "/v1/txn", {"then": puts})

    return request


def large_values(client, number):
    return client.request("PUT", f"/v1/kv/k/{number:03}", random.randbytes(1_000_000))


@contextlib.contextmanager
def lock_is_kept(node):
    token = node.request("POST", "/v1/locks/kept/acquire?ttl=10s")[2]["token"]
    done, statuses = threading.Event(), set()

    def renew():
        while not done.wait(0.2):
            statuses.add(node.request("POST", f"/v1/locks/kept/renew?token={token}")[0])

    thread = threading.Thread(target=renew)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert statuses == {200}


def test_small_keys_that_are_all_deleted_concurrently(tmp_path):
    with one_node(tmp_path) as node, lock_is_kept(node):
        fill(node, small_keys())
        delete_concurrently([node])
        check_recovers(node)


def test_large_values_that_would_all_fit_into_the_history(tmp_path):
    with one_node(tmp_path) as node:
        fill(node, large_values)
        delete(node)
        check_recovers(node)


def test_a_range_that_takes_several_entries(tmp_path):
    with one_node(tmp_path) as node:
        fill(node, small_keys())
        assert node.request("DELETE", "/v1/kv?prefix=k/")[0] in (200, 504)
        until(lambda: not node.request("GET", "/v1/kv?prefix=k/&limit=1")[2]["keys"], "all keys are deleted")
        check_recovers(node)


def etcd_delete(node, count):
    port = int(re.search(r"etcd_listen=127.0.0.1:(\d+)", node.log_text())[1])
    keys = {"key": b"k/", "range_end": f"k/{count:040x}".encode()}
    with node.kind_of_client(port) as client:
        body = {name: base64.b64encode(key).decode() for name, key in keys.items()}
        assert client.request("POST", "/v3/kv/deleterange", body)[0] == 200


def test_the_largest_range_delete_of_the_etcd_api(tmp_path):
    with one_node(tmp_path, "80m", "--etcd-listen", "127.0.0.1:0") as node:
        fill(node, small_keys(scattered=False))
        etcd_delete(node, 64000)
        check_recovers(node)


@campaign
@pytest.mark.parametrize("end", ["revoked", "expired"])
def test_leases_with_many_keys(tmp_path, end):
    with one_node(tmp_path) as node:
        ttl = "1h" if end == "revoked" else "30s"
        leases = [node.request("POST", f"/v1/leases?ttl={ttl}")[2]["lease"] for _ in range(8)]
        fill(node, small_keys(lease_of=lambda number: leases[number % 8]))
        if end == "revoked":
            with ThreadPoolExecutor(8) as pool:
                assert set(pool.map(lambda lease: node.request("DELETE", f"/v1/leases/{lease}")[0], leases)) <= {204, 503, 504}
        check_recovers(node)


def test_tasks_that_are_purged_before_their_queue_is_deleted(tmp_path):
    def enqueue(client, _):
        return client.request("POST", "/v1/txn", {"then": [{"op": "queue.enqueue", "queue": "q", "payload": "p" * 1000}] * 128})

    with one_node(tmp_path) as node:
        fill(node, enqueue)
        until(lambda: node.request("POST", "/v1/queues/q/purge")[0] == 200 and
              node.request("DELETE", "/v1/queues/q?force=true")[0] < 300, "the queue is deleted")
        check_recovers(node)


def test_a_node_that_is_killed_again_and_again_while_it_recovers(tmp_path):
    """It is killed after a growing number of commits, which are mostly pieces of the staged deletes."""
    with one_node(tmp_path) as node:
        fill(node, small_keys())
        for digit in range(0, 16, 4):
            assert node.request("DELETE", f"/v1/kv?from=k/{digit:x}&to=k/{digit + 3:x}z&limit=10000")[0] == 200
            commits = figure(node, "state_commit_duration_seconds_count") + 2 + digit // 2
            until(lambda: figure(node, "state_commit_duration_seconds_count") >= commits or
                  figure(node, "state_rows_dirty") == 0, "it commits")
            left = node.request("GET", "/v1/kv?prefix=k/&count_only=true")[2]["count"]
            node.kill9()
            node.start()
            assert node.request("GET", "/v1/kv?prefix=k/&count_only=true")[2]["count"] == left
        delete(node)
        check_recovers(node)


def test_a_failed_commit_has_taken_the_space_of_the_next_log_segment(tmp_path):
    with one_node(tmp_path) as node:
        assert node.stop() == 0
        (node.data / "log/spare").unlink()
        (node.data / "ballast").unlink()
        with contextlib.suppress(OSError), open(node.data / "state-1/data.mdb", "ab", buffering=0) as state:
            while True:
                state.write(bytes(1 << 20))
        check_recovers(node.start())


@campaign
def test_deletes_finish_in_bounded_memory_if_another_file_has_taken_the_reserve(tmp_path):
    with mounted(tmp_path / "disk", "96m") as disk:
        node = Node(tmp_path, data=disk / "data")
        node.launcher = ["prlimit", f"--data={192 << 20}"]
        with node, lock_is_kept(node):
            fill(node, small_keys())
            (node.data / "ballast").unlink(missing_ok=True)
            add_filler(disk)
            delete(node)
            subprocess.run(["mount", "-o", "remount,size=400m", str(disk)], check=True)
            check_recovers(node)


@contextlib.contextmanager
def three_nodes(tmp_path, sizes):
    cluster = Cluster(tmp_path, 3)
    with contextlib.ExitStack() as disks:
        for name, size in zip(cluster.founders, sizes):
            cluster.make(name, *founding(cluster), data=disks.enter_context(mounted(tmp_path / f"disk-{name}", size)) / "data")
        with cluster:
            cluster.make_leader("n1")
            yield list(cluster.nodes.values())


@pytest.mark.parametrize("sizes", [["64m"] * 3, pytest.param(["400m", "64m", "64m"], marks=campaign)], ids=["all", "followers"])
@pytest.mark.expects("storage_full", "outcome_unknown")
def test_three_nodes_with_full_disks(tmp_path, sizes):
    with three_nodes(tmp_path, sizes) as nodes:
        fill(nodes[0], small_keys())
        delete_concurrently(nodes)
        check_recovers(*nodes)


@campaign
@pytest.mark.expects("storage_full", "outcome_unknown")
def test_one_full_follower(tmp_path):
    with three_nodes(tmp_path, ["400m", "400m", "64m"]) as nodes, nodes[0].client() as client:
        request, numbers = small_keys(), iter(range(10**6))
        oldest = nodes[0].request("GET", "/v1/cluster/history")[2]["oldest_revision"]
        until(lambda: request(client, next(numbers))[0] == 200 and "disk is full" in nodes[2].log_text(), "n3 is full")
        delete_concurrently(nodes[:2])
        assert nodes[0].request("GET", "/v1/cluster/history")[2]["oldest_revision"] == oldest
        subprocess.run(["mount", "-o", "remount,size=400m", tmp_path / "disk-n3"], check=True)
        check_recovers(*nodes)


def version_0_5_gets_stuck(node, data):
    """The result depends on when that version commits. An attempt without success leaves the disk empty."""
    run(RELEASES[4], node.start)
    fill(node, small_keys())
    delete(node)
    until(lambda: "stay in memory" in node.log_text() or figure(node, "state_rows_dirty") == 0, "the commit has ended")
    if "stay in memory" in node.log_text():
        return True
    node.kill9()
    shutil.rmtree(data)
    return False


@pytest.mark.skipif(len(RELEASES) < 5 or not Path(RELEASES[4]).is_file(), reason="version 0.5 could not be built")
def test_a_directory_in_which_version_0_5_is_stuck(tmp_path):
    with mounted(tmp_path / "disk", "64m") as disk:
        node = Node(tmp_path, data=disk / "data")
        try:
            until(lambda: version_0_5_gets_stuck(node, disk / "data"), "its commits fail")
            assert node.request("PUT", "/v1/kv/new", "x")[0] == 507
        finally:
            node.kill9()
        # That version can give the space of the log's second segment to the state file. Only more space helps then.
        needs_space = len(list((disk / "data/log").iterdir())) < 2
        with node.start():
            if needs_space:
                subprocess.run(["mount", "-o", "remount,size=80m", disk], check=True)
            check_recovers(node)
            assert node.request("GET", "/v1/kv?prefix=k/&count_only=true")[2]["count"] == 0
