"""The diagnosis warns before the failure of one node leaves clients without room."""

from contextlib import ExitStack
from pathlib import Path

from tests.support.cluster import Cluster
from tests.support.node import until
from tests.support.stream import Stream


def test_it_warns_while_two_nodes_could_not_take_all_streams(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, "--streams-max", "2") as cluster, ExitStack() as stack:
        def warnings() -> list[str]:
            problems = cluster["n1"].request("GET", "/v1/cluster")[2]["problems"]
            return [each["detail"] for each in problems if each["code"] == "capacity_low"]

        for name in ("n1", "n1", "n2", "n2"):
            stack.enter_context(Stream(cluster[name].port, "/v1/watch")).any()
        with Stream(cluster["n3"].port, "/v1/watch"):
            detail, = until(warnings, "the diagnosis warns", pause_s=0.1)
            assert "5 streams" in detail and "only 4" in detail
        until(lambda: not warnings(), "four streams fit", pause_s=0.1)
