"""A change of the cluster that reaches a follower while no leader responds."""

from tests.cluster.test_late_requests import ADMIN, TOKEN, flush, observer, observer_ids
from tests.support.admin import admin_token_flags
from tests.support.cluster import STEADY, Cluster
from tests.support.node import until


def test_a_change_does_not_begin_after_its_client_has_given_up(tmp_path):
    """The admin token needs no read round, and with this election timeout the node waits longer than the request."""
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
