"""at_time and since_time in the API and on the command line. tests/script/kv/kv_at_time.script has the exact boundaries."""

import json
import time
from datetime import datetime

from tests.support.client import ended
from tests.support.cluster import Cluster
from tests.support.node import Node


def now_ms():
    return time.time_ns() // 1_000_000


def put(node, client, value):
    """Returns the time of the event. Once that time has been read, every later write has a later time."""
    revision = node.request("PUT", "/v1/kv/a", value)[2]["revision"]
    at = json.loads(ended(client("watch", "/kv/", "--since", revision - 1, "--events", 1, "--json"))[1])["time"]
    assert node.request("GET", f"/v1/kv/a?at_time={at}")[2] == value
    return at


def test_reads_polls_and_watches_start_at_a_time(node, client):
    assert node.request("PUT", "/v1/cluster/history?keep=1h")[0] == 200
    first, last = put(node, client, "one"), put(node, client, "three")
    unix_ms = round(datetime.fromisoformat(first).timestamp() * 1000)
    for option in ("--at", first), ("--at-time", first), ("--at", unix_ms):
        assert ended(client("get", "a", *option)) == (0, "one", "")
        assert json.loads(ended(client("list", "--json", *option))[1])["size"] == 3
        assert '{"key":"a","value":"one"}' in ended(client("export", "a", *option))[1]
    reads = [{"op": op, "key": "a", "at_time": first} for op in ("kv.get", "kv.range")]
    for writes in [], [{"op": "kv.put", "key": "b", "value": ""}]:
        got, ranged = node.request("POST", "/v1/txn", {"then": writes + reads})[2]["results"][-2:]
        assert got["result"]["value"] == ranged["result"]["keys"][0]["value"] == "one"
    for path in "/v1/kv/a?", "/v1/kv?prefix=a&":
        assert node.request("GET", f"{path}since_time={first}&wait=1m")[0] == 200
        assert node.request("GET", f"{path}since_time={last}&wait=1ms")[0] == 304
    assert '"value":"one"' in ended(client("watch", "/kv/", "--since-time", "2001-01-01T00:00:00Z", "--events", 1))[1]
    with node.client() as resumed:
        resumed.send("GET", f"/v1/watch?since_time={last}", headers={"Last-Event-ID": "1", "Accept": "application/x-ndjson"})
        assert json.loads(resumed.connection.getresponse().readline())["revision"] == 1

    watch = client("watch", "/kv/a", "--since-time", first, "--events", 2, "--json")
    assert json.loads(watch.stdout.readline())["data"]["value"] == "three"
    assert node.stop() == 0
    node.start().request("PUT", "/v1/kv/a", "four")
    assert json.loads(watch.stdout.readline())["data"]["value"] == "four", "it resumes at its revision"

    assert node.request("PUT", "/v1/cluster/history?keep=2h")[0] == 200
    events = node.request("GET", "/v1/events")[2]["events"]
    later = [json.loads(line) for line in ended(client("events", "--since-time", last, "--json"))[1].splitlines()]
    assert later and events[-1] not in later and all(event["time"] > last for event in later)
    assert node.request("GET", f"/v1/events?kind=backup&since_time={last}&wait=1ms")[0] == 304


def test_times_that_cannot_be_served(node, client):
    past, future = "2001-01-01T00:00:00Z", "2201-01-01T00:00:00Z"
    for path, code in [(f"kv/a?at_time={past}", "revision_gone"), (f"kv?at_time={future}", "revision_ahead"),
                       (f"watch?since_time={future}", "revision_ahead"), (f"kv/a?since_time={future}", "revision_ahead"),
                       (f"kv/a?at=1&at_time={past}", "senseless"), (f"events?since=1&since_time={past}", "senseless"),
                       (f"watch?since=1&since_time={past}", "bad_field"), (f"watch?since_time={past}&since=1", "bad_field"),
                       (f"watch?since_time={past}&initial=true", "bad_field"), ("kv/a?at_time=0", "bad_field"),
                       ("watch?since_time=2026-12-24T08:00:00", "bad_field"), ("watch?since_time=0", "bad_field")]:
        assert node.request("GET", f"/v1/{path}")[2]["code"] == code, path
    for at, cause in (past, "the history begins"), (future, "the cluster's time"), ("now", "must be a time"), ("", "--at"):
        code, out, error = ended(client("export", "a", "--at", at))
        assert code and not out and cause in error
    assert ended(client("watch", "--since", 1, "--since-time", past))[0] == 2


def test_the_oldest_time_of_a_trimmed_history_is_readable(node):
    assert node.request("PUT", "/v1/cluster/history?keep=0s")[0] == 200
    while not node.request("GET", "/v1/cluster/history")[2]["oldest_revision"]:
        assert node.request("PUT", "/v1/kv/a", b"x" * 1_500_000)[0] < 300
    for _ in range(3):
        node.request("PUT", "/v1/kv/a", b"x" * 1_500_000)
    assert node.request("PUT", "/v1/cluster/history?keep=1h")[0] == 200
    history = node.request("GET", "/v1/cluster/history")[2]
    oldest_ms = round(datetime.fromisoformat(history["oldest_time"]).timestamp() * 1000)
    assert node.request("GET", f"/v1/kv?keys_only=true&at_time={oldest_ms}")[2]["revision"] >= history["oldest_revision"]
    for path in "kv/a?at_time", "watch?since_time":
        assert node.request("GET", f"/v1/{path}={oldest_ms - 1}")[0] == 410


def test_the_permission_is_checked_before_the_time(tmp_path):
    (tmp_path / "admin").write_text(token := "0123456789abcdef" * 3)
    with Node(tmp_path, "--admin-token-file", "admin") as node:
        admin = {"Authorization": f"Bearer {token}"}
        assert node.request("PUT", "/v1/kv/a", "1", admin)[0] == 201
        assert node.request("GET", f"/v1/kv/a?at_time={now_ms() + 300}", headers=admin)[2] == "1"
        assert node.request("GET", "/v1/kv/a?at_time=2201-01-01T00:00:00Z")[0] == 401


def test_a_time_is_served_only_when_its_state_is_final(tmp_path):
    with Cluster(tmp_path) as cluster:
        leader, follower, other = cluster.roles()
        cluster[leader].request("PUT", "/v1/kv/a", "before")
        path = f"/v1/kv/a?at_time={now_ms() + 300}"
        assert cluster[follower].request("GET", path)[2] == "before"
        cluster[leader].request("PUT", "/v1/kv/a", "after")
        assert [cluster[name].request("GET", path)[2] for name in (leader, other, follower)] == ["before"] * 3
        cluster.kill9(leader, other)
        soon = now_ms() + 300
        assert cluster.ask(follower, "GET", f"/v1/watch?since_time={soon}", timeout_s=120)[0] == 503
        assert cluster[follower].request("GET", f"/v1/kv/a?at_time={soon}&consistency=stale")[2] == "after"


def test_a_list_reports_its_revision_after_skipping_empty_pages(node):
    revision = node.request("PUT", "/v1/kv/z", "old")[2]["revision"]
    with node.client() as writer:
        for batch in range(157):  # One page inspects 20,000 keys.
            puts = [{"op": "kv.put", "key": f"{batch}/{number}", "value": ""} for number in range(128)]
            assert writer.request("POST", "/v1/txn", {"then": puts})[0] == 200
    page = node.request("GET", f"/v1/kv?at={revision}")[2]
    assert (page["count"], page["revision"]) == (1, revision)
