"""The history gives way before a disk is full."""

import random

from tests.cluster.test_full_disk import figure, one_node, pytestmark  # noqa: F401
from tests.support.node import until


def test_updates_of_three_times_the_disk_are_never_rejected(tmp_path):
    value = random.Random(1).randbytes(500_000)
    with one_node(tmp_path, "256m") as node, node.client() as client:
        for number in range(1500):
            assert client.request("PUT", "/v1/kv/k", value)[0] < 300, number
        until(lambda: figure(node, "history_short") == 1, "the metric shows it")
        assert "the disk is full" not in node.log_text()
