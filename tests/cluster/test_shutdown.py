"""A node stops cleanly although it cannot finish its work."""

from tests.support.cluster import Cluster
from tests.support.node import read_answer


def test_a_long_election_timeout_does_not_outlast_the_time_for_stopping(tmp_path):
    """The leader can neither commit the write nor transfer its leadership."""
    with Cluster(tmp_path, 3, "--heartbeat-ms", "50", "--election-timeout-ms", "30000") as cluster:
        leader, *followers = cluster.roles()
        for name in followers:
            cluster.pause(name)
        with cluster[leader].client() as client:
            client.send("PUT", "/v1/kv/key", "x")
            assert read_answer(client.connection)[0] == 504
        assert cluster[leader].stop() == 0
        cluster.kill9(*followers)
