"""can-stop waits for the clients of a crowded cluster. tests/unit/node/test_settling.c checks for how long."""

import re
from pathlib import Path

from tests.support.cluster import STEADY, Cluster
from tests.support.crowd import crowded
from tests.support.node import TOP, until

WORDS = "still be reconnecting"


def test_a_restarted_leader_learns_of_the_moving_crowd(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, *STEADY) as cluster, crowded(cluster["n2"]):
        def refusal_after_restart() -> str:
            """The nodes may not have noticed the crowd yet, and on a slow machine the wait may already have ended."""
            cluster.stop("n3")
            cluster.restart("n3")
            cluster.make_leader("n3")
            verdict = cluster["n3"].request("GET", "/v1/cluster/can-stop?node=n1")[2]
            return verdict["reason"] if not verdict["can_stop"] and WORDS in verdict["reason"] else ""

        reason = until(refusal_after_restart, "the next node must wait")
        assert 0 < int(re.findall(r"retry in (\d+) s$", reason)[0]) <= 16
        assert WORDS in (TOP / "deploy/helm/coordd/scripts/check.sh").read_text()
