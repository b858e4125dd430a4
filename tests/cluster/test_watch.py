"""Streams of events in a cluster: on any node, over failovers, restarts and snapshots, without a gap or a repetition."""

import threading

import pytest

from tests.cluster.conftest import PACE
from tests.support.node import until
from tests.support.watch_clients import Follower, Writer, first_index, judge


def test_every_node_tells_the_same(cluster):
    names = list(cluster.nodes)
    followers = [Follower(cluster, [name], "ndjson", 0) for name in names]
    for follower in followers:
        follower.__enter__()
    try:
        with Writer(cluster, names) as writer:
            writer.more(100)
        for follower in followers:
            follower.reaches(max(writer.done))
            judge(follower, writer)
    finally:
        for follower in followers:
            follower.__exit__()
    first = [e for e in followers[0].got if e[0] <= max(writer.done)]
    for follower in followers[1:]:
        assert [e for e in follower.got if e[0] <= max(writer.done)] == first


def test_over_a_snapshot(tmp_path):
    """A follower that was away so long that it gets a snapshot: its streams are of the new state, whole."""
    from tests.support.cluster import Cluster
    with Cluster(tmp_path, 3, *PACE, "--log-keep-mb", "0") as cluster:
        away = cluster.followers()[0]
        others = [name for name in cluster.nodes if name != away]
        with Writer(cluster, others, large=200_000) as writer:
            writer.more(10)
            stay = Follower(cluster, [away], "ndjson", 0)
            with stay:
                stay.reaches(min(writer.done))
                for more in (40, 80, 160, 320):  # until only a snapshot can help: sockets hold much for it
                    cluster.pause(away)
                    seen = max(writer.done)
                    while min(first_index(cluster, name) for name in others) <= seen:
                        writer.more(more)
                    cluster.resume(away)
                    stay.reaches(max(writer.done))
                    if "installed a snapshot" in cluster[away].log_text():
                        break
                else:
                    pytest.skip("the sockets held all that it needed")
                writer.more(5)
                stay.reaches(max(writer.done))
        judge(stay, Done(writer, stay.last))


class Done:
    def __init__(self, writer, last):
        self.done = {r: p for r, p in writer.done.items() if r <= last}
        self.open = writer.open | set(writer.done.values())


def test_a_long_poll_outlives_the_leader(cluster):
    follower = cluster.followers()[0]
    _, headers, _ = cluster[follower].request("PUT", "/v1/kv/p", body="1")
    leader = cluster.wait_leader()
    answer = {}

    def poll():
        answer["value"] = cluster.ask(follower, "GET", f"/v1/kv/p?since={headers['Coord-Revision']}&wait=120s", timeout_s=130)

    thread = threading.Thread(target=poll)
    thread.start()

    def waits():
        text = cluster[follower].request("GET", "/metrics")[2]
        return "coordd_http_requests_waiting 1" in text

    until(waits, "it waits")
    cluster.kill9(leader)
    cluster.wait_leader(but=leader)
    until(lambda: cluster.ask(follower, "PUT", "/v1/kv/p", body="2")[0] == 200, "a write", pause_s=0.05)
    thread.join()
    status, _, value = answer["value"]
    assert (status, value) == (200, "2")
