"""Starts secured clusters and their drivers, and measures them in interleaved rounds. README.md describes the drivers."""

import contextlib
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from tests.bench.compare import figures, servers
from tests.bench.secured.clusters import Coordd, Etcd, Redis, ZooKeeper
from tests.clients.driver import environment

ROUNDS = 3


class Result(NamedTuple):
    rate: float
    client_us: float  # CPU time for each operation
    servers_us: float

    def cpu(self) -> str:
        return f"{figures.number(self.client_us)} + {figures.number(self.servers_us)}"


Cluster = Coordd | Etcd | Redis | ZooKeeper
Load = tuple[str, int, int]  # work, callers, clients
Driver = Callable[[Load, float], Result]


@contextlib.contextmanager
def running(kind: type[Cluster], build: Path) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(dir=build) as directory, contextlib.closing(kind(Path(directory))) as cluster:
        yield cluster


@contextlib.contextmanager
def driven(cluster: Cluster, program: Sequence[str | Path]) -> Iterator[Driver]:
    """Starts a driver. Yields a function that runs a load for some seconds."""
    def one_round(load: Load, seconds: float) -> Result:
        groups = [client.pid], cluster.pids
        before, start = [servers.cpu_s(pids) for pids in groups], time.monotonic()
        print(*load, seconds, file=client.stdin, flush=True)
        rate = float(client.stdout.readline() or sys.exit(f"the client of {system} has failed"))
        count = rate * (time.monotonic() - start)
        return Result(rate, *((servers.cpu_s(pids) - earlier) * 1e6 / count for pids, earlier in zip(groups, before)))

    system, (port, secret) = type(cluster).__name__, cluster.admit()
    command = [*program, system, f"127.0.0.1:{port}", cluster.authority.ca, secret]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment()) as client:
        try:
            yield one_round
        finally:
            client.kill()


def medians(drivers: dict[str, Driver], load: Load, seconds: float, order: random.Random) -> dict[str, Result]:
    """The drivers take turns in varying order, because the background work of one cluster slows down the next."""
    rounds = [{name: drivers[name](load, seconds) for name in order.sample(list(drivers), len(drivers))} for _ in range(ROUNDS)]
    return {name: Result(*map(statistics.median, zip(*(each[name] for each in rounds)))) for name in drivers}
