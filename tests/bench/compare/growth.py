"""Measures how coordd scales, and how heavy operations affect other clients.

    /usr/bin/python3 tests/bench/compare/growth.py [--build DIRECTORY] [--seconds S] [--parts PART,...]

The parts are clients, values, nodes, tasks, waiters and others. Each part starts its own nodes, removes their data, and
writes one table into ../scaling.md. The cases that compare.py measures are left out, so that each result appears only once.
"""

import argparse
import os
import re
import resource
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures, servers, steady  # noqa: E402
from tests.support.cluster import Cluster  # noqa: E402
from tests.support.node import until  # noqa: E402

MANY = 10_000


class Bench:
    """Runs nodes and programs of one build."""

    def __init__(self, build, seconds):
        self.build, self.seconds = build, seconds

    @contextmanager
    def nodes(self, count):
        with tempfile.TemporaryDirectory(dir=self.build) as directory:
            cluster = Cluster(directory, count, "--connections-max", str(MANY + 1000))
            try:
                yield cluster.start()
            finally:
                cluster.close()

    def run(self, program, *arguments):
        return steady.run(self.build, program, *arguments)

    def load(self, port, workload, clients, *more, seconds=None, requests=1):
        """Returns a table row: the rate, and the median, p99 and maximum latency in ms."""
        return row(self.run("bench_load", port, workload, clients, seconds or self.seconds, "-", *more), requests)


def row(text, requests=1):
    rate = float(re.search(r": (\d+) ", text)[1]) / requests
    p50, p99, longest = re.search(r"p50 (\d+) p95 \d+ p99 (\d+) max (\d+)", text).groups()
    return [rate, int(p50) / 1000, int(p99) / 1000, int(longest) / 1000]


def leader_port(cluster):
    return cluster.ports[cluster.wait_leader()]


# --- Scaling. Each part returns {row: results}.

def clients(bench):
    with bench.nodes(3) as cluster:
        port = leader_port(cluster)
        return {f"{count:,}": bench.load(port, "pairs", count, requests=2)
                for count in (4, 16, 256, 1024)}


def values(bench):
    with bench.nodes(3) as cluster:
        port = leader_port(cluster)
        return {f"{size:,}": bench.load(port, "puts", 16, size)
                for size in (100, 1000, 10_000, 100_000)}


def nodes(bench):
    found = {}
    for count in (5, 7):
        with bench.nodes(count) as cluster:
            found[f"{count}"] = bench.load(leader_port(cluster), "pairs", 64, requests=2)
    return found


def tasks(bench):
    """Measures claims with and without a backlog."""
    found = {}
    with bench.nodes(1) as cluster:
        port = leader_port(cluster)
        for count in (0, 1_000_000):
            if count:
                bench.run("bench_queue", port, "coordd", 1000, 4, 0, "bench", count)
            text = bench.run("bench_queue", port, "coordd", 1, 16, bench.seconds, "bench")
            rate, p50, p99 = re.search(r": (\d+) .*claim p50 (\d+) p99 (\d+)", text).groups()
            found[f"{count:,}"] = [float(rate), int(p50) / 1000, int(p99) / 1000, None]
    return found


def waiters(bench):
    found = {}
    for count in (1, 10, 100, 1000, MANY):
        with bench.nodes(1) as cluster:
            port = leader_port(cluster)
            found[f"{count:,}"] = bench.load(port, "contended", count + 1, requests=2)
    return found


# --- Interference. One client writes a key while something heavy happens.

