"""A barrier breaks when a party dies, but not when the node at which a party waits shuts down."""

from tests.support.cluster import Cluster
from tests.support.node import read_answer, until


def enter(node, party):
    client = node.client(timeout_s=120)
    client.send("POST", f"/v1/barriers/step/enter?id={party}&parties=3&wait=10m")
    return client


def read_status(client):
    with client:
        return read_answer(client.connection)[0]


def test_a_planned_stop_of_a_node_does_not_break_a_barrier(tmp_path):
    with Cluster(tmp_path, 3) as cluster:
        name, follower, _ = cluster.roles()
        leader = cluster[name]

        def parties():
            return sorted(party["id"] for party in leader.request("GET", "/v1/barriers/step")[2].get("people", []))

        first, second = enter(leader, "a"), enter(cluster[follower], "b")
        until(lambda: parties() == ["a", "b"], "two parties wait")
        cluster.stop(follower)
        assert read_status(second) in (503, 504)
        until(lambda: "b" not in parties(), "the wait at the stopped node has ended")
        assert parties() == ["a"]
        assert [read_status(client) for client in [first, enter(leader, "b"), enter(leader, "c")]] == [201] * 3
