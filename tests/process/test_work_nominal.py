"""`coordd work` passes a task's scheduled time to its command."""

import json
from subprocess import PIPE
from typing import Any

from tests.support.client import ended
from tests.support.node import until


def test_a_command_receives_the_scheduled_time(node: Any, client: Any, tmp_path: Any) -> None:
    node.request("PUT", "/v1/schedules/s?queue=jobs&every=1s&overlap=allow")
    until(lambda: node.request("GET", "/v1/queues/jobs")[2].get("ready", 0) >= 2, "the schedule has fired twice")
    node.request("DELETE", "/v1/schedules/s")

    def nominal_of(id: str) -> str:
        return str(node.request("GET", f"/v1/queues/jobs/tasks/{id}")[2]["nominal"])

    worker = client("work", "jobs", "--tasks", 1, "--pipe", stdin=PIPE)
    task = json.loads(worker.stdout.readline())
    worker.stdin.write("done\n")
    worker.stdin.flush()
    assert worker.wait() == 0 and task["nominal"] == nominal_of(task["id"])

    plain = node.request("POST", "/v1/queues/plain/tasks", {})[2]["id"]
    script = 'echo "$COORD_TASK=$COORD_NOMINAL" >>seen'
    count = node.request("GET", "/v1/queues/jobs")[2]["ready"] + 1
    assert ended(client("work", "jobs", "plain", "--order", "strict", "--tasks", count, "--", "sh", "-c", script))[0] == 0
    seen = dict(line.split("=") for line in (tmp_path / "seen").read_text().split())
    assert seen.pop(plain) == "" and seen == {id: nominal_of(id) for id in seen} and len(seen) == count - 1
