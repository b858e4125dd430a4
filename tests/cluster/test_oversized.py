"""An entry of level 5 whose changes do not fit into memory, which makes the release of that level abort at every start."""

import pytest

from tests.support.cluster import STEADY, Cluster, Member
from tests.support.node import until
from tests.support.releases import RELEASES, SHIPPED, SHIPPED_LEVEL, level, needs_released, run

TASKS, PAYLOAD = 150, "p" * 1_000_000


class Small(Cluster):
    class kind_of_member(Member):
        launcher = ("prlimit", f"--data={300 << 20}", "--core=0")


def lose_a_worker_with_large_tasks(node):
    def succeed(method, path, body=None):
        status, _, response = node.request(method, path, body)
        assert status < 300, response
        return response

    succeed("PUT", "/v1/queues/jobs?max_attempts=1&dead_letter=dead")
    for _ in range(TASKS):
        succeed("POST", "/v1/queues/jobs/tasks", {"payload": PAYLOAD})
    lease = succeed("POST", "/v1/leases?ttl=8s")["lease"]
    for _ in range(TASKS):  # Each claim renews the lease.
        succeed("POST", f"/v1/queues/jobs/claim?lease={lease}")


@needs_released
@pytest.mark.timing
def test_a_cluster_in_a_crash_loop_recovers_with_the_new_version(tmp_path):
    cluster = Small(tmp_path, 3, *STEADY)
    with run(RELEASES[4], cluster.__enter__):
        until(lambda: level(cluster, cluster.wait_leader()) == 5, "the level is 5")
        lose_a_worker_with_large_tasks(cluster[cluster.wait_leader()])
        until(lambda: len(cluster.running()) < 2, "the quorum has aborted")
        assert any("out of memory" in node.log_text() for node in cluster.nodes.values())
        for name in cluster.running():
            cluster[name].kill9()

        def has_recovered():
            for name in set(cluster.nodes) - set(cluster.running()):  # as systemd would
                run(SHIPPED, lambda name=name: cluster.launch(name))
            views = [cluster.ask(name, "GET", "/v1/queues/dead", timeout_s=1)[2] or {} for name in cluster.nodes]
            return all(view.get("ready") == TASKS for view in views)

        until(has_recovered, "every node has the dead-letter copies", pause_s=0.1)
        until(lambda: level(cluster, "n1") == SHIPPED_LEVEL, "the level has risen")
        for node in cluster.nodes.values():
            assert node.request("POST", "/v1/queues/dead/claim")[2]["tasks"][0]["payload"] == PAYLOAD
            assert not list(node.data.glob("oversized-*"))
        assert sum("applying a very large log entry" in node.log_text() for node in cluster.nodes.values()) >= 2