def beside(bench, port, something=None, seconds=2):
    command = [f"{bench.build}/tests/bench/bench_load", str(port), "puts", "1", str(seconds)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as probe:
        time.sleep(0.3)
        if something:
            something()
        return row(probe.communicate()[0])


def leases(bench, port):
    bench.run("bench_load", port, "hold", 64, 300, "-", 0, 100_000)
    yield lambda: None


def crowd(port, request):
    """Returns many connections that have sent the request and have not read the response."""
    all_ = []
    for _ in range(MANY):
        connection = socket.create_connection(("127.0.0.1", port))
        connection.sendall(f"{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".encode())
        all_.append(connection)
    return all_


def ask(port, method, path, body=None):
    answer = servers.ask(port, method, path, body, 60)
    assert answer is not None, path
    return answer


def shared_waiters(_, port):
    token = ask(port, "POST", "/v1/locks/all/acquire?ttl=5m")["token"]
    waiting = crowd(port, "POST /v1/locks/all/acquire?mode=shared&wait=5m&ttl=5m")
    until(lambda: ask(port, "GET", "/v1/locks/all")["waiter_count"] == MANY, "all wait")
    yield lambda: ask(port, "POST", f"/v1/locks/all/release?token={token}")
    for connection in waiting:
        answer = connection.recv(100)
        assert answer.startswith(b"HTTP/1.1 2"), answer
        connection.close()


def watchers(_, port):
    watching = crowd(port, "GET /v1/watch?path=/kv/seen")
    for connection in watching:
        connection.recv(1000)
    yield lambda: ask(port, "PUT", "/v1/kv/seen", "1")
    for connection in watching:
        connection.close()


def deleted(bench, port):
    bench.run("bench_load", port, "fill", 8, 60, "-", 100, MANY)
    yield lambda: ask(port, "DELETE", "/v1/kv?prefix=bench/")


def large_values(bench, port):
    yield lambda: bench.load(port, "puts", 8, 1_000_000, seconds=1)


def catching_up(bench, port):
    since = ask(port, "PUT", "/v1/kv/first", "1")["revision"]
    bench.run("bench_load", port, "fill", 8, 60, "-", 100, MANY)
    url = f"localhost:{port}/v1/watch?prefix=/kv/&since={since}"
    yield lambda: subprocess.run(["curl", "-sN", "--max-time", "1", "--parallel", "--parallel-immediate", "--parallel-max", "100",
                                  *[url] * 100], stdout=subprocess.DEVNULL, check=False)


def heartbeats(bench, port):
    with tempfile.NamedTemporaryFile(dir=bench.build) as tokens:
        bench.run("bench_heartbeats", port, tokens.name, "join", MANY, 64)
        yield lambda: bench.run("bench_heartbeats", port, tokens.name, "batch", 1, 1, MANY)


def owners(bench, port):
    with tempfile.NamedTemporaryFile(dir=bench.build) as tokens:
        bench.run("bench_heartbeats", port, tokens.name, "join", 100_000, 64)
    yield lambda: [ask(port, "GET", f"/v1/groups/bench/owners?key={key}&n=3") for key in range(100)]


def failures(bench, port):
    ask(port, "PUT", "/v1/groups/bench?guard=0")
    with tempfile.NamedTemporaryFile(dir=bench.build) as tokens:
        bench.run("bench_heartbeats", port, tokens.name, "join", MANY, 64, "5s")
        bench.run("bench_heartbeats", port, tokens.name, "batch", 1, 0.01, MANY)
    time.sleep(4)
    yield lambda: None
    until(lambda: ask(port, "GET", "/v1/groups/bench")["failed"] == MANY, "all have failed")


OTHERS = {"None": None, "100,000 leases exist": leases, "10,000 waiters are granted a shared lock": shared_waiters,
          "10,000 watchers receive an event": watchers, "10,000 keys are deleted in one request": deleted,
          "8 clients write values of 1 MB": large_values, "100 streams catch up on 10,000 events": catching_up,
          "Heartbeats arrive in batches of 10,000": heartbeats, "100 owners are looked up among 100,000 members": owners,
          "10,000 group members fail": failures}


def others(bench):
    found = {}
    for what, prepare in OTHERS.items():
        with bench.nodes(1) as cluster:
            port = leader_port(cluster)
            steps = prepare(bench, port) if prepare else iter([None])
            found[what] = beside(bench, port, next(steps), 3)
            next(steps, None)
    return found


# name -> (function, title, method, heading of the first column, heading of the rate)
PARTS = {part[0].__name__: part for part in (
    (clients, "Number of clients", "Each client acquires and releases its own lock. The cluster has three nodes.",
     "Clients", "Locks per second"),
    (values, "Size of values", "16 clients write keys. The cluster has three nodes.", "Bytes per value", "Writes per second"),
    (nodes, "Number of nodes", "64 clients acquire and release their own locks. The main comparison covers one and three nodes.",
     "Nodes", "Locks per second"),
    (tasks, "Length of a queue", "16 clients enqueue, claim and complete tasks on one node. The latencies are those of claims.",
     "Backlog of tasks", "Tasks per second"),
    (waiters, "Waiters for one lock", "All clients compete for one lock on one node. Latencies include the wait in the queue.",
     "Waiters", "Handoffs per second"),
    (others, "Interference", "One client writes a small key in a loop, while other activity takes place on the same single node.",
     "Other activity", "Writes per second"))}


def show(kept):
    text = kept["where"] + "\n"
    for name, (_, title, method, first, rate) in PARTS.items():
        if name in kept:
            rows = [[what, *("" if value is None else figures.number(value) for value in values_)]
                    for what, values_ in kept[name].items()]
            text += f"\n### {title}\n\n{method}\n\n"
            text += figures.table([first, rate, "Median (ms)", "p99 (ms)", "Maximum (ms)"], rows)
    figures.write("growth", text, figures.SCALING)
    print(text)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", default=str(TOP / "build"))
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--parts", default=",".join(PARTS))
    options = parser.parse_args()
    build = os.path.abspath(options.build)
    os.environ["TEST_COORDD"] = f"{build}/coordd"
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for command in (["bash", "deploy/setup.sh", "bench", "test"],
                    ["cmake", "-G", "Ninja", "-B", build, "-DCOORDD_TESTS=ON", "."],
                    ["ninja", "-C", build, "coordd", "bench_load", "bench_queue", "bench_heartbeats"]):
        subprocess.run(command, cwd=TOP, check=True, stdout=subprocess.DEVNULL)
    bench = Bench(build, options.seconds)
    found = {"where": figures.where(figures.commit())}
    for part in options.parts.split(","):
        found[part] = PARTS[part][0](bench)
        kept = figures.keep(build, "growth", found)
    show(kept)


if __name__ == "__main__":
    main()
