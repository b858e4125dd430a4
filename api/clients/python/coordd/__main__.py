"""`python -m coordd worker MODULE` runs the named tasks of an application."""

import argparse
import re
import sys
import threading
from contextlib import closing, suppress
from typing import Any, get_args

from . import _background as background
from ._app import App
from ._child import NoApp, load
from ._processes import Children
from ._signals import handling_stop
from ._threads import Pool, log
from ._worker import OnHung, Worker, elsewhere
from .errors import Error

UNITS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}


def _duration(text: str) -> float:
    if not (match := re.fullmatch(r"(\d+(?:\.\d+)?)(ms|s|m|h)", text)):
        raise argparse.ArgumentTypeError(f"{text!r} is not a duration such as 500ms, 30s or 5m")
    return float(match[1]) * UNITS[match[2]]


def _count(text: str) -> int:
    if not (text.isdecimal() and int(text)):
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive integer")
    return int(text)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m coordd")
    worker = parser.add_subparsers(dest="command", required=True).add_parser("worker", help="Run named tasks", description=(
        "Runs the tasks of a coordd.App. SIGTERM or Ctrl-C starts the grace period, and a second signal ends it."))
    worker.add_argument("target", metavar="MODULE[:NAME]", help="Module that has the App, such as shop.tasks")
    worker.add_argument("--queue", action="append", help="Queue to serve; can be repeated (default: all declared queues)")
    slots = worker.add_mutually_exclusive_group()
    slots.add_argument("--concurrency", type=_count, metavar="N", help="Run N tasks at a time in this process (default: 1)")
    slots.add_argument("--processes", type=_count, metavar="N",
                       help="Run tasks in N child processes, which are killed if they ignore their stop signal")
    worker.add_argument("--grace", type=_duration, default=20, metavar="DURATION",
                        help="Time for running tasks to finish at shutdown (default: 20s)")
    worker.add_argument("--ttl", type=_duration, metavar="DURATION", help="TTL of the claims (default: the queue's setting)")
    worker.add_argument("--max-stall", type=_duration, metavar="DURATION",
                        help="How long claims are renewed while this process is blocked (default: no limit)")
    worker.add_argument("--worker", metavar="NAME", help="Name that stays the same across restarts (default: the host name)")
    worker.add_argument("--on-hung", choices=get_args(OnHung), default="wait",
                        help="If a thread ignores its stop signal: wait for it, free its slot, or exit (default: wait)")
    return parser


def _work_in_processes(app: App, target: str, queues: list[str], count: int, stop: threading.Event, **options: Any) -> None:
    def withhold(slots: int) -> None:
        with suppress(RuntimeError):  # The loop is closed.
            engine.loop.call_soon_threadsafe(worker.withhold, slots)

    engine = app.client._engine
    with closing(Pool()) as pool, closing(Children(target, withhold, stop)) as children:
        worker = Worker(engine, queues, lambda tenure: elsewhere(pool.run(lambda: children.run(tenure))), count,
                        on_hung="wait", **options)
        for _ in range(count):
            children.add()
        background.wait(engine.loop, worker.run(lambda: background.until_set(stop)))
    if children.error:
        raise children.error


def main() -> int:
    def on_signal(*_: object) -> None:
        if stop.is_set():
            raise KeyboardInterrupt
        stop.set()

    parser = _parser()
    flags = parser.parse_args()
    try:
        app = load(flags.target)
    except NoApp as error:
        parser.error(str(error))
    if not app.tasks:
        parser.error(f"{flags.target} declares no tasks; it must import the modules that declare them")
    stop, queues = threading.Event(), flags.queue or app.queues
    options = {"grace": flags.grace, "ttl": flags.ttl, "worker": flags.worker, "max_stall": flags.max_stall}
    config = app.client._nodes.config
    config.standby = config.standby is not False  # This command does not mind a further child if it is process 1.
    try:
        with suppress(KeyboardInterrupt), handling_stop(on_signal), app.client:
            log.info("worker started; queues: %s; tasks: %s", ", ".join(queues), ", ".join(app.tasks))
            if flags.processes:
                _work_in_processes(app, flags.target, queues, flags.processes, stop, **options)
            else:
                app.work(queues, concurrency=flags.concurrency or 1, stop=stop, on_hung=flags.on_hung, **options)
    except Error as error:
        log.error("worker failed: %s", error)
        return 1
    log.info("worker stopped")
    return 0


if __name__ == "__main__":
    sys.exit(main())
