"""Compares secured clusters through their own libraries, and writes ../README.md, ../compare.svg and the project's README."""

import argparse
import contextlib
import os
import random
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures, servers  # noqa: E402
from tests.bench.rivals.programs import put_on_path  # noqa: E402
from tests.bench.secured.clusters import Coordd, Etcd, ZooKeeper  # noqa: E402
from tests.bench.secured.rounds import Result, driven, medians, running  # noqa: E402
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
CPU_ROWS = [row for row, (work, _, clients) in ROWS.items() if work != "unsynced" and clients > 1]


def columns_of(row):
    return [column for column, (kind, *_) in COLUMNS.items() if kind is ZooKeeper or ROWS[row][0] != "unsynced"]


def programs():
    classes = java.cached("bench", [HERE / "Rates.java"], java.library(), *java.CURATOR)
    return {"go": [put_on_path() / "rates"],
            "java": ["java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                     *java.class_path(classes, java.library(), servers.zookeeper_jars()), "Rates"]}


def measure(build, seconds):
    """Returns {row: {column: its medians}}."""
    commands, drivers, results = programs(), {}, {}
    order = random.Random(1)
    with contextlib.ExitStack() as stack:
        for column, (kind, language, warm_up) in COLUMNS.items():
            cluster = stack.enter_context(running(kind, build))
            drivers[column] = stack.enter_context(driven(cluster, commands[language]))
            rows = [row for row in ROWS if column in columns_of(row)]
            for row in rows * 2:
                drivers[column](ROWS[row], warm_up / len(rows) / 2)
        for row in ROWS:
            results[row] = medians({column: drivers[column] for column in columns_of(row)}, ROWS[row], seconds, order)
    return results


def table(results, rows, columns):
    return figures.table(["Operations per second", *columns],
                         [[row, *(figures.number(results[row][column].rate) if column in results[row] else ""
                                  for column in columns.values())] for row in rows])


def cpu_table(results: dict[str, dict[str, Result]]) -> str:
    return figures.table(["CPU µs of the client + the nodes", *COLUMNS],
                         [[row, *(results[row][column].cpu() for column in COLUMNS)] for row in CPU_ROWS])


def publish(text, results):
    figures.write("secured", text)
    figures.write("headline", table(results, HEADLINE_ROWS, HEADLINE_COLUMNS), TOP / "README.md")
    figures.picture(figures.README.with_name("compare.svg"), [
        (f"{row} (per second)", [(name, results[row][column].rate, name == "coordd")
                                 for name, column in HEADLINE_COLUMNS.items()])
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
    text = f"{table(results, ROWS, {column: column for column in COLUMNS})}\n{cpu_table(results)}\n{where}\n"
    print(text)
    if not options.print_only:
        publish(text, results)


if __name__ == "__main__":
    main()
