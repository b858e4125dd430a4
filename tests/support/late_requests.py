"""Holds back membership requests, and changes the cluster before they arrive."""

from contextlib import contextmanager

from tests.support.cluster import free_ports
from tests.support.node import until

TOKEN = "an-admin-token-0123456789abcdef"
ADMIN = {"Authorization": "Bearer " + TOKEN}
OBSERVER = "/v1/cluster/members/o1"
PATIENT = "--heartbeat-ms", "1000", "--election-timeout-ms", "10000"  # A connection whose frames are held stays open.


def succeed(node, method, path, body=None):
    status, _, result = node.request(method, path, body, ADMIN)
    assert status < 300, result
    return result


def observer(node_id):
    return {"name": "o1", "id": node_id, "peer": f"127.0.0.1:{free_ports(1)[0]}", "observer": True}


def flush(node):
    """These writes follow whatever the node has kept to the leader, and into the log."""
    for _ in range(2):
        succeed(node, "PUT", "/v1/kv/after", "x")


@contextmanager
def patient_cluster(kind, directory, *flags):
    """Yields a cluster with the observer o1, its leader and a follower."""
    with kind(directory, 3, *PATIENT, *flags, proxied=True) as cluster:
        leader, follower, _ = cluster.roles()
        succeed(cluster[leader], "POST", "/v1/cluster/members", observer("aaaa"))
        flush(cluster[follower])
        yield cluster, leader, follower


def replace_observer(node):
    succeed(node, "DELETE", OBSERVER)
    succeed(node, "POST", "/v1/cluster/members", observer("bbbb"))


def observer_ids(node):
    return [int(member["id"], 16) for member in succeed(node, "GET", "/v1/cluster")["members"] if member["name"] == "o1"]


def read_stale(node):
    return succeed(node, "GET", "/v1/kv/after?consistency=stale")


def allow_round_trip(cluster, leader, follower):
    """Delivers the follower's held frames and the leader's replies. Both directions are held before and afterwards."""
    cluster.proxy.set(follower, leader, hold=False)
    for _ in range(3):
        read_stale(cluster[follower])
        cluster.proxy.stats()
    cluster.proxy.set(follower, leader, hold=True)
    cluster.proxy.set(leader, follower, hold=False)
    for value in "12":
        succeed(cluster[leader], "PUT", "/v1/kv/after", "round " + value)
        until(lambda value=value: read_stale(cluster[follower]) == "round " + value, "the follower is current")
    cluster.proxy.set(leader, follower, hold=True)


def replace_observer_before_delivery(cluster, leader, follower):
    """The leader gets the follower's held frames after the replacement, and before the follower learns of it."""
    replace_observer(cluster[leader])
    cluster.proxy.set(follower, leader, hold=False)
    succeed(cluster[leader], "PUT", "/v1/kv/after", "x")
    cluster.proxy.heal()
