"""Compares tasks in a secured cluster with BullMQ, Asynq and bare commands on a durable Redis, and writes ../README.md."""

import argparse
import contextlib
import os
import random
import shutil
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
sys.path.insert(0, str(TOP))

from tests.bench.clients.concurrent_calls import BULLMQ  # noqa: E402
from tests.bench.compare import figures, servers  # noqa: E402
from tests.bench.rivals.programs import put_on_path  # noqa: E402
from tests.bench.secured.clusters import Coordd, Redis  # noqa: E402
from tests.bench.secured.rounds import (  # noqa: E402
    Load, Result, describe_flushes, driven, flush_ms, median, ratio, running, take_turns)
from tests.clients.drivers import register_typescript  # noqa: E402
from tests.support import java, pip  # noqa: E402
from tests.support.node import until  # noqa: E402

REDIS_PY, REDIS_PY_EXTRAS = "redis==8.2.1", ("hiredis==3.5.0", "async-timeout==5.0.1")
ROUNDS, WARM_UP_ROUNDS, JAVA_WARM_UP_ROUNDS = 7, 4, 30
SMALL, ALONE, ARRIVALS, LARGE = ("small", 16, 1), ("small", 1, 1), ("arrivals", 500, 1), ("large", 16, 1)
LOADS = SMALL, ALONE, ARRIVALS, LARGE  # The large payloads come last, because they keep the disk busy afterwards.
RATES = {"16 callers": SMALL, "16 callers, 20 KB": LARGE, "One caller": ALONE}


class Row(NamedTuple):
    program: str
    system: str  # The first argument of the program

    @property
    def server(self) -> type[Coordd | Redis]:
        return Redis if self.system in ("Asynq", "BullMQ", "Redis") else Coordd


ROWS = {
    "coordd, Go": Row("go", "Coordd"),
    "coordd, TypeScript": Row("typescript", "Coordd"),
    "coordd, Java": Row("java", "Coordd"),
    "coordd, Python with asyncio": Row("python", "Coordd"),
    "coordd, Python with threads": Row("python", "Threads"),
    "coordd, `work --pipe`": Row("go", "Pipe"),
    "Asynq, Go": Row("go", "Asynq"),
    "BullMQ, TypeScript": Row("typescript", "BullMQ"),
    "Bare Redis, Go": Row("go", "Redis"),
    "Bare Redis, TypeScript": Row("typescript", "Redis"),
    "Bare Redis, Python with asyncio": Row("python", "Redis"),
}
RIVALS = {"Go, against Asynq": ("coordd, Go", "Asynq, Go"),
          "TypeScript, against BullMQ": ("coordd, TypeScript", "BullMQ, TypeScript")}
Results = dict[Load, dict[str, list[Result]]]


def programs(directory: Path) -> dict[str, list[str | Path]]:
    libraries = f"PYTHONPATH={TOP / 'api/clients/python'}:{pip.folder_with(REDIS_PY, *REDIS_PY_EXTRAS)}"
    classes = java.cached("task-rates", [HERE / "TaskRates.java"], java.library())
    return {"go": [put_on_path("task_rates") / "task_rates"],
            "java": ["java", *java.class_path(classes, java.library()), "TaskRates"],
            "python": ["env", libraries, sys.executable, "-B", HERE / "task_rates.py"],
            "typescript": ["node", shutil.copy(HERE / "task_rates.mjs", register_typescript.project(directory, *BULLMQ))]}


def measure(build: Path, seconds: float, count: int) -> tuple[Results, list[float]]:
    """Returns the rounds of each load and row, and the flush times."""
    order, results, flushes = random.Random(1), {}, []
    with tempfile.TemporaryDirectory(dir=build) as directory, contextlib.ExitStack() as stack:
        commands = programs(Path(directory))
        clusters = {kind: stack.enter_context(running(kind, build)) for kind in (Coordd, Redis)}
        drivers = {name: stack.enter_context(driven(clusters[row.server], commands[row.program], row.system))
                   for name, row in ROWS.items()}
        for name, driver in drivers.items():
            driver(SMALL, seconds * (JAVA_WARM_UP_ROUNDS if ROWS[name].program == "java" else WARM_UP_ROUNDS))
        workers = {name: driver for name, driver in drivers.items() if ROWS[name].system != "Redis"}
        for load in LOADS:
            flushes.append(flush_ms(build))
            turns, duration = (workers, 2 * seconds) if load == ARRIVALS else (drivers, seconds)
            results[load] = take_turns(turns, load, duration, order, count)
        until(lambda: not any(each.has_tasks() for each in clusters.values()), "all tasks are done", 10, 0.1)
    return results, flushes


def tables(results: Results) -> str:
    def cells(name: str) -> list[str]:
        paced = median(results[ARRIVALS][name]) if name in results[ARRIVALS] else None
        return [name, *(figures.number(median(results[load][name]).rate) for load in RATES.values()),
                median(results[SMALL][name]).cpu(),
                *([figures.number(paced.p50_ms), figures.number(paced.p99_ms)] if paced else ["", ""])]

    ratios = [[title, *(ratio(results[load][own], results[load][rival]) for load in RATES.values())]
              for title, (own, rival) in RIVALS.items()]
    head = ["Tasks per second with TLS", *RATES, "CPU µs of the client + the servers", "Latency, p50 (ms)", "Latency, p99 (ms)"]
    return f"{figures.table(['Tasks as a multiple of the rival', *RATES], ratios)}\n{figures.table(head, map(cells, ROWS))}"


def publish(text: str) -> None:
    figures.write("secured tasks", text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--seconds", type=float, default=0.5, help="the duration of a round")
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    parser.add_argument("--print-only", action="store_true", help="leave the page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    results, flushes = measure(options.build.resolve(), options.seconds, options.rounds)
    versions = (*servers.versions("Redis", "Asynq", "go-redis"), *(each.replace("@", " ") for each in BULLMQ),
                REDIS_PY.replace("==", "-py "))
    text = f"{tables(results)}\n{figures.where(figures.commit(), *versions)}\n{describe_flushes(flushes)}\n"
    print(text)
    if not options.print_only:
        publish(text)


if __name__ == "__main__":
    main()
