"""The wait for a former holder never gets shorter through a change of leader or a restart."""

import time

import pytest

from tests.cluster.conftest import acquire
from tests.support.cluster import Cluster

TTL_S = 8


@pytest.mark.parametrize("named_lease", [False, True], ids=["the lease ends", "the lease lives on"])
def test_the_wait_survives_a_new_leader_and_a_restart(cluster: Cluster, named_lease: bool) -> None:
    leader, (successor, _) = cluster.wait_leader(), cluster.followers()
    options, sent = {"ttl": f"{TTL_S}s"}, time.monotonic()
    if named_lease:
        options = {"lease": cluster[leader].request("POST", f"/v1/leases?ttl={TTL_S}s")[2]["lease"]}
    assert acquire(cluster, leader, "a", **options)[0] == 201
    cluster[leader].request("POST", "/v1/locks/a/break")
    cluster.make_leader(successor)
    cluster.kill9(*cluster.nodes)
    cluster.launch(*cluster.nodes)
    cluster.wait_ready()
    assert acquire(cluster, leader, "a", wait="50s")[0] == 201
    assert time.monotonic() - sent > TTL_S * 0.99
