"""Compares coordd with etcd, ZooKeeper, NATS, beanstalkd, Redis, and the floor that bench_floor measures.

    /usr/bin/python3 tests/bench/compare/compare.py [--build DIRECTORY] [--rounds N] [--seconds S]
        [--parts rates,failover,keys] [--no-build]

The script installs missing packages (deploy/setup.sh bench), builds, and starts all systems on loopback. It drives them
with the same load generators, one after the other, N times. The medians go into ../README.md.
It stops only the processes that it started, and removes their data.
"""

import argparse
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import failover, figures, servers, steady  # noqa: E402
from tests.bench.rivals import programs  # noqa: E402

# column -> (its class, its name in bench_load, its name in bench_queue)
SYSTEMS = {
    "coordd": (servers.Coordd, "coordd", "coordd-next"),
    "coordd, gRPC": ("coordd", "grpc", None),
    "Floor": (servers.Floor, "coordd", None),
    "coordd, 1 node": (servers.CoorddAlone, "coordd", "coordd-next"),
    "etcd, gRPC": (servers.Etcd, "grpc", None),
    "etcd, JSON": ("etcd, gRPC", "etcd", None),
    "ZooKeeper": (servers.ZooKeeper, "zookeeper", None),
    "NATS": (servers.Nats, None, "nats"),
    "beanstalkd": (servers.Beanstalkd, None, "beanstalkd"),
    "Redis": (servers.Redis, None, "redis"),
}
NATIVE = ("coordd", "coordd, 1 node")
REPLICATED = ("coordd", "etcd, gRPC", "ZooKeeper")
QUEUES = ("coordd", "NATS", "coordd, 1 node", "beanstalkd", "Redis")
COORDINATION = [system for system, (_, load, _) in SYSTEMS.items() if load]
READS, UNSYNCED = "Read a key, 64 clients", "Read a key without `sync`, 64 clients"
WRITES, BATCHES = "Write a key, 64 clients", "Write a key in batches of 100, 16 clients"
ONE_LOCK, LOCKS = "Acquire and release a lock, 1 client", "Acquire and release a lock, 64 clients"
TASK_BATCHES = "Process a task in batches of 100, 16 clients"
# row -> (workload of bench_load or tasks in a request of bench_queue, clients, requests per operation)
WORK = {
    WRITES: ("puts", 64, 1),
    "Write a key through a follower, 64 clients": ("puts", 64, 1),
    BATCHES: ("batches", 16, 0.01),
    READS: ("gets", 64, 1),
    UNSYNCED: ("unsynced", 64, 1),
    ONE_LOCK: ("pairs", 1, 2),
    LOCKS: ("pairs", 64, 2),
    "Hand off one contended lock, 64 clients": ("contended", 64, 2),
    "Hand off one contended lock with existing leases, 64 clients": ("leased", 64, 2),
    TASK_BATCHES: (100, 16, 1),
    "Process a task, 1 client": (1, 1, 1),
    "Process a task, 64 clients": (1, 64, 1),
}
AT_FOLLOWER = "Write a key through a follower, 64 clients"
# The rows that only some systems run.
ONLY = {
    "Hand off one contended lock with existing leases, 64 clients": ("coordd", "Floor", "coordd, 1 node"),
    AT_FOLLOWER: ("coordd", "coordd, gRPC", "etcd, gRPC", "ZooKeeper"),
    UNSYNCED: ("ZooKeeper",),
    READS: [system for system in SYSTEMS if system != "Floor"],
    BATCHES: NATIVE,
}
# row -> field of /proc/PID/status
MEMORY = {"Resident memory after all workloads (MB)": "VmRSS", "Of that, heap and stacks (MB)": "RssAnon",
          "Of that, pages of mapped files (MB)": "RssFile"}
# row -> (row of WORK, field of its result)
COSTS = {
    "Acquire latency, 1 client, median (ms)": ("Acquire and release a lock, 1 client", "p50_ms"),
    "Acquire latency, 64 clients, median (ms)": ("Acquire and release a lock, 64 clients", "p50_ms"),
    "Acquire latency, 64 clients, p99 (ms)": ("Acquire and release a lock, 64 clients", "p99_ms"),
    "CPU time per acquire and release, 64 clients (µs)": ("Acquire and release a lock, 64 clients", "cpu_us"),
    "CPU time per write, 64 clients (µs)": (WRITES, "cpu_us"),
    "CPU time per write in batches (µs)": (BATCHES, "cpu_us"),
    "CPU time per task, 64 clients (µs)": ("Process a task, 64 clients", "cpu_us"),
}


