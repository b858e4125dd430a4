"""The history gives way to writes, backups and snapshots."""

import random

from tests.cluster.test_disk_clock import founding, mounted
from tests.cluster.test_full_disk import figure, one_node, pytestmark  # noqa: F401
from tests.support.cluster import Cluster
from tests.support.node import until

VALUE = random.Random(1).randbytes(500_000)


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


def test_a_member_with_a_small_disk_returns_after_the_history_has_grown(tmp_path):
    with mounted(tmp_path / "disk", "200m") as disk:
        cluster = Cluster(tmp_path, 3, "--log-keep-mb", "16")
        small = cluster.make("n3", *founding(cluster), data=disk / "data")
        with cluster:
            cluster.make_leader("n1")
            cluster.kill9("n3")
            for _ in range(440):
                until(lambda: cluster["n1"].request("PUT", "/v1/kv/k", VALUE)[0] < 300, "the write succeeds")
            cluster.restart("n3", ready=False)
            cluster.wait_ready("n3", limit_s=60)
            assert "the snapshot cannot be received" in small.log_text()
