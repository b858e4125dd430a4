"""A change of the cluster that reaches a follower while no leader responds."""

from tests.support.admin import admin_token_flags
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.node import until

TOKEN = "an-admin-token-0123456789abcdef"
ADMIN = {"Authorization": "Bearer " + TOKEN}


def test_a_removal_does_not_begin_after_its_client_has_given_up(tmp_path):
    """The admin token needs no read round, and with this election timeout the node waits longer than the request."""
    with Cluster(tmp_path, 3, *STEADY, *admin_token_flags(tmp_path, TOKEN), proxied=True) as cluster:
        leader, isolated, other = cluster.roles()
        peer = f"127.0.0.1:{free_ports(1)[0]}"

        def as_admin(name, method, path, body=None):
            status, _, result = cluster[name].request(method, path, body, ADMIN)
            assert status < 300, result
            return result

        as_admin(leader, "POST", "/v1/cluster/members", {"name": "o1", "id": "aaaa", "peer": peer, "observer": True})
        cluster.proxy.split([leader, other], [isolated])
        until(lambda: cluster.standing(isolated)[0] is None, "the isolated node has no leader")
        assert cluster.ask(isolated, "DELETE", "/v1/cluster/members/o1", 60, headers=ADMIN)[0] in (503, 504)

        as_admin(leader, "DELETE", "/v1/cluster/members/o1")
        as_admin(leader, "POST", "/v1/cluster/members", {"name": "o1", "id": "bbbb", "peer": peer, "observer": True})
        cluster.proxy.heal()
        for _ in range(2):  # These follow a forwarded removal to the leader, and into the log.
            as_admin(isolated, "PUT", "/v1/kv/after", "x")
        members = as_admin(leader, "GET", "/v1/cluster")["members"]
        assert [int(member["id"], 16) for member in members if member["name"] == "o1"] == [0xBBBB]


def test_the_error_of_an_unconfirmed_change_does_not_mention_a_lease(tmp_path):
    with Cluster(tmp_path, 3) as cluster:
        leader, paused, follower = cluster.roles()
        cluster.pause(leader)
        cluster.pause(paused)
        status, _, problem = cluster.ask(follower, "DELETE", "/v1/cluster/members/nobody", 60)
        assert status in (503, 504) and "lease" not in problem["detail"], problem
