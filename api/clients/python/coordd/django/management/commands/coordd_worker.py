"""`manage.py coordd_worker` runs the tasks of a TaskBackend."""

import os
import signal
import socket
import threading
from argparse import ArgumentParser
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from django import db, tasks
from django.core import management

from .... import Error, Task
from ... import Connections
from ..._backend import TaskBackend


@contextmanager
def stop_event() -> Iterator[threading.Event]:
    """The first signal sets the event, and the second one ends the block."""
    def on_signal(*_: object) -> None:
        if stop.is_set():
            raise KeyboardInterrupt
        stop.set()

    def restore() -> None:
        while previous:
            signal.signal(*previous.popitem())

    stop = threading.Event()
    previous = {number: signal.signal(number, on_signal) for number in (signal.SIGINT, signal.SIGTERM)}
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=restore)  # A task must be able to terminate the processes that it forks.
    try:
        with suppress(KeyboardInterrupt):
            yield stop
    finally:
        restore()


class Command(management.BaseCommand):
    help = "Runs tasks from coordd. SIGTERM or Ctrl-C starts the grace period, and a second signal ends it."

    def add_arguments(self, parser: ArgumentParser) -> None:
        add = parser.add_argument
        add("--backend", default="default", metavar="ALIAS", help="Entry of TASKS to serve (default: default)")
        add("--queue", action="append", help="Queue to serve; can be repeated (default: all of QUEUES)")
        add("--concurrency", type=int, default=1, metavar="N", help="Number of threads that run tasks (default: 1)")
        add("--grace", type=float, default=20, metavar="SECONDS", help="Time for tasks to finish at shutdown (default: 20)")
        add("--ttl", type=float, default=60, metavar="SECONDS", help="How long the tasks of a dead worker wait (default: 60)")
        add("--worker", default=socket.gethostname(), metavar="NAME", help="Name in worker_ids (default: the host name)")

    def handle(self, **options: Any) -> None:
        def run(claim: Task) -> Any:
            db.reset_queries()
            with Connections().handle(claim):
                return backend.run(claim, options["worker"])

        alias = options["backend"]
        found = tasks.task_backends[alias] if alias in tasks.task_backends else None
        if not isinstance(found, TaskBackend):
            raise management.CommandError(f"the BACKEND of TASKS[{alias!r}] must be coordd.django.TaskBackend")
        backend: TaskBackend = found
        if not (queues := sorted(set(options["queue"] or backend.queues))):
            raise management.CommandError("QUEUES is empty, so specify the queues with --queue")
        if backend.queues and (unknown := set(queues) - backend.queues):
            raise management.CommandError(f"QUEUES does not list {', '.join(sorted(unknown))}")
        db.connections.close_all()  # The system checks may have opened connections, which this thread no longer needs.
        try:
            with stop_event() as stop, backend.client as client:
                if options["verbosity"]:
                    self.stdout.write(f"worker started; queues: {', '.join(queues)}")
                    self.stdout.flush()
                client.work([backend.prefix + queue for queue in queues], run, stop=stop,
                            **{name: options[name] for name in ("concurrency", "grace", "ttl", "worker")})
        except (Error, ValueError) as error:
            raise management.CommandError(f"worker failed: {error}") from error
