"""Compares coordd's ZooKeeper port with ZooKeeper through the same client, and writes the table of README.md."""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures, servers  # noqa: E402
from tests.zookeeper import jars  # noqa: E402
from tests.zookeeper.servers import ZooKeeperCluster  # noqa: E402

# row -> (work, clients, requests in flight for each client)
ROWS = {
    "Writes, 30 clients": ("write", 30, 1),
    "Reads, 30 clients": ("read", 30, 1),
    "Curator's lock and release, 30 clients with a lock each": ("lock", 30, 1),
    "Curator's lock and release, 30 clients of one lock": ("contend", 30, 1),
    "Writes, one client": ("write", 1, 1),
    "Writes, 3 pipelines": ("write", 3, 100),
    "Reads, 3 pipelines": ("read", 3, 100),
    "Alternating writes and reads, one pipeline": ("alternate", 1, 100),
}
MEMORY = "Idle memory of one server, MB"
ROUNDS = 3


class Coordd(servers.Coordd):
    def __init__(self, directory: Path) -> None:
        self.cluster = ZooKeeperCluster(directory).start()
        self.ports = {name: node.zookeeper_port for name, node in self.cluster.nodes.items()}


# system -> rounds of warm-up. With ZooKeeper, four JVMs have to compile their code.
SYSTEMS = {Coordd: 2, servers.ZooKeeper: 7}


@contextlib.contextmanager
def client_of(cluster: Coordd | servers.ZooKeeper, seconds: float) -> Iterator[Callable[[str], float]]:
    """Yields a function that runs a row and returns its operations per second. The first client uses a follower."""
    def rate(row: str) -> float:
        print(*ROWS[row], seconds, file=client.stdin, flush=True)
        return float(client.stdout.readline() or sys.exit(f"the client of {type(cluster).__name__} has failed"))

    leader = cluster.leader()
    hosts = [f"127.0.0.1:{cluster.ports[name]}" for name in sorted(cluster.ports, key=lambda name: name == leader)]
    command = ["java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
               "-cp", jars.compiled("newest-zookeeper", HERE / "ZooKeeperRates.java"), "ZooKeeperRates", *hosts]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        try:
            yield rate
        finally:
            client.kill()


def measure(build: Path, seconds: float) -> dict[str, list[float]]:
    """Returns the figures of coordd and of ZooKeeper for each row."""
    rates, memory, results = [], [], {}
    with contextlib.ExitStack() as stack:
        for kind, warm_up in SYSTEMS.items():
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=build)))
            cluster = stack.enter_context(contextlib.closing(kind(directory)))
            servers.wait_idle(cluster.pids)
            memory.append(servers.memory_mb(cluster.pids, "VmRSS") / len(cluster.pids))
            rates.append(stack.enter_context(client_of(cluster, seconds)))
            for _ in range(warm_up):
                print(kind.__name__, "warms up:", *[figures.number(rates[-1](row)) for row in ROWS], file=sys.stderr)
        for row in ROWS:
            rounds = [[rate(row) for rate in rates] for _ in range(ROUNDS)]
            results[row] = [statistics.median(column) for column in zip(*rounds)]
    return results | {MEMORY: memory}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--seconds", type=float, default=1.5, help="the duration of a round")
    parser.add_argument("--print-only", action="store_true", help="leave the page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    rows = [[row, figures.number(own), figures.number(other), figures.number(own / other, 2)]
            for row, (own, other) in measure(options.build.resolve(), options.seconds).items()]
    table = figures.table(["Operations per second", "coordd", "ZooKeeper", "Ratio"], rows)
    text = f"{table}\n{figures.where(figures.commit(), *servers.versions('ZooKeeper'))}\n"
    print(text)
    if not options.print_only:
        figures.write("zookeeper", text, HERE / "README.md")


if __name__ == "__main__":
    main()
