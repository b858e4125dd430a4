"""--max-level keeps an upgrade reversible until the operator lifts it."""

import subprocess

from tests.cluster.conftest import Load, hold, holds
from tests.support.cluster import STEADY, Cluster
from tests.support.cluster_state import has_all, write_much, write_past_a_digest
from tests.support.history_keys import KeyLoad
from tests.support.history_queues import QueueLoad
from tests.support.node import Node, until
from tests.support.releases import NEXT, NEXT_LEVEL, RELEASES, SHIPPED, SHIPPED_LEVEL, launch, level, needs_released, restart, run

OLD_LEVEL = SHIPPED_LEVEL - 1
LIMITED = {"COORDD_MAX_LEVEL": str(OLD_LEVEL)}


def voters(cluster):
    return {member["name"] for member in cluster.wait_view()["members"] if member["role"] in ("leader", "follower")}


@needs_released
def test_all_nodes_roll_back_after_a_full_upgrade(tmp_path):
    released = RELEASES[OLD_LEVEL - 1]
    with run(released, lambda: Cluster(tmp_path, 3, *STEADY, "--log-keep-mb", "0").start()) as cluster:
        until(lambda: level(cluster, "n1") == OLD_LEVEL, "the released cluster has its level")
        token = hold(cluster, "n1", "kept")
        with Load(cluster, count=2, think_s=0.1) as locks, KeyLoad(cluster, count=1, think_s=0.1) as keys, \
                QueueLoad(cluster, makers=1, workers=1, maker_pause_s=0.2) as tasks:
            def work_continues():
                for load in (locks, keys, tasks):
                    load.goes_on(3)

            for name in cluster.founders:
                restart(cluster, name, SHIPPED, LIMITED)
            work_continues()

            # The new version writes a backup, trims its log, changes the members, sends a snapshot and recovers from a crash.
            tokens = write_much(cluster, ["n1"], 2, "much")
            cluster.make("n4", "--join", cluster.address("n1"))
            launch(cluster, "n4", SHIPPED, LIMITED)
            until(lambda: "n4" in voters(cluster), "n4 votes", pause_s=0.02)
            assert "installed a snapshot" in cluster["n4"].log_text()
            subprocess.run([SHIPPED, "backup", tmp_path / "backup", "--endpoints", f"http://127.0.0.1:{cluster.ports['n1']}"],
                           check=True, capture_output=True)
            crashed = cluster.followers()[0]
            cluster.kill9(crashed)
            launch(cluster, crashed, released, {})
            for name in cluster.nodes:
                if name != crashed:
                    assert level(cluster, name) == OLD_LEVEL
                    restart(cluster, name, released, {})
            work_continues()
            assert SHIPPED_LEVEL not in {member["level"] for member in cluster.wait_view()["members"]}

        write_past_a_digest(cluster, "n1")  # A node whose state differs would now exit.
        has_all(cluster, "n4", tokens)
        subprocess.run([released, "restore", tmp_path / "backup", "--data-dir", tmp_path / "restored"],
                       check=True, capture_output=True)

        # One node with the limit holds the whole cluster back, until it is lifted there too.
        for name in cluster.nodes:
            restart(cluster, name, SHIPPED, LIMITED if name == "n1" else {})
        expected = [OLD_LEVEL] + [SHIPPED_LEVEL] * 3
        until(lambda: [member["level"] for member in cluster.wait_view()["members"]] == expected, "all report", pause_s=0.02)
        assert level(cluster, "n1") == OLD_LEVEL
        restart(cluster, "n1", SHIPPED, {})
        until(lambda: all(level(cluster, name) == SHIPPED_LEVEL for name in cluster.nodes), "the level has risen", pause_s=0.02)
        assert holds(cluster, "n4", "kept", token)


def test_a_new_cluster_rises_to_the_limit_and_never_goes_back(tmp_path):
    with run(NEXT, Node(tmp_path, "--max-level", str(SHIPPED_LEVEL)).start) as node:
        status, _, problem = until(lambda: (response := node.request("POST", "/v1/next/a"))[0] != 503 and response, "it serves")
        assert (status, problem["code"]) == (409, "cluster_level") and "--max-level" in problem["detail"]
        assert f"\ncoordd_cluster_level {SHIPPED_LEVEL}\n" in node.request("GET", "/metrics")[2]
    with run(NEXT, Node(tmp_path, "--max-level", "99").start) as node:
        until(lambda: node.request("GET", "/v1/cluster")[2]["level"] == NEXT_LEVEL, "the level has risen")
    node = run(NEXT, Node(tmp_path, "--max-level", str(SHIPPED_LEVEL)).launch)
    assert node.wait_exit() == 2 and f"already at level {NEXT_LEVEL}" in node.log_text()


def test_a_limit_that_is_left_from_an_earlier_upgrade_is_explained(tmp_path):
    (tmp_path / "settings").write_text(f"max-level = {OLD_LEVEL - 1}\n")
    node = Node(tmp_path, "--config", "settings").launch()
    assert node.wait_exit() == 2 and "removing the setting raises the level permanently" in node.log_text()
    assert not node.data.exists()
