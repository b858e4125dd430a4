"""A queue whose worker is too slow for its backlog, so that most tasks reach their deadline together."""

import itertools
import time
from datetime import datetime

QUEUE = "queues/backlog"
TASKS, BATCH = 100_000, 1000
DEADLINE_S = 120
CLOCK_SLACK_S = 1  # The time of log entries can differ this much from the wall clock.


def fill(cluster):
    due = time.monotonic() + DEADLINE_S
    for _ in range(TASKS // BATCH):
        remaining_s = max(due - time.monotonic(), 1)
        cluster.call("POST", f"{QUEUE}/tasks", [{"deadline": f"{remaining_s * 1000:.0f}ms"}] * BATCH)


def work(cluster):
    """Claims a few tasks, and returns how many of them it has completed."""
    sent = time.time()
    # If the deadline passes between two attempts of the request, the claim has already ended.
    tasks = cluster.call("POST", f"{QUEUE}/claim?max=50&ttl=5m", allowed="lease_over").get("tasks", [])
    late = [task for task in tasks if datetime.fromisoformat(task["deadline"]).timestamp() < sent - CLOCK_SLACK_S]
    assert not late, f"a claim at {sent} received a task after its deadline: {late[0]}"
    if not tasks:
        return 0
    response = cluster.call("POST", f"{QUEUE}/next", {"done": [{"id": task["id"], "token": task["token"]} for task in tasks]})
    return sum(task["code"] == "done" for task in response["finished"])


def rounds(cluster):
    """The first round only fills the queue. It is filled again whenever all tasks are accounted for."""
    cluster.call("PUT", f"{QUEUE}?retain_max=100&retain_dead=10s")
    done = 0
    for enqueued in itertools.count(TASKS, TASKS):
        fill(cluster)
        limit = time.monotonic() + 3 * DEADLINE_S
        yield "filled"
        while (queue := cluster.call("GET", QUEUE))["ready"] + queue["scheduled"] + queue["claimed"]:
            assert time.monotonic() < limit, f"tasks have outlived their deadline: {queue}"
            done += work(cluster)
            yield "ok"
        assert [queue["totals"][name] for name in ("enqueued", "done", "dead")] == [enqueued, done, enqueued - done], queue
