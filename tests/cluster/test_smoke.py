"""A quick failover of three real nodes, for the default test command. It needs only the coordd binary."""

from tests.cluster.conftest import Load, hold, holds


def test_the_cluster_survives_the_death_of_its_leader(cluster):
    token = hold(cluster, "n1", "kept")
    assert cluster["n2"].request("PUT", "/v1/kv/greeting", "hello")[0] == 201
    status, _, task = cluster["n3"].request("POST", "/v1/queues/jobs/tasks", {"payload": "work"})
    assert status == 201, task

    def check_state(node):
        assert holds(cluster, node, "kept", token), f"{node} lost the lock"
        status, _, answer = cluster[node].request("POST", "/v1/locks/kept/acquire?owner=rival")
        assert status == 423 and (answer["token"], answer["holder"]["token"]) == (None, token), (node, answer)
        assert cluster[node].request("GET", "/v1/kv/greeting")[::2] == (200, "hello"), node
        assert cluster[node].request("GET", f"/v1/queues/jobs/tasks/{task['id']}")[2]["state"] == "ready", node

    # At the end of this block, the checker verifies that the history of all clients is linearizable.
    with Load(cluster, seed=1) as load:
        load.goes_on(10)
        leader = cluster.wait_leader()
        tokens = [token, hold(cluster, leader, "before")]
        cluster.kill9(leader)
        cluster.wait_leader(but=leader)
        for survivor in cluster.running():
            check_state(survivor)
            tokens.append(hold(cluster, survivor, f"after-{survivor}"))
        load.goes_on(10)

        cluster.restart(leader)
        check_state(leader)
        assert cluster[leader].request("POST", f"/v1/locks/kept/release?token={token}")[0] == 200
        tokens.append(hold(cluster, leader, "kept"))
        assert tokens == sorted(set(tokens)), "fencing tokens must increase across the failover"
        load.goes_on(10)
