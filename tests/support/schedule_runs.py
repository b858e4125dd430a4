"""Creates a schedule, and checks its runs."""

from datetime import datetime

from tests.support.node import until
from tests.support.stream import Stream


def look(cluster, node):
    status, _, view = cluster[node].request("GET", "/v1/schedules/s")
    assert status == 200, view
    return view


def seconds(text):
    return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def create_schedule(cluster):
    leader = cluster.wait_leader()
    query = "queue=q&every=1s&overlap=allow&misfire=all&misfire_max=1000&jitter=300ms"
    status, _, made = cluster[leader].request("PUT", f"/v1/schedules/s?{query}")
    assert status == 201
    return made


def check_runs(cluster, made):
    """Pauses the schedule. Each nominal time must have produced exactly one task."""
    node = cluster.wait_leader()
    until(lambda: cluster.ask(node, "POST", "/v1/schedules/s/pause", timeout_s=30)[0] == 200, "it is paused")
    view = look(cluster, node)
    counts = view["counts"]
    assert counts["fired"] >= 4
    assert (counts["skipped_misfire"], counts["skipped_overlap"], counts["refused"]) == (0, 0, 0)
    with Stream(cluster.ports[node], f"/v1/watch?prefix=/schedules/&since={made['revision']}") as stream:
        met = []
        while len(met) < counts["fired"]:
            event = stream.event()
            if event["type"] == "fired":
                met.append(event["data"])
    nominal = [round(seconds(run["nominal"]) - seconds(made["created"]), 3) for run in met]
    assert nominal == [float(number) for number in range(1, len(met) + 1)], nominal
    tasks = cluster[node].request("GET", "/v1/queues/q/tasks?limit=1000")[2]["tasks"]
    assert sorted(task["id"] for task in tasks) == sorted(run["task"] for run in met)
    views = [look(cluster, name) for name in cluster.nodes]
    assert views[0] == views[1] == views[2]
