"""Brings coordd into its steady state for compare.py, and measures a fixed arrival rate and the effect of the number of keys."""

import contextlib
import re
import statistics
import subprocess
import sys
import time

from tests.bench.compare import figures, servers
from tests.support.node import Client, until

COMMIT_S = 1.1  # A node commits its state store within this time.
RATE, PERCENTILES = 2000, ("p50", "p99", "p99.9")
KEY_COUNTS = (1000, 1_000_000)


def run(build, program, *arguments):
    command = [f"{build}/tests/bench/{program}", *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=900)
    if done.returncode:
        sys.exit(f"{' '.join(command)}: {done.stdout}{done.stderr}")
    return done.stdout


def latencies_ms(output):
    return {name: int(re.search(rf"{re.escape(name)} (\d+)", output)[1]) / 1000 for name in PERCENTILES}


def fill_history(server, load):
    """Repeats load(port) until the history has dropped everything that came before."""
    port = server.ports[server.leader()]
    servers.ask(port, "PUT", "/v1/cluster/history?keep=0s", None, 10)
    first, _ = (servers.ask(port, "PUT", "/v1/kv/marker", value, 10)["revision"] for value in "12")

    def dropped():
        load(port)
        with Client(port) as client:
            return client.request("GET", f"/v1/kv/marker?at={first}")[0] == 410
    until(dropped, "the history is full", 600)


def fill_with_writes(build, server, keys=0):
    fill_history(server, lambda port: run(build, "bench_load", port, "txns", 8, 1, "-", 100, keys))


def fill_with_tasks(build, server):
    fill_history(server, lambda port: run(build, "bench_queue", port, "coordd-next", 100, 8, 1))


def fixed_rate(build, server, protocol, seconds):
    time.sleep(COMMIT_S)
    return latencies_ms(run(build, "bench_load", server.ports[server.leader()], f"{protocol}:puts", f"64@{RATE}", seconds))


def compare_key_counts(build, rounds, seconds, directory):
    ports, found = {}, {}
    with contextlib.ExitStack() as stack:
        for count in KEY_COUNTS:
            (directory / str(count)).mkdir()
            server = stack.enter_context(contextlib.closing(servers.CoorddAlone(directory / str(count))))
            ports[count] = server.ports[server.leader()]
            run(build, "bench_load", ports[count], "fill", 8, 600, "-", 100, count)
            fill_with_writes(build, server, count)
        for title, workload, duration in (("Write", "puts", 2 * seconds), ("Read", "gets", seconds / 2)):
            for count in KEY_COUNTS * rounds:
                if workload == "puts":
                    time.sleep(COMMIT_S)
                output = run(build, "bench_load", ports[count], workload, 16, duration, "-", 100, count)
                rate = int(re.search(r": (\d+) ", output)[1])
                found.setdefault(f"{title}, {count:,} keys", []).append([rate, *latencies_ms(output).values()])
    rows = [[title, *(figures.number(statistics.median(column)) for column in zip(*runs))] for title, runs in found.items()]
    head = ["Workload", "Requests per second", *(f"{name} (ms)" for name in PERCENTILES)]
    text = f"{figures.where(figures.commit())}\n\n{figures.table(head, rows)}"
    figures.write("keys", text, figures.SCALING)
    print(text)
