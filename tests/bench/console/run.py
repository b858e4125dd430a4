"""Measures how fast the console's pages show with a lot of data, and what an open page costs the node. See README.md."""

import argparse
import datetime
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.bench.compare.servers import cpu_s  # noqa: E402
from tests.support.node import Node, binary, until  # noqa: E402
from tests.support.npm import npm_install  # noqa: E402

LOCKS, KEYS, TASKS, WAITERS = 10_000, 100_000, 1_000_000, 50
WINDOW_S = 4  # An open page refreshes twice in this time.
PAGES = {
    "Overview": "",
    "Locks, with the wait-for graph": "locks",
    "One lock": "locks/lock-00000",
    "Leases": "leases",
    "Queues": "queues",
    "The largest queue": "queues/queue-0",
    "Keys, top level": "keys",
    "Keys, a folder with half of all keys": "keys?prefix=flat%2F",
    "Events": "events",
}


def send(node, path, body):
    status, _, response = node.request("POST", f"/v1/{path}", body)
    assert status < 300, response


def batches(items, size):
    return [items[start:start + size] for start in range(0, len(items), size)]


def load(node, locks, keys, tasks):
    """Gives each lock its own lease, puts half of the keys into one folder, and 90 % of the tasks into one queue."""
    operations = [{"op": "lock.acquire", "name": f"lock-{n:05}", "owner": f"host-{n % 500}", "ttl": "1h"} for n in range(locks)]
    operations += [{"op": "kv.put", "key": f"flat/{n:06}" if n % 2 else f"tenant-{n % 1000:03}/{n:06}", "value": "x" * 100}
                   for n in range(keys)]
    requests = [("txn", {"then": batch}) for batch in batches(operations, 128)]
    enqueue = json.dumps([{"payload": {"order": n, "template": "receipt"}} for n in range(1000)])
    requests += [(f"queues/queue-{n // 10 % 10 + 1 if n % 10 == 9 else 0}/tasks", enqueue) for n in range(tasks // 1000)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda request: send(node, *request), requests))
    counts = node.request("GET", "/v1/summary")[2]
    assert (counts["counts"]["keys"], counts["tasks"]["ready"]) == (keys, tasks // 1000 * 1000), counts


def cpu_percent(node, seconds):
    """Returns the CPU time of all the node's threads during the next seconds, in percent of one core."""
    before, start = cpu_s([node.pid]), time.monotonic()
    time.sleep(seconds)
    return 100 * (cpu_s([node.pid]) - before) / (time.monotonic() - start)


def measure(node, browser):
    until(lambda: cpu_percent(node, WINDOW_S) < 2, "the node has finished its background work on the loaded data")
    yield f"| No page is open | | {cpu_percent(node, WINDOW_S):.2f} % |"
    for title, route in PAGES.items():
        print(f"http://127.0.0.1:{node.port}/ui/#/{route}", file=browser.stdin, flush=True)
        shown_ms = float(browser.stdout.readline() or sys.exit(f"the page {title!r} did not show"))
        time.sleep(0.2)
        yield f"| {title} | {shown_ms:,.0f} ms | {cpu_percent(node, WINDOW_S):.2f} % |"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scale", type=float, default=1, help="share of the full size; only the full size updates README.md")
    scale = parser.parse_args().scale
    if scale < 0.01:
        parser.error("--scale must be at least 0.01")
    locks, keys, tasks = (round(count * scale) for count in (LOCKS, KEYS, TASKS))
    chromium = shutil.which("chromium") or sys.exit("Chromium is not installed")
    command = ["node", HERE / "browser.mjs", npm_install("playwright-core@1.66.1", "axe-core@4.14.1"), chromium]
    version = subprocess.check_output([binary(), "version"], text=True).splitlines()[0]
    lines = [f"{datetime.date.today()}, {version}, {os.cpu_count()} cores; {locks:,} locks, {keys:,} keys and {tasks:,} tasks.",
             "", "| Page | Time to show | CPU of the node |", "|---|---|---|"]
    print(*lines, sep="\n", flush=True)
    with ExitStack() as stack:
        node = stack.enter_context(Node(Path(stack.enter_context(tempfile.TemporaryDirectory()))))
        browser = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        load(node, locks, keys, tasks)
        for n in range(WAITERS):
            stack.enter_context(node.client()).send("POST", f"/v1/locks/lock-{n // 2:05}/acquire?wait=10m&owner=host-{n + 1}")
        until(lambda: node.request("GET", "/v1/summary")[2]["counts"]["contended_locks"] == WAITERS // 2, "the clients wait")
        for line in measure(node, browser):
            print(line, flush=True)
            lines.append(line)
    if scale == 1:
        readme = HERE / "README.md"
        readme.write_text(re.sub(r"(?s)(?<=<!-- results -->\n).*(?=<!-- end -->)", "\n".join(lines) + "\n", readme.read_text()))


if __name__ == "__main__":
    main()
