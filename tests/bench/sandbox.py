"""Measures a sandbox's reset and advance, compared with starting a node. Usage: sandbox.py COORDD"""

import os
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.node import Node  # noqa: E402
from tests.support.sandbox import Sandbox  # noqa: E402

ROUNDS = 11


def report(title, work, prepare=lambda: None):
    times = []
    for _ in range(ROUNDS):
        prepare()
        began = time.monotonic()
        work()
        times.append((time.monotonic() - began) * 1000)
    print(f"{title}: median {statistics.median(times):.1f} ms, longest {max(times):.1f} ms")


def main():
    os.environ["TEST_COORDD"] = sys.argv[1]
    with tempfile.TemporaryDirectory() as directory, Sandbox(Path(directory)) as box:
        def restart():
            with Node(tempfile.mkdtemp(dir=directory)) as node:
                node.request("PUT", "/v1/kv/a", "1")

        def schedule():
            box.control("reset")
            box.ok("PUT", "/v1/schedules/often", {"every": "1m", "queue": "jobs", "overlap": "allow"})

        report("Start and stop a node", restart)
        report("Reset with 100 tasks", lambda: box.control("reset"),
               lambda: box.ok("POST", "/v1/queues/jobs/tasks", [{"payload": 1}] * 100))
        report("Advance by a day without events", lambda: box.control("advance?by=1d"))
        report("Advance by a day with 1,440 runs of a schedule", lambda: box.control("advance?by=1d"), schedule)


if __name__ == "__main__":
    main()
