"""Compares tasks in a secured cluster with tasks in a durable Redis, through the libraries, and writes ../README.md."""

import argparse
import contextlib
import os
import random
import shutil
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
sys.path.insert(0, str(TOP))

from tests.bench.clients.run import build_typescript  # noqa: E402
from tests.bench.compare import figures, servers  # noqa: E402
from tests.bench.rivals.programs import put_on_path  # noqa: E402
from tests.bench.secured.clusters import Coordd, Redis  # noqa: E402
from tests.bench.secured.rounds import Result, driven, medians, running  # noqa: E402
from tests.support import pip  # noqa: E402
from tests.support.node import until  # noqa: E402
from tests.support.npm import npm_install  # noqa: E402

REDIS_PY, IOREDIS = "redis==8.2.1", "ioredis@6.2.0"
REDIS_PY_EXTRAS = "hiredis==3.5.0", "async-timeout==5.0.1"
SYSTEMS = {"coordd": Coordd, "Redis": Redis}
LOAD = "task", 16, 1
WARM_UP_ROUNDS = 2


def programs(directory: Path) -> dict[str, list[str | Path]]:
    build_typescript(directory)
    (directory / "node_modules/ioredis").symlink_to(npm_install(IOREDIS) / "node_modules/ioredis")
    libraries = f"PYTHONPATH={TOP / 'api/clients/python'}:{pip.folder_with(REDIS_PY, *REDIS_PY_EXTRAS)}"
    return {"Go": [put_on_path() / "rates"],
            "Python, asyncio": ["env", libraries, sys.executable, "-B", HERE / "task_rates.py"],
            "TypeScript": ["node", shutil.copy(HERE / "task_rates.mjs", directory)]}


def measure(build: Path, seconds: float) -> dict[str, dict[str, Result]]:
    """Returns {language: {system: its medians}}."""
    order, results = random.Random(1), {}
    with tempfile.TemporaryDirectory(dir=build) as directory:
        for language, program in programs(Path(directory)).items():
            with contextlib.ExitStack() as stack:
                clusters = {name: stack.enter_context(running(kind, build)) for name, kind in SYSTEMS.items()}
                drivers = {name: stack.enter_context(driven(cluster, program)) for name, cluster in clusters.items()}
                for driver in drivers.values():
                    driver(LOAD, WARM_UP_ROUNDS * seconds)
                results[language] = medians(drivers, LOAD, seconds, order)
                until(lambda: not any(each.has_tasks() for each in clusters.values()), "all tasks are done", 10, 0.1)
    return results


def table(results: dict[str, dict[str, Result]]) -> str:
    head = [f"Tasks per second with TLS, {LOAD[1]} callers of one client", "coordd, 3 nodes", "Redis, 1 node",
            *(f"CPU µs of the client + {name}" for name in SYSTEMS)]
    return figures.table(head, [[language, *(figures.number(row[name].rate) for name in SYSTEMS),
                                 *(row[name].cpu() for name in SYSTEMS)] for language, row in results.items()])


def publish(text: str) -> None:
    figures.write("secured tasks", text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--seconds", type=float, default=3, help="the duration of a round")
    parser.add_argument("--print-only", action="store_true", help="leave the page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    results = measure(options.build.resolve(), options.seconds)
    versions = *servers.versions("Redis", "go-redis"), REDIS_PY.replace("==", "-py "), IOREDIS.replace("@", " ")
    text = f"{table(results)}\n{figures.where(figures.commit(), *versions)}\n"
    print(text)
    if not options.print_only:
        publish(text)


if __name__ == "__main__":
    main()
