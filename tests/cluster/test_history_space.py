"""The history gives way to writes, backups and snapshots."""

import subprocess

import pytest

from tests.support.full_disk import figure, fills_a_disk, one_node
from tests.support.node import until
from tests.support.small_member import VALUE, without_small_member, write

pytestmark = fills_a_disk


def put(node, keys):
    with node.client() as client:
        for key in keys:
            assert client.request("PUT", f"/v1/kv/{key}", VALUE)[0] < 300


def test_updates_of_three_times_the_disk_are_never_rejected(tmp_path):
    with one_node(tmp_path, "256m") as node:
        put(node, "k" * 1500)
        until(lambda: figure(node, "history_short") == 1, "the metric shows it")
        assert "the disk is full" not in node.log_text()


def test_a_backup_still_fits(tmp_path):
    with one_node(tmp_path, "900m", "--log-keep-mb", "16") as node:
        put(node, [*range(500), *"k" * 500])

        def backup_begins():
            with node.client() as client:
                client.send("GET", "/v1/snapshot")
                return client.connection.getresponse().status == 200

        until(backup_begins, "a backup fits", 30, 0.5)


def history_mb(node):
    return node.request("GET", "/v1/cluster/history")[2]["bytes"] >> 20


def test_a_slow_download_does_not_enlarge_the_history(tmp_path):
    with one_node(tmp_path, "900m", "--log-keep-mb", "16") as node, node.client() as client:
        put(node, range(100))
        client.send("GET", "/v1/snapshot")
        download = client.connection.getresponse()
        for _ in range(10):
            put(node, "k" * 100)
            download.read(len(VALUE))
        assert history_mb(node) < 350


def restart_the_others(cluster):
    for name in ("n1", "n2"):
        cluster.kill9(name)
        cluster.restart(name)
    cluster.make_leader("n1")


@pytest.mark.parametrize("restarted", [False, True])
def test_a_member_with_a_small_disk_returns_when_the_quorum_needs_it(tmp_path, restarted):
    with without_small_member(tmp_path) as cluster:
        if restarted:
            restart_the_others(cluster)
        write(cluster, "k" * 440)
        assert any('limits the history" member=n3' in cluster[name].log_text() for name in ("n1", "n2"))
        cluster.kill9("n2")
        cluster.restart("n3", ready=False)
        cluster.wait_ready("n3", limit_s=30)
        write(cluster, "k")


def test_a_member_with_a_small_disk_returns_with_less_free_space(tmp_path):
    with without_small_member(tmp_path, "900m") as cluster:
        subprocess.run(["mount", "-o", "remount,size=200m", tmp_path / "disk"], check=True)
        write(cluster, "k" * 440)
        cluster.restart("n3", ready=False)
        cluster.wait_ready("n3", limit_s=60)
        assert "the snapshot cannot be received" in cluster["n3"].log_text()


def test_the_history_stays_if_the_other_data_does_not_fit_either(tmp_path):
    with without_small_member(tmp_path) as cluster:
        write(cluster, [*range(440), *"k" * 300])
        before = history_mb(cluster["n1"])
        cluster.restart("n3", ready=False)
        until(lambda: cluster["n3"].log_text().count("the snapshot cannot be received") >= 3, "three transfers fail", 90)
        assert history_mb(cluster["n1"]) >= before > 128
