"""Each program keeps working while coordd's leaders are killed, and then completes a failover of its own."""

from pathlib import Path

import pytest

from tests.support.cluster import STEADY
from tests.zookeeper.programs.scenario import Scenario, only_loopback
from tests.zookeeper.servers import ZooKeeperCluster


@pytest.mark.parametrize("name", ["Solr", "Kafka", "HBase", "Hdfs", "Flink", "Pulsar", "Helix", "Dubbo"])
def test_a_program_survives_failovers(name: str, tmp_path: Path) -> None:
    scenario = Scenario(name, tmp_path)
    with only_loopback(), ZooKeeperCluster(tmp_path, 3, *STEADY) as cluster:
        scenario.run("failover", cluster.hosts, actions={
            "kill each leader": cluster.kill_each_leader, "kill the first node as leader": lambda: cluster.kill_as_leader("n1")})
