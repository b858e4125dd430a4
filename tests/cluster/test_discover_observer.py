"""GET /v1/discover at nodes that are not the leader."""

from pathlib import Path
from typing import Any

from tests.support.cluster import STEADY, Cluster
from tests.support.discovery import Copy


def join(node: Any, id: str) -> None:
    assert node.request("PUT", f"/v1/groups/web/members/{id}?ttl=1h")[0] < 300


def test_a_copy_resumes_at_an_observer(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, *STEADY) as cluster, Copy(("web", "", "")) as copy:
        leader = cluster[cluster.wait_leader()]
        cluster.join("n4", None, "--observer")
        cluster.wait_ready("n4")
        join(leader, "a")
        copy.connect(cluster[cluster.followers()[0]]).catch_up(leader)
        join(leader, "b")
        assert copy.connect(cluster["n4"]).catch_up(leader) == [("serving", "b")]
