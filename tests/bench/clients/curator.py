"""Compares the Java library with Curator, and rewrites the table in curator.md, which describes the method."""

import argparse
import contextlib
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.bench.compare.figures import commit, number, table, where  # noqa: E402
from tests.bench.compare.servers import Coordd, ZooKeeper  # noqa: E402
from tests.clients.driver import environment  # noqa: E402
from tests.support import java  # noqa: E402
from tests.support.node import TOP  # noqa: E402

THREADS = 1, 64
ROUNDS, ROUND_SECONDS = 3, 2
WARM_UP_SECONDS = {Coordd: 10, ZooKeeper: 30}  # With ZooKeeper, four JVMs have to compile their code.


@contextlib.contextmanager
def started(system, classes):
    """Starts a cluster and its client. Yields a function that runs the client and returns its pairs per second."""
    def rate(threads, seconds):
        print(threads, seconds, file=client.stdin, flush=True)
        return float(client.stdout.readline() or sys.exit(f"the client of {system.__name__} has failed"))

    # /tmp may be in memory, where fsync costs nothing.
    with tempfile.TemporaryDirectory(dir=TOP / "build") as directory, contextlib.closing(system(Path(directory))) as cluster:
        command = ["java", *java.class_path(classes, java.library(), *java.CURATOR, *java.jars("slf4j-nop")), "LockRate",
                   system.__name__, f"127.0.0.1:{cluster.ports[cluster.leader()]}"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment()) as client:
            try:
                yield rate
            finally:
                client.kill()


def measure(scale):
    classes = java.cached("bench", [HERE / "LockRate.java"], java.library(), *java.CURATOR)
    with started(Coordd, classes) as ours, started(ZooKeeper, classes) as theirs:
        for rate, seconds in zip((ours, theirs), WARM_UP_SECONDS.values()):
            for threads, share in (1, 0.1), (64, 0.7), (1, 0.2):
                rate(threads, seconds * share * scale)
        for threads in THREADS:
            rounds = [[rate(threads, ROUND_SECONDS * scale) for rate in (ours, theirs)] for _ in range(ROUNDS)]
            ratios = sorted(first / second for first, second in rounds)
            yield [str(threads), *(number(statistics.median(rates)) for rates in zip(*rounds)),
                   f"{statistics.median(ratios):.1f} ({ratios[0]:.1f} to {ratios[-1]:.1f})"]


def version(jar):
    return next(Path("/usr/share/java").glob(f"{jar}-[0-9]*")).stem.rpartition("-")[2]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scale", type=float, default=1, help="multiply all durations; below 1, only print the table")
    scale = parser.parse_args().scale
    rows = table(["Threads", "coordd, pairs per second", "Curator, pairs per second", "Ratio"], list(measure(scale)))
    text = where(commit(), "Curator " + version("curator-recipes"), "ZooKeeper " + version("zookeeper")) + "\n\n" + rows
    print(text, end="")
    if scale >= 1:
        page = HERE / "curator.md"
        page.write_text(re.sub(r"(?s)(<!-- results -->\n).*(?=<!-- end)", lambda found: found[1] + text, page.read_text()))


if __name__ == "__main__":
    main()