def measure(build, server, system, work, seconds):
    """Returns {rate, p50_ms, p99_ms, cpu_us}, or None if the system does not support the workload."""
    kind, clients, requests = WORK[work]
    _, load, queue = SYSTEMS[system]
    if not (load if isinstance(kind, str) else queue) or system not in ONLY.get(work, SYSTEMS):
        return None
    node = server.leader()
    if work == AT_FOLLOWER:
        node = next(name for name in server.names if name != node)
    port = str((server.etcd_ports if system == "coordd, gRPC" else server.ports)[node])
    command = ["bench_load", port, f"{load}:{kind}"] if isinstance(kind, str) else ["bench_queue", port, queue, str(kind)]
    settles = system == "coordd" and work in (WRITES, BATCHES, LOCKS)
    before = servers.cpu_s(server.pids)
    output = steady.run(build, *command, clients, seconds)
    if settles:
        time.sleep(steady.COMMIT_S)
    rate = float(re.search(r": (\d+) ", output)[1]) / requests
    times = re.findall(r"(?:acquire |, )p50 (\d+) (?:p95 \d+ )?p99 (\d+)", output) or [(0, 0)]
    p50, p99 = times[-1] if requests == 2 else times[0]
    return {"rate": rate, "p50_ms": int(p50) / 1000, "p99_ms": int(p99) / 1000,
            "cpu_us": (servers.cpu_s(server.pids) - before) / max(rate * seconds, 1) * 1e6}


def middle(rounds):
    return {key: statistics.median(one[key] for one in rounds) for key in rounds[0]}


def rates(build, rounds, seconds, directory):
    started, found = {}, {}
    try:
        for system, (kind, *_) in SYSTEMS.items():
            if isinstance(kind, str):
                started[system] = started[kind]
                continue
            (directory / kind.__name__).mkdir()
            started[system] = kind(directory / kind.__name__)
        for work in WRITES, READS, LOCKS:
            measure(build, started["ZooKeeper"], "ZooKeeper", work, servers.ZOOKEEPER_WARM_UP_S / 3)
        for system in NATIVE:
            steady.fill_with_writes(build, started[system])
        latencies = {system: steady.fixed_rate(build, started[system], SYSTEMS[system][1], 5)
                     for system in REPLICATED}
        for work in WORK:
            for system in NATIVE if work == TASK_BATCHES else ():
                steady.fill_with_tasks(build, started[system])
            for system in list(started) * rounds:
                if one := measure(build, started[system], system, work, seconds):
                    found.setdefault(work, {}).setdefault(system, []).append(one)
        own = [system for system, (kind, *_) in SYSTEMS.items() if not isinstance(kind, str)]
        memory = {field: {system: servers.memory_mb(started[system].pids, field) for system in own} for field in MEMORY.values()}
    finally:
        for server in started.values():
            server.close()
    medians = {work: {system: middle(all_) for system, all_ in row.items()} for work, row in found.items()}
    return medians | memory | {"fixed rate": latencies}


def table(heading, rows, systems):
    """rows maps the title of each row to {system: value}."""
    return figures.table([heading, *systems], [
        [title, *(figures.number(row[system]) if system in row else "" for system in systems)] for title, row in rows.items()])


def publish(where, throughput, costs):
    def rows(all_rows, about_tasks):
        return {title: row for title, row in all_rows.items() if ("task" in title) == about_tasks}

    higher, lower = "Operations per second", "Lower is better"
    memory = {title: costs[title] for title in MEMORY if title in costs}
    parts = {
        "coordination": [where + "\n", table(higher, rows(throughput, False), COORDINATION),
                         table(lower, rows(costs, False), COORDINATION)],
        "queues": [table(higher, rows(throughput, True), QUEUES), table(lower, rows(costs, True) | memory, QUEUES)]}
    for part, blocks in parts.items():
        figures.write(part, "\n".join(blocks))
        print(*blocks, sep="\n")


def show(found):
    def field(work, key):
        return {system: one[key] for system, one in found[work].items()}

    throughput = {work: field(work, "rate") for work in WORK if work in found}
    costs = {title: field(work, key) for title, (work, key) in COSTS.items() if work in found}
    costs |= {f"Write latency at {steady.RATE:,} per second, {key} (ms)": field("fixed rate", key)
              for key in steady.PERCENTILES if "fixed rate" in found}
    others = MEMORY | {"Failover after `kill -9` of the leader (s)": "failover"}
    costs |= {title: found[key] for title, key in others.items() if key in found}
    publish(found["where"], throughput, costs)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", default=str(TOP / "build"))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--parts", default="rates,failover,keys")
    parser.add_argument("--no-build", action="store_true", help="install and build nothing")
    options = parser.parse_args()
    build = os.path.abspath(options.build)
    os.environ["TEST_COORDD"] = f"{build}/coordd"
    for command in (["bash", "deploy/setup.sh", "bench", "test"], ["cmake", "-G", "Ninja", "-B", build, "-DCOORDD_TESTS=ON", "."],
                    ["ninja", "-C", build, "coordd", "bench_load", "bench_queue", "bench_floor"]):
        if not options.no_build:
            subprocess.run(command, cwd=TOP, check=True, stdout=subprocess.DEVNULL)
    programs.put_on_path()
    found = {"where": figures.where(figures.commit(), *servers.versions("etcd", "ZooKeeper", "NATS", "beanstalkd", "Redis"))}
    with tempfile.TemporaryDirectory(dir=build) as directory:
        if "rates" in options.parts:
            found |= rates(build, options.rounds, options.seconds, Path(directory))
            show(figures.keep(build, "compare", found))
        if "failover" in options.parts:
            show(figures.keep(build, "compare", found | {"failover": failover.medians(options.rounds, Path(directory))}))
        if "keys" in options.parts:
            steady.compare_key_counts(build, options.rounds, options.seconds, Path(directory))


if __name__ == "__main__":
    main()
