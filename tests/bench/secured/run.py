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
from tests.bench.secured.rounds import (  # noqa: E402
    Result, describe_flushes, driven, flush_ms, median, ratio, running, take_turns)
from tests.support import java  # noqa: E402

SECONDS = 3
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
WRITE_ROWS = [row for row, (work, *_) in ROWS.items() if work == "write"]
WRITE_COLUMNS = [column for column, (kind, *_) in COLUMNS.items() if kind is not Etcd]
CPU_ROWS = [row for row, (work, _, clients) in ROWS.items() if work != "unsynced" and clients > 1]
Rounds = dict[str, dict[str, list[Result]]]


def serves(column: str, row: str) -> bool:
    return COLUMNS[column][0] is ZooKeeper or ROWS[row][0] != "unsynced"


def programs(with_etcd):
    classes = java.cached("bench", [HERE / "Rates.java"], java.library(), *java.CURATOR)
    return {"go": [put_on_path("*" if with_etcd else "rates") / "rates"],
            "java": ["java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                     *java.class_path(classes, java.library(), servers.zookeeper_jars()), "Rates"]}


def measure(build, seconds, rows, columns):
    """Returns {row: {column: its rounds}}, and the flush times. Rounds that are shorter than usual also shorten the warm-up."""
    commands, drivers, results, flushes = programs(any(COLUMNS[column][0] is Etcd for column in columns)), {}, {}, []
    order = random.Random(1)
    with contextlib.ExitStack() as stack:
        for column in columns:
            kind, language, warm_up = COLUMNS[column]
            cluster = stack.enter_context(running(kind, build))
            drivers[column] = stack.enter_context(driven(cluster, commands[language]))
            served = [row for row in rows if serves(column, row)]
            for row in served * 2:
                drivers[column](ROWS[row], warm_up * min(seconds / SECONDS, 1) / len(served) / 2)
        for row in rows:
            flushes.append(flush_ms(build))
            turns = {column: drivers[column] for column in columns if serves(column, row)}
            results[row] = take_turns(turns, ROWS[row], seconds, order)
    return results, flushes


def table(results, rows, columns):
    return figures.table(["Operations per second", *columns],
                         [[row, *(figures.number(results[row][column].rate) if column in results[row] else ""
                                  for column in columns.values())] for row in rows])


def cpu_table(results: dict[str, dict[str, Result]], rows: list[str], columns: list[str]) -> str:
    return figures.table(["CPU µs of the client + the nodes", *columns],
                         [[row, *(results[row][column].cpu() for column in columns)] for row in rows])


def medians(rounds: Rounds) -> dict[str, dict[str, Result]]:
    return {row: {column: median(each) for column, each in columns.items()} for row, columns in rounds.items()}


def writes_table(rounds: Rounds) -> str:
    *own, rival = WRITE_COLUMNS
    results = medians(rounds)
    head = ["Writes with TLS", "Library", "Per second", "As a multiple of ZooKeeper", "CPU µs of the client + the nodes"]
    return figures.table(head, [[row, column, figures.number(results[row][column].rate),
                                 ratio(rounds[row][column], rounds[row][rival]) if column in own else "",
                                 results[row][column].cpu()] for row in WRITE_ROWS for column in WRITE_COLUMNS])


def publish_writes(text: str) -> None:
    figures.write("secured writes", text)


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
    parser.add_argument("--seconds", type=float, default=SECONDS, help="the duration of a round")
    parser.add_argument("--print-only", action="store_true", help="leave the pages unchanged")
    parser.add_argument("--writes", action="store_true", help="measure and update only the table of writes")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    rows, columns = (WRITE_ROWS, WRITE_COLUMNS) if options.writes else (list(ROWS), list(COLUMNS))
    rounds, flushes = measure(options.build.resolve(), options.seconds, rows, columns)
    where = figures.where(figures.commit(), *servers.versions(*([] if options.writes else ["etcd"]), "ZooKeeper", "Curator"))
    conditions = f"{where}\n{describe_flushes(flushes)}\n"
    writes = f"{writes_table(rounds)}\n{conditions}"
    print(writes)
    if not options.print_only:
        publish_writes(writes)
    if options.writes:
        return
    results = medians(rounds)
    text = "\n".join([table(results, rows, {each: each for each in columns}), cpu_table(results, CPU_ROWS, columns), conditions])
    print(text)
    if not options.print_only:
        publish(text, results)


if __name__ == "__main__":
    main()
