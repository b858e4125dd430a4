"""GET /v1/discover at nodes that are not the leader."""

from contextlib import closing
from pathlib import Path
from typing import Any

from tests.support.cluster import STEADY, Cluster
from tests.support.discovery import Copy
from tests.support.stream import Stream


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


def next_loads(stream: Stream) -> tuple[bool, dict[str, float]]:
    events: list[Any] = []
    while (event := stream.any())["type"] != "bookmark" or not events:
        events += [event["data"]] if event["type"] == "load" else []
    return events[0]["reset"], {each["id"]: each["load"] for data in events for each in data["members"]}


def test_a_follower_streams_only_the_loads_that_change(tmp_path: Path) -> None:
    def report(id: str, load: float) -> None:
        token = leader.request("GET", f"/v1/groups/web/members/{id}")[2]["token"]
        body = {"token": token, "load": load} | ({"metrics": "x" * 1000} if load else {})
        assert leader.request("POST", f"/v1/groups/web/members/{id}/heartbeat", body)[0] == 200

    with Cluster(tmp_path, 3, *STEADY) as cluster:
        leader, ids = cluster[cluster.wait_leader()], [f"m{each:03}" for each in range(400)]
        for start in range(0, len(ids), 50):
            joins = [{"op": "group.join", "group": "web", "id": id, "ttl": "1h"} for id in ids[start:start + 50]]
            assert leader.request("POST", "/v1/txn", {"then": joins})[0] == 200
        for id in ids[-70:]:  # These follow a whole query of silent members, and exceed one response.
            report(id, 0.5)
        with closing(Stream(cluster[cluster.followers()[0]].port, "/v1/discover?groups=web%3Bload", form="ndjson")) as stream:
            assert next_loads(stream) == (True, dict.fromkeys(ids[-70:], 0.5))
            for id, load in (ids[0], 2), (ids[-1], 0):
                report(ids[1], 0)
                report(id, load)
                join(leader, "new")
                assert next_loads(stream) == (False, {id: load})
