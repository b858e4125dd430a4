"""A lease keeps its remaining time when the leader changes, even if it was renewed recently."""

import time

import pytest

from tests.support.cluster import Cluster
from tests.support.node import until

TTL_MS = 600_000
SILENCE_MS = 3000


def remaining_ms(node, lease):
    def read():
        status, _, body = node.request("GET", f"/v1/leases/{lease}")
        return status == 200 and body["expires_in_ms"]

    return until(read, "the lease can be read", pause_s=0.02)


@pytest.mark.timing
def test_a_failover_neither_restarts_nor_shortens_a_lease(tmp_path):
    with Cluster(tmp_path, 3) as cluster:
        leader, follower, _ = cluster.roles()
        node = cluster[follower]
        dead, alive = (node.request("POST", f"/v1/leases?ttl={TTL_MS}ms")[2]["lease"] for _ in range(2))
        until(lambda: remaining_ms(node, dead) < TTL_MS - SILENCE_MS, "the leases have aged", pause_s=0.1)
        renewed = time.monotonic()
        assert node.request("POST", f"/v1/leases/{alive}/renew")[0] == 200
        before_ms = remaining_ms(node, dead)

        cluster.kill9(leader)
        cluster.wait_leader(but=leader)

        assert remaining_ms(node, dead) < before_ms + SILENCE_MS / 2
        sent = time.monotonic()
        alive_ms = remaining_ms(node, alive)
        # The follower subtracts the duration of the request from what the leader reports.
        assert alive_ms > TTL_MS - 1000 * (2 * time.monotonic() - sent - renewed) - 10


@pytest.mark.timing
def test_a_silent_member_becomes_suspect_before_its_lease_ends_despite_a_failover(tmp_path):
    """The mass-failure guard counts suspects, so a member must not fail without having been one."""
    with Cluster(tmp_path, 3) as cluster:
        leader, follower, _ = cluster.roles()
        node = cluster[follower]
        lease = node.request("PUT", "/v1/groups/g/members/m?ttl=9s")[2]["lease"]
        until(lambda: remaining_ms(node, lease) < 5500, "the member has been silent for a while", pause_s=0.1)

        cluster.kill9(leader)

        def changed_state():
            status, _, body = node.request("GET", "/v1/groups/g/members/m")
            return status == 200 and body["state"] != "alive" and body["state"]

        assert until(changed_state, "the member's silence is noticed", pause_s=0.05) == "suspect"
