"""The Lease service treats a lease that has left the leader's memory like any other."""

from tests.support.node import until

WEEK = 7 * 24 * 3600


def leases_in_memory(node):
    return next(each["used"] for each in node.request("GET", "/v1/capacity")[2]["resources"] if each["name"] == "leases")


def crowd(node):
    """Creates more leases than thresholds.resident_leases. They stay in memory, because their TTL is short."""
    for first in range(0, 11_000, 1000):
        puts = [{"op": "kv.put", "key": f"k{i}", "value": "x", "ttl": "60s"} for i in range(first, first + 1000)]
        assert node.request("POST", "/v1/txn", {"then": puts})[0] == 200
    until(lambda: leases_in_memory(node) >= 11_000, "the leases are counted")


def test_a_dormant_lease_can_be_read_listed_used_renewed_and_revoked(own_node):
    node = own_node()
    crowd(node)
    with node.grpc() as client:
        resident = leases_in_memory(node)
        leases = [client.call("LeaseGrant", TTL=WEEK, ID=chosen).ID for chosen in (0, 7, -5)]
        until(lambda: client.call("LeaseTimeToLive", ID=-5).TTL < WEEK - 1, "the leases have aged", pause_s=0.1)
        until(lambda: leases_in_memory(node) <= resident, "the leases are dormant", pause_s=0.05)
        assert set(leases) <= {each.ID for each in client.call("LeaseLeases").leases}
        assert client.error("LeaseGrant", TTL=WEEK, ID=7).args[0] == "FAILED_PRECONDITION"
        read, renewed, revoked = leases
        client.put(b"/read", lease=read)
        found = client.call("LeaseTimeToLive", ID=read, keys=True)
        assert (found.grantedTTL, found.keys) == (WEEK, [b"/read"]) and found.TTL > WEEK - 60
        with client.stream("LeaseKeepAlive", {"ID": renewed}) as renewals:
            assert renewals.receive().TTL >= WEEK - 1
        client.put(b"/revoked", lease=revoked)
        client.call("LeaseRevoke", ID=revoked)
        assert not client.get(b"/revoked") and client.call("LeaseTimeToLive", ID=revoked).TTL == -1
