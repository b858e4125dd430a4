"""Fills a node's disk with keys, and checks that deletes make it writable again."""

import contextlib
import random
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.cluster.conftest import SLOW
from tests.support.mounts import mounted
from tests.support.node import Node, until

fills_a_disk = pytest.mark.skipif(SLOW, reason="much to write")


@contextlib.contextmanager
def one_node(tmp_path, size="64m", *flags):
    with mounted(tmp_path / "disk", size) as disk, Node(tmp_path, *flags, data=disk / "data") as node:
        yield node


def fill(node, request):
    """Repeats request(client, number) until the disk has been full three times in a row."""
    with node.client() as client:
        number = refusals = 0
        while refusals < 3:
            status, _, answer = request(client, number)
            assert status < 300 or status == 507, answer
            number += status < 300
            refusals = refusals + 1 if status == 507 else 0
            if refusals:
                until(lambda: "coordd_state_rows_dirty 0\n" in client.request("GET", "/metrics")[2] or
                      "stay in memory" in node.log_text(), "the commit has ended")


def delete(node, prefix="k/"):
    with node.client() as client:
        while True:
            status, _, answer = client.request("DELETE", f"/v1/kv?prefix={prefix}&limit=10000")
            assert status in (200, 503, 504), answer
            if status == 200 and not answer["more"]:
                return


def delete_concurrently(nodes):
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda digit: delete(nodes[digit % len(nodes)], f"k/{digit:x}"), range(16)))


def figure(node, name):
    return float(re.search(rf"^coordd_{name} (\S+)", node.request("GET", "/metrics")[2], re.M)[1])


def check_recovers(*nodes):
    """One write could succeed by chance. These need 10 MB, and every node must commit them."""
    with nodes[0].client() as client:
        for number in range(100):
            until(lambda: client.request("PUT", f"/v1/kv/new/{number}", random.randbytes(100_000))[0] < 300,
                  "writes resume", 60, 0.02)
    for node in nodes:
        assert node.request("GET", "/v1/kv?prefix=new/&count_only=true")[2]["count"] == 100
        until(lambda: figure(node, "state_rows_dirty") == figure(node, "storage_full") == 0, "the state is committed", 60, 0.02)
