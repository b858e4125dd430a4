"""Measures how long an unrelated timer and an unrelated lock wait while many tasks of one queue are due.

    /usr/bin/python3 tests/bench/due_tasks.py build/coordd
"""

import argparse
import json
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench.compare.servers import CoorddAlone, ask, cpu_s  # noqa: E402

BATCH = 1000
Sample = tuple[float, float]  # Elapsed time and the node's CPU time, in milliseconds.


class Probes:
    def __init__(self, port: int, pid: int) -> None:
        self.port, self.pid = port, pid

    def call(self, method: str, path: str, body: object = None) -> Any:
        response = ask(self.port, method, f"/v1/{path}", None if body is None else json.dumps(body), 120)
        if response is None:
            sys.exit(f"{method} {path} failed")
        return response

    def clocks(self) -> Sample:
        return time.monotonic() * 1000, cpu_s([self.pid]) * 1000

    def since(self, start: Sample) -> Sample:
        now = self.clocks()
        return now[0] - start[0], now[1] - start[1]

    def timer(self) -> Sample:
        """Waits for a task to expire. Unlike a claim, a read does not run the timer itself."""
        task = self.call("POST", "queues/other/tasks?ttl=1ms", {})["id"]
        start = self.clocks()
        while self.call("GET", "queues/other")["ready"]:
            self.call("GET", f"queues/other/tasks/{task}?wait=100s")
        return self.since(start)

    def lock(self) -> Sample:
        """Releases a lock to two readers. The second grant is deferred work."""
        path = f"locks/l{time.monotonic_ns()}"
        token = self.call("POST", f"{path}/acquire")["token"]
        with ThreadPoolExecutor() as pool:
            readers = [pool.submit(self.call, "POST", f"{path}/acquire?mode=shared&wait=100s") for _ in range(2)]
            while self.call("GET", path)["waiter_count"] < 2:
                pass
            start = self.clocks()
            self.call("POST", f"{path}/release?token={token}")
            for reader in readers:
                reader.result()
            return self.since(start)

    def report(self, title: str, continues: Callable[[int], bool]) -> None:
        rounds = [(self.timer(), self.lock())]
        while continues(len(rounds)):
            rounds.append((self.timer(), self.lock()))
        for name, samples in zip(("timer", "lock"), zip(*rounds, strict=True), strict=True):
            elapsed, cpu = (f"median {statistics.median(ms):.1f}, max {max(ms):.1f}" for ms in zip(*samples, strict=True))
            print(f"{title}, {name}, {len(samples)} samples: {elapsed} ms; CPU time {cpu} ms", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("coordd", type=os.path.abspath)
    parser.add_argument("--tasks", type=int, default=300_000, help="the size of the backlog (default: 300000)")
    parser.add_argument("--lead", type=int, default=15, help="seconds until the tasks are due (default: 15)")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = options.coordd
    with tempfile.TemporaryDirectory() as directory, closing(CoorddAlone(Path(directory))) as node:
        probes = Probes(node.ports[node.leader()], node.pids[0])
        probes.report("idle", lambda rounds: rounds < 20)
        due = time.time() + options.lead
        for _ in range(options.tasks // BATCH):
            probes.call("POST", "queues/large/tasks", [{"not_before": int(due * 1000)}] * BATCH)
        if time.time() >= due:
            sys.exit("the tasks were due before all were enqueued; raise --lead")
        time.sleep(due - time.time())
        start = probes.clocks()
        probes.report("backlog", lambda _: probes.call("GET", "queues/large")["scheduled"] > 0)
        elapsed, cpu = probes.since(start)
        print(f"the whole backlog took {elapsed:.0f} ms; CPU time {cpu:.0f} ms")


if __name__ == "__main__":
    main()
