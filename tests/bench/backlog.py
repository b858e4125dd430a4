"""Measures the CPU time and the written bytes of a task in random task groups, at several sizes of the backlog.

    /usr/bin/python3 tests/bench/backlog.py build/coordd
"""

import argparse
import os
import random
import sys
import tempfile
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.node import Client, Node, until  # noqa: E402

BATCH = 250


def post(client: Client, path: str, body: object) -> Any:
    def attempt() -> Any:
        status, _, response = client.request("POST", f"/v1/queues/q/{path}", body)
        assert status < 300 or status == 503, response
        return status < 300 and response

    return until(attempt, "the node accepts the request")


def used(pid: int) -> tuple[float, int]:
    """Returns the CPU time of a process in microseconds, and the bytes that it has written."""
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    written = Path(f"/proc/{pid}/io").read_text().split("wchar:")[1].split()[0]
    return sum(map(int, ticks)) * 1e6 / os.sysconf("SC_CLK_TCK"), int(written)


def measure(node: Node, backlog: int, groups: int, tasks: int) -> tuple[float, float]:
    """Returns what enqueueing, claiming and completing one task use while the backlog stays the same."""
    draw = random.Random(1)
    with node.client() as client:
        def enqueue() -> None:
            post(client, "tasks", [{"payload": "x" * 100, "group": f"g{draw.randrange(groups)}"} for _ in range(BATCH)])

        def cycle(count: int) -> None:
            for _ in range(count // BATCH):
                enqueue()
                claimed = post(client, "claim", {"max": BATCH, "ttl": "10m"})["tasks"]
                assert len(claimed) == BATCH, "too few groups have tasks"
                post(client, "next", {"done": [{"id": task["id"], "token": task["token"]} for task in claimed]})

        for _ in range(backlog // BATCH):
            enqueue()
        cycle(tasks // 2)
        before = used(node.pid)
        cycle(tasks)
        after = used(node.pid)
    return (after[0] - before[0]) / tasks, (after[1] - before[1]) / tasks


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("coordd", type=os.path.abspath)
    parser.add_argument("--backlogs", type=int, nargs="+", default=[10_000, 100_000, 1_000_000])
    parser.add_argument("--groups", type=int, default=100_000, help="the number of task groups (default: 100000)")
    parser.add_argument("--tasks", type=int, default=50_000, help="the tasks of one measurement (default: 50000)")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = options.coordd
    first_us = 0.0
    for backlog in options.backlogs:
        with tempfile.TemporaryDirectory() as directory, Node(directory) as node:
            cpu_us, written = measure(node, backlog, options.groups, options.tasks)
        first_us = first_us or cpu_us
        print(f"backlog {backlog}: {cpu_us:.0f} µs per task ({cpu_us / first_us:.1f}x), {written:.0f} bytes written", flush=True)


if __name__ == "__main__":
    main()
