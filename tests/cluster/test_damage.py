"""Damaged files on one node: the faults of damage.py, and the scrub."""

import concurrent.futures
import contextlib
import os
import re
import shutil
import time

import pytest

from tests.cluster import damage
from tests.support.cluster import STEADY, Cluster
from tests.support.node import Node, until


def apply_faults(directories, first, count, clusters):
    parts = [range(first + i, first + count, clusters) for i in range(clusters)]
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(clusters) as threads:
        running = [stack.enter_context(damage.new_cluster(directories.mktemp("damage"), i).launch()) for i in range(clusters)]
        outcomes = list(threads.map(damage.campaign, running, parts))
    assert any("repaired" in result for part in outcomes for _, _, result in part)
    for cluster in running:  # Otherwise the campaign's cases would leave 11 GB, usually in memory.
        shutil.rmtree(cluster.directory)


def test_a_sample_of_faults(tmp_path_factory):
    apply_faults(tmp_path_factory, 0, 21, 3)


@pytest.mark.campaign
@pytest.mark.parametrize("first", range(0, 2000, 200))
def test_2000_faults(tmp_path_factory, first):
    apply_faults(tmp_path_factory, first, 200, 11)


def metric(node, name):
    return float(re.search(rf"^coordd_{name} (\S+)", node.request("GET", "/metrics")[2], re.M)[1])


def flip(path):
    """Damages every copy of a key's name."""
    places = [match.start() for match in re.finditer(b"unread-key", path.read_bytes())]
    assert places
    with open(path, "r+b") as file:
        for place in places:
            file.seek(place)
            file.write(b"t")


def test_a_scrub_finds_what_no_request_reads_and_reports_when_it_finished(tmp_path):
    """All nodes wait for their first scrub at the same time."""
    faults = [(name, fault) for name in ("state-1/data.mdb", "log/0000000001.log") for fault in (flip, os.unlink)]
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Node(tmp_path / str(i))) for i in range(len(faults))]
        for node, (name, fault) in zip(nodes, faults):
            assert node.request("PUT", "/v1/kv/unread-key", "x")[0] == 201
            until(lambda: b"unread-key" in (node.data / name).read_bytes(), "the key is in the file", pause_s=0.05)
            fault(node.data / name)
        cluster = stack.enter_context(Cluster(tmp_path, 3, *STEADY))
        first, began = metric(cluster["n1"], "last_scrub_timestamp_seconds"), time.monotonic()
        assert 0 < first <= time.time() + 1

        def all_have_scrubbed():
            passed_ms = (time.monotonic() - began - 2) * 1000  # A member's report can be a second old.
            return all(0 < (member["scrub_age_ms"] or 0) < passed_ms for member in cluster.wait_view()["members"])

        until(all_have_scrubbed, "the status shows a new scrub of each member", pause_s=0.2)
        until(lambda: metric(cluster["n1"], "last_scrub_timestamp_seconds") > first, "the metric shows it", pause_s=0.2)
        for node, (name, _) in zip(nodes, faults):
            if name.startswith("log"):
                until(lambda: "repaired" in str(node.request("GET", "/v1/events?kind=disk")[2]), "the event", pause_s=0.1)
                assert f"{name} is damaged" in node.log_text()
                node.kill9()
                assert node.start().request("GET", "/v1/kv/unread-key")[0] == 200 and "damaged" not in node.log_text()
            else:
                assert node.wait_exit() == 1 and f"{name} is damaged" in node.log_text()
