"""Clusters whose nodes have different wall clocks."""

import os
import time
from datetime import datetime

import pytest

from tests.support.cluster import Cluster
from tests.support.node import until

SHIM = os.environ.get("TEST_SHIM")
DAY = 86400


def lead(cluster, name):
    def leads():
        leader = cluster.leader()
        if leader and leader != name:
            cluster.ask(leader, "POST", f"/v1/cluster/transfer?to={name}")
        return leader == name

    until(leads, f"{name} leads", pause_s=0.05)


needs_clock_shim = pytest.mark.skipif(not SHIM or bool(os.environ.get("TEST_SANITIZE")),
                                      reason="the shim goes with the plain build")


def with_clocks(directory, names, seconds):
    """Three nodes, not started; the file says how far the clocks of the named ones are ahead."""
    cluster, ahead = Cluster(directory, 3), directory / "ahead"
    ahead.write_text(str(seconds))
    founders = ",".join(f"{name}={cluster.address(name)}" for name in cluster.founders)
    for name in names:
        cluster.make(name, "--initial-cluster", founders, environment={"SHIM_AHEAD": str(ahead)}, preload=SHIM)
    return cluster, ahead


def with_one_ahead(directory, seconds):
    return with_clocks(directory, ["n3"], seconds)


def off_s(node):
    """How far a time in an answer, of now, is from this machine's clock."""
    lease = node.request("POST", "/v1/leases?ttl=1m")[2]["lease"]
    made = datetime.fromisoformat(node.request("GET", f"/v1/leases/{lease}")[2]["created"].replace("Z", "+00:00"))
    return made.timestamp() - time.time()


def state(node, task):
    return node.request("GET", f"/v1/queues/q/tasks/{task}")[2]["state"]
