"""Starts secured clusters and their drivers, and measures them in interleaved rounds. README.md describes the drivers."""

import contextlib
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, TypeVar

from tests.bench.compare import figures, servers
from tests.bench.secured.clusters import Coordd, Etcd, Redis, ZooKeeper
from tests.clients.driver import environment

ROUNDS = 3


class Result(NamedTuple):
    rate: float
    client_us: float  # CPU time for each operation
    servers_us: float
    p50_ms: float = 0  # The latencies, if the driver reports some
    p99_ms: float = 0

    def cpu(self) -> str:
        return f"{figures.number(self.client_us)} + {figures.number(self.servers_us)}"


Cluster = Coordd | Etcd | Redis | ZooKeeper
Load = tuple[str, int, int]  # work, callers, clients
Driver = Callable[[Load, float], Result]
Name = TypeVar("Name")


@contextlib.contextmanager
def running(kind: type[Cluster], build: Path) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(dir=build) as directory, contextlib.closing(kind(Path(directory))) as cluster:
        yield cluster


def family_cpu_s(pid: int) -> float:
    """Returns the CPU time of a process and of its descendants, including those that have ended."""
    process = Path(f"/proc/{pid}")
    with contextlib.suppress(OSError):
        ended = sum(map(int, (process / "stat").read_text().rpartition(")")[2].split()[13:15])) / os.sysconf("SC_CLK_TCK")
        own, children = servers.cpu_s([pid]), []
        for thread in process.glob("task/*/children"):
            with contextlib.suppress(OSError):
                children += thread.read_text().split()
        return float(own + ended + sum(family_cpu_s(int(child)) for child in children))
    return 0


def flush_ms(directory: Path) -> float:
    """Returns the median time in which the disk makes 200 bytes of a preallocated file durable."""
    times = []
    with tempfile.TemporaryFile(dir=directory) as file:
        os.posix_fallocate(file.fileno(), 0, 1 << 20)
        for number in range(101):
            start = time.monotonic()
            os.pwrite(file.fileno(), b"x" * 200, number * 200)
            os.fdatasync(file.fileno())
            times.append((time.monotonic() - start) * 1000)
    return statistics.median(times)


def describe_flushes(times_ms: Sequence[float]) -> str:
    least, middle, most = (figures.number(each(times_ms), 2) for each in (min, statistics.median, max))
    return f"Between the rows, the disk took {middle} ms for a flush (from {least} to {most} ms)."


@contextlib.contextmanager
def driven(cluster: Cluster, program: Sequence[str | Path], system: str = "") -> Iterator[Driver]:
    """Starts a driver, by default for the cluster's own library. Yields a function that runs a load for some seconds."""
    def cpu_s() -> tuple[float, float]:
        return family_cpu_s(client.pid), servers.cpu_s(cluster.pids)

    def one_round(load: Load, seconds: float) -> Result:
        before, start = cpu_s(), time.monotonic()
        print(*load, seconds, file=client.stdin, flush=True)
        rate, *latencies = map(float, (client.stdout.readline() or sys.exit(f"the client of {system} has failed")).split())
        count = rate * (time.monotonic() - start)
        costs = [(later - earlier) * 1e6 / count for earlier, later in zip(before, cpu_s())]
        return Result(rate, *costs, *(sorted(latencies)[int(len(latencies) * share)] for share in (0.5, 0.99) if latencies))

    system, (port, secret) = system or type(cluster).__name__, cluster.admit()
    command = [*program, system, f"127.0.0.1:{port}", cluster.authority.ca, secret]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment()) as client:
        try:
            yield one_round
        finally:
            client.kill()


def take_turns(drivers: Mapping[Name, Driver], load: Load, seconds: float, order: random.Random,
               count: int = ROUNDS) -> dict[Name, list[Result]]:
    """The order of the drivers varies, because the background work of one cluster slows down the next."""
    rounds = [{name: drivers[name](load, seconds) for name in order.sample(list(drivers), len(drivers))} for _ in range(count)]
    return {name: [each[name] for each in rounds] for name in drivers}


def median(rounds: Sequence[Result]) -> Result:
    return Result(*map(statistics.median, zip(*rounds)))


def ratio(own: Sequence[Result], other: Sequence[Result]) -> str:
    """Returns the median of the ratios within each round, and their range."""
    ratios = [first.rate / second.rate for first, second in zip(own, other, strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
