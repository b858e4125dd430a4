"""--observer joins a node that never votes, and the metrics count the voters."""

import re

from tests.cluster.conftest import hold, holds
from tests.support.node import until

NO_EFFECT = "--observer has no effect"


def voter_metrics(cluster, name):
    text = cluster[name].request("GET", "/metrics")[2]
    return [int(re.search(rf"^coordd_cluster_{metric} (\d+)$", text, re.M)[1]) for metric in ("voters_connected", "voters")]


def test_an_observer_serves_and_is_not_promoted(cluster):
    leader, follower, _ = cluster.roles()
    cluster.join("o1", follower, "--observer")
    cluster.wait_ready("o1")
    assert holds(cluster, "o1", "a", hold(cluster, "o1", "a"))

    # A learner that joins later is promoted, so the leader has had its chance to promote the observer.
    cluster.join("n4", leader)
    until(lambda: (cluster.member("n4") or {}).get("role") == "follower", "n4 votes", pause_s=0.02)
    assert cluster.member("o1")["role"] == "observer"
    assert 'coordd_role{role="observer"} 1' in cluster["o1"].request("GET", "/metrics")[2]
    for name in (leader, "o1"):
        until(lambda: voter_metrics(cluster, name) == [4, 4], f"{name} is connected to all voters", pause_s=0.02)
    cluster.kill9("n4")
    until(lambda: voter_metrics(cluster, leader) == [3, 4], "a voter is missing", pause_s=0.02)
    assert NO_EFFECT not in cluster["o1"].log_text()

    cluster.make("n4", "--join", cluster.address(leader), "--observer")
    cluster.restart("n4")
    until(lambda: NO_EFFECT in cluster["n4"].log_text(), "the voter warns about the flag")
    assert cluster.member("n4")["role"] in ("follower", "leader")
