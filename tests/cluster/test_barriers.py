"""A barrier breaks when a party dies, but not when the node at which a party waits shuts down. No barrier stops a node."""

import signal

from tests.support.cluster import Cluster
from tests.support.node import read_answer, until
from tests.support.releases import RELEASES, level, needs_released, run


def enter(node, party, parties=3, headers=None):
    client = node.client(timeout_s=120)
    client.send("POST", f"/v1/barriers/step/enter?id={party}&parties={parties}&wait=10m", headers=headers)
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


def enter_behind_a_fenced_party(node):
    """Returns the clients of three parties. The wait of the last one ends in the entry that begins it."""
    def waiting(party, headers=None):
        client = enter(node, party, 2, headers)
        until(lambda: any(each["id"] == party and not each["inside"]
                          for each in node.request("GET", "/v1/barriers/step")[2].get("people", [])), f"{party} waits")
        return client

    token = node.request("POST", "/v1/locks/shard/acquire?ttl=1h")[2]["token"]
    assert [read_status(client) for client in (waiting("a"), enter(node, "b", 2))] == [201, 201]
    clients = [waiting("a", {"Coord-Fence": f"shard:{token}"}), waiting("c")]
    assert node.request("POST", f"/v1/locks/shard/release?token={token}")[0] == 200
    return [*clients, enter(node, "b", 2)]


def test_a_party_that_has_lost_its_fence_breaks_the_round(tmp_path):
    with Cluster(tmp_path, 3) as cluster:
        clients = enter_behind_a_fenced_party(cluster[cluster.followers()[0]])
        assert [read_answer(client.connection)[2].get("code") for client in clients] == ["fenced", None, "barrier_broken"]
        assert all(node.request("PUT", f"/v1/kv/{name}", "1")[0] == 201 for name, node in cluster.nodes.items())


@needs_released
def test_a_cluster_of_0_8_that_a_barrier_has_stopped_starts_with_all_its_writes(tmp_path):
    released, values = RELEASES[7], {f"/v1/kv/{number}": f"value {number}" for number in range(200)}
    with run(released, lambda: Cluster(tmp_path, 3).start()) as cluster:
        until(lambda: level(cluster, "n1") == 8, "the cluster has the level of its release")
        leader = cluster[cluster.wait_leader()]
        token = leader.request("POST", "/v1/locks/kept/acquire?ttl=1h")[2]["token"]
        assert all(leader.request("PUT", path, value)[0] == 201 for path, value in values.items())
        clients = enter_behind_a_fenced_party(leader)
        until(lambda: len(cluster.running()) < 2, "the cluster has lost its quorum")
        for client in clients:
            client.close()
        cluster.kill9(*cluster.running())  # The last node may not have learned that the entry is committed.
        run(released, cluster.launch)
        until(lambda: sum(node.process.poll() == -signal.SIGABRT for node in cluster.nodes.values()) >= 2, "they abort again")
        cluster.kill9(*cluster.running())

        cluster.start()
        for name, node in cluster.nodes.items():
            assert {path: node.request("GET", path)[2] for path in values} == values
            assert node.request("POST", f"/v1/locks/kept/renew?token={token}")[0] == 200
            assert node.request("GET", "/v1/barriers/step")[2]["broken_by"] == "a"
            assert node.request("POST", f"/v1/locks/{name}/acquire")[2]["token"] > token
