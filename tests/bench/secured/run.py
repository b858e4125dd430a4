"""Compares secured clusters through their own libraries, and writes ../README.md, ../compare.svg and the project's README."""

import argparse
import contextlib
import os
import random
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures, servers  # noqa: E402
from tests.bench.rivals.programs import put_on_path  # noqa: E402
from tests.bench.secured.clusters import Coordd, Etcd, ZooKeeper  # noqa: E402
from tests.clients.driver import environment  # noqa: E402
from tests.support import java  # noqa: E402

# column -> (cluster, language, seconds of warm-up)
COLUMNS = {"coordd, Go": (Coordd, "go", 14), "coordd, Java": (Coordd, "java", 28), "etcd, Go": (Etcd, "go", 14),
           "ZooKeeper, Java": (ZooKeeper, "java", servers.ZOOKEEPER_WARM_UP_S)}
# row -> (work, callers, clients). The writes create the keys for the reads.
ROWS = {
    "Lock and release, 64 callers of one client": ("lock", 64, 1),
    "Write a key, 64 callers of one client": ("write", 64, 1),
    "Read a key, 64 callers of one client": ("read", 64, 1),
    "Read a key without `sync`, 64 callers of one client": ("unsynced", 64, 1),
    "Lock and release, 64 clients": ("lock", 64, 64),
    "Write a key, 64 clients": ("write", 64, 64),
    "Read a key, 64 clients": ("read", 64, 64),
    "Read a key without `sync`, 64 clients": ("unsynced", 64, 64),
    "Lock and release, one caller": ("lock", 1, 1),
}
HEADLINE_ROWS = [row for row, (work, callers, _) in ROWS.items() if work in ("lock", "write") and callers > 1]
HEADLINE_COLUMNS = {"coordd": "coordd, Go", "etcd": "etcd, Go", "ZooKeeper": "ZooKeeper, Java"}
ROUNDS = 3


def columns_of(row):
    return [column for column, (kind, *_) in COLUMNS.items() if kind is ZooKeeper or ROWS[row][0] != "unsynced"]


def programs():
    classes = java.cached("bench", [HERE / "Rates.java"], java.library(), *java.CURATOR)
    return {"go": [put_on_path() / "rates"],
            "java": ["java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                     *java.class_path(classes, java.library(), servers.zookeeper_jars()), "Rates"]}


@contextlib.contextmanager
def started(kind, program, build):
    """Starts a cluster and its client. Yields a function that runs a row and returns its operations per second."""
    def rate(row, seconds):
        print(*ROWS[row], seconds, file=client.stdin, flush=True)
        return float(client.stdout.readline() or sys.exit(f"the client of {kind.__name__} has failed"))

    with tempfile.TemporaryDirectory(dir=build) as directory, contextlib.closing(kind(Path(directory))) as cluster:
        port, secret = cluster.admit()
        command = [*program, kind.__name__, f"127.0.0.1:{port}", cluster.authority.ca, secret]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment()) as client:
            try:
                yield rate
            finally:
                client.kill()


def measure(build, seconds):
    """Returns {row: {column: median rate}}."""
    commands, rates, results = programs(), {}, {}
    order = random.Random(1)  # Background work of one cluster slows down the next, so the order varies.
    with contextlib.ExitStack() as stack:
        for column, (kind, language, warm_up) in COLUMNS.items():
            rates[column] = stack.enter_context(started(kind, commands[language], build))
            rows = [row for row in ROWS if column in columns_of(row)]
            for row in rows * 2:
                rates[column](row, warm_up / len(rows) / 2)
        for row in ROWS:
            columns = columns_of(row)
            rounds = [{column: rates[column](row, seconds) for column in order.sample(columns, len(columns))}
                      for _ in range(ROUNDS)]
            results[row] = {column: statistics.median(each[column] for each in rounds) for column in columns}
    return results


def table(results, rows, columns):
    return figures.table(["Operations per second", *columns],
                         [[row, *(figures.number(results[row][column]) if column in results[row] else ""
                                  for column in columns.values())] for row in rows])


def publish(text, results):
    figures.write("secured", text)
    figures.write("headline", table(results, HEADLINE_ROWS, HEADLINE_COLUMNS), TOP / "README.md")
    figures.picture(figures.README.with_name("compare.svg"), [
        (f"{row} (per second)", [(name, results[row][column], name == "coordd") for name, column in HEADLINE_COLUMNS.items()])
        for row in HEADLINE_ROWS])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--seconds", type=float, default=3, help="the duration of a round")
    parser.add_argument("--print-only", action="store_true", help="leave the pages unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    results = measure(options.build.resolve(), options.seconds)
    where = figures.where(figures.commit(), *servers.versions("etcd", "ZooKeeper", "Curator"))
    text = f"{table(results, ROWS, {column: column for column in COLUMNS})}\n{where}\n"
    print(text)
    if not options.print_only:
        publish(text, results)


if __name__ == "__main__":
    main()
