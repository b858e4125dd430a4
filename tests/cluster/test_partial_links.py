"""A cluster keeps working while its leader reaches a quorum, even if the members of that quorum cannot reach each other."""

from tests.cluster.conftest import PACE
from tests.support.cluster import Cluster
from tests.support.node import until


def test_a_voter_that_reaches_only_the_leader_counts_after_a_restart(tmp_path):
    with Cluster(tmp_path, 5, *PACE, proxied=True) as cluster:
        middle, left, right, *down = cluster.roles()
        cluster.kill9(*down)
        cluster.proxy.both(left, right, hold=True)
        cluster.kill9(left)
        cluster.restart(left, ready=False)
        until(lambda: cluster.ask(middle, "PUT", "/v1/kv/k", body="1")[0] in (200, 201), "a write succeeds")
