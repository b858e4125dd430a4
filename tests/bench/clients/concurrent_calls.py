"""Measures concurrent calls, and compares jobs with BullMQ. It rewrites a table in README.md, which has the method."""

import argparse
import contextlib
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.bench.clients.run import build, started, wait_for_line  # noqa: E402
from tests.bench.compare.figures import commit, number, table, where, write  # noqa: E402
from tests.bench.compare.servers import Coordd, CoorddAlone, Redis, cpu_s  # noqa: E402
from tests.support.node import TOP  # noqa: E402
from tests.support.npm import npm_install  # noqa: E402

BULLMQ = ("bullmq@6.9.0", "ioredis@6.2.0")
CALLERS, ROUNDS, ROUND_MS = 1000, 3, 1500
WORKER_CONCURRENCY, JOBS = 100, 15_000
HEADINGS = ["Work", "Per second", "CPU of the client (µs)", "CPU of the servers (µs)"]


def one_round(servers, process, work):
    """Returns the operations per second, and the CPU microseconds of the client and of the servers for each operation."""
    groups = [process.pid], servers.pids
    before, start = [cpu_s(pids) for pids in groups], time.monotonic()
    process.stdin.write(f"{work}\n".encode())
    count = int(wait_for_line(process))
    rate = count / (time.monotonic() - start)
    time.sleep(0.3)  # The servers' deferred work belongs to this round.
    return rate, *((cpu_s(pids) - earlier) * 1e6 / count for pids, earlier in zip(groups, before))


def measure(work, *sides):
    """Returns the cells of each side, which consists of servers and a client's command line. The first round is the warm-up."""
    with contextlib.ExitStack() as stack:
        running = [(servers, stack.enter_context(started(servers.ports[servers.leader()], command)))
                   for servers, command in sides]
        rounds = [[one_round(*side, work) for side in running] for _ in range(1 + ROUNDS)][1:]
    return [[number(statistics.mean(column)) for column in zip(*side)] for side in zip(*rounds)]


def folder(parent, name):
    (parent / name).mkdir()
    return parent / name


def measure_calls(directory, forms):
    mode = ["crowd", str(CALLERS), str(ROUND_MS)]
    with contextlib.closing(Coordd(folder(directory, "nodes"))) as nodes:
        return [[f"{name}: {work}", *measure(work, (nodes, forms[name] + mode))[0]]
                for work in ("writes", "locks") for name in ("Go", "TypeScript", "Python, asyncio")]


def measure_jobs(directory):
    def command(system):
        return ["node", shutil.copy(HERE / "jobs.mjs", directory), system, *map(str, (CALLERS, WORKER_CONCURRENCY, JOBS))]

    (directory / "node_modules" / "bullmq").symlink_to(npm_install(*BULLMQ) / "node_modules" / "bullmq")
    with contextlib.closing(CoorddAlone(folder(directory, "alone"))) as node, contextlib.closing(Redis(directory)) as redis:
        own, other = measure("jobs", (node, command("coordd")), (redis, command("bullmq")))
    return [["TypeScript: jobs", *own], ["BullMQ on Redis: jobs", *other]]


def main():
    argparse.ArgumentParser(description=__doc__).parse_args()
    if not shutil.which("redis-server"):
        sys.exit("this benchmark needs redis-server")
    (TOP / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TOP / "build") as directory:
        forms, versions = build(Path(directory))
        rows = [*measure_calls(Path(directory), forms), *measure_jobs(Path(directory))]
    text = f"{where(commit(), *versions, BULLMQ[0])}\n\n{table(HEADINGS, rows)}"
    print(text, end="")
    write("concurrent calls", text, HERE / "README.md")


if __name__ == "__main__":
    main()
