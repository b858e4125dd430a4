"""A change of the cluster that reaches a follower while no leader responds, or while the leader has no quorum."""

import pytest

from tests.support.admin import admin_token_flags
from tests.support.cluster import STEADY, Cluster
from tests.support.late_requests import ADMIN, PATIENT, TOKEN, flush, observer, observer_ids, succeed
from tests.support.node import until


def test_a_change_does_not_begin_after_its_client_has_given_up(tmp_path):
    """With this election timeout, the node waits longer than the request."""
    with Cluster(tmp_path, 3, *STEADY, *admin_token_flags(tmp_path, TOKEN), proxied=True) as cluster:
        leader, isolated, other = cluster.roles()
        cluster.proxy.split([leader, other], [isolated])
        until(lambda: cluster.standing(isolated)[0] is None, "the isolated node has no leader")
        assert cluster.ask(isolated, "POST", "/v1/cluster/members", 60, body=observer("aaaa"), headers=ADMIN)[0] in (503, 504)
        cluster.proxy.heal()
        flush(cluster[isolated])
        assert not observer_ids(cluster[leader])


def test_the_error_of_an_unconfirmed_change_does_not_mention_a_lease(tmp_path):
    with Cluster(tmp_path, 3) as cluster:
        leader, paused, follower = cluster.roles()
        cluster.pause(leader)
        cluster.pause(paused)
        status, _, problem = cluster.ask(follower, "DELETE", "/v1/cluster/members/nobody", 60)
        assert status in (503, 504) and "lease" not in problem["detail"], problem


@pytest.mark.parametrize("voters, kind", [(4, "open"), (2, "secured")])
def test_any_node_takes_the_removal_that_restores_the_quorum(tmp_path, voters, kind):
    flags = admin_token_flags(tmp_path, TOKEN) if kind == "secured" else ()
    headers = ADMIN if kind == "secured" else None
    with Cluster(tmp_path, voters, *PATIENT, *flags) as cluster:
        leader, *others = cluster.roles()
        if voters == 2:
            cluster.join("o1", leader, "--observer")
            cluster.wait_ready("o1")
            others.insert(0, "o1")
        survivor, *dead = others
        succeed(cluster[survivor], "POST", "/v1/leases", {"ttl": "1m"})
        cluster.kill9(*dead)
        status, _, result = cluster.ask(survivor, "DELETE", f"/v1/cluster/members/{dead[0]}", 60, headers=headers)
        assert status == 200, result
        succeed(cluster[survivor], "POST", "/v1/leases", {"ttl": "1m"})
