"""A real node for the tests of an application. With pytest, use the fixture `coordd_node`."""

import asyncio
import concurrent.futures
import os
import queue
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from . import _background as background
from . import _threads as threads
from ._app import App
from ._blocking import Client, Task, _clients
from ._config import Endpoint, FilePath
from ._engine import Engine
from ._grants import Tenure
from ._retry import Nodes
from ._signals import reraise_signal, suppress
from ._time import Duration, now, seconds
from ._worker import Worker
from .errors import Error, Permanent, Refused, Release, Retry

__all__ = ["Node"]
START_LIMIT = 60.0
POLL = 0.005
READY = re.compile(r'"fact":"ready".*"listen":"([^"]+)"')


class Node:
    """Runs an empty node for a `with` block. Meanwhile, every client in this process uses it, whatever its endpoints are.

    The program is `binary`, or else $COORD_BINARY, or else `coordd` on the PATH."""

    url: str
    client: Client

    def __init__(self, binary: FilePath | None = None) -> None:
        name = os.fspath(binary or os.environ.get("COORD_BINARY") or "coordd")
        if not (found := shutil.which(name)):
            raise Error(f"cannot find the program {name!r}; put coordd on the PATH, or set COORD_BINARY to its path")
        self._binary = found

    def __enter__(self) -> "Node":
        with ExitStack() as stack:
            # These variables would configure the node, or send child processes to a real cluster.
            variables = {name: os.environ.pop(name) for name in list(os.environ) if name.startswith("COORDD_")}
            stack.callback(lambda: os.environ.update(variables))
            self.url = os.environ["COORDD_ENDPOINTS"] = self._start(stack)
            stack.callback(lambda: os.environ.pop("COORDD_ENDPOINTS", None))
            stack.callback(setattr, Nodes, "redirect", Nodes.redirect)
            Nodes.redirect = Endpoint(self.url)
            stack.callback(_disconnect)
            self.client = Client(self.url)
            self.client.call("lease.revoke", {"id": str(self.client.call("lease.create")["lease"])})  # Now the level has risen.
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def _start(self, stack: ExitStack) -> str:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coordd-")))
        with open(directory / "log", "wb") as output:
            process = stack.enter_context(subprocess.Popen(
                [self._binary, "serve", "--data-dir", directory / "data", "--listen", "127.0.0.1:0", "--log-format", "json"],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output))
        stack.callback(process.kill)
        end = now() + START_LIMIT
        while process.poll() is None and now() < end:
            if ready := READY.search((directory / "log").read_text(errors="replace")):
                return f"http://{ready[1]}"
            time.sleep(POLL)
        raise Error(f"{self._binary} did not start: {(directory / 'log').read_text(errors='replace')}")

    def lose_lock(self, name: str) -> None:
        """Breaks a lock. Its holders in this process get their stop signal immediately, instead of at their next renewal."""
        lock = self.client.call("lock.get", {"name": name})
        if not (lock and lock["holders"]):
            raise Error(f"the lock {name!r} is not held")
        tokens = {holder["token"] for holder in lock["holders"]}
        self.client.call("lock.break", {"name": name})
        _signal(lambda tenure: name in tenure.names and tenure.token in tokens, "the test has broken the lock")

    def run_until_empty(self, tasks: App | str | Sequence[str], handler: Callable[[Task], Any] | None = None, *,
                        raise_errors: bool = True, timeout: Duration = 60) -> None:
        """Runs the tasks of an App, or of queues with `handler`, in this thread until none is ready or claimed.

        It does not wait for delays or backoffs. It then raises the first exception other than Retry, Release or Permanent."""
        if isinstance(tasks, App):
            with tasks._handler() as handler:
                errors = _drain(tasks.client, tasks.queues, handler, timeout)
        elif handler:
            errors = _drain(self.client, [tasks] if isinstance(tasks, str) else tasks, handler, timeout)
        else:
            raise TypeError("run_until_empty needs an App, or a queue and a handler")
        for error in errors:
            if raise_errors and not isinstance(error, (Retry, Release, Permanent)):
                raise error


def _signal(selected: Callable[[Tenure], bool], reason: str) -> None:
    for engine in list(Engine.instances):
        for tenure in filter(selected, engine.tenures.copy()):
            with suppress(RuntimeError):  # The loop is closed.
                tenure.lose(reason)
                engine.loop.call_soon_threadsafe(engine.drop, tenure)  # This also wakes up a loop in another thread.


def _disconnect() -> None:
    """Leftover renewals and releases must not reach the next node, where their tokens mean something else."""
    _signal(lambda _: True, "the test node has stopped")
    for client in list(_clients):
        client.close()  # It connects again at its next use.


def _has_work(client: Client, name: str) -> bool:
    try:
        state = client.call("queue.get", {"queue": name})
    except Refused as error:
        if error.code != "queue_not_found":
            raise
        return False
    return bool(state and state["ready"] + state["claimed"])


def _drain(client: Client, queues: Sequence[str], handler: Callable[[Task], Any], timeout: Duration) -> list[Exception]:
    """Handlers run in the caller's thread, where they see the test's mocks and its database transaction."""
    async def handle(tenure: Tenure) -> Any:
        future: concurrent.futures.Future[Any] = concurrent.futures.Future()
        jobs.put((tenure, future))
        return await asyncio.wrap_future(future)

    jobs: queue.Queue[tuple[Tenure, concurrent.futures.Future[Any]]] = queue.Queue()
    engine, errors, end = client._engine, [], now() + seconds(timeout)
    worker, stopped = Worker(engine, queues, handle, 1, None, None, 0, "wait"), threads.event()
    remote = background.Remote(engine.loop, worker.run(lambda: background.until_set(None)), stopped.set)
    try:
        remote.start()
        # A task that finishes during the first pass can unblock a task in a queue that was already checked.
        while not jobs.empty() or any(_has_work(client, name) for name in [*queues, *queues]):
            if now() > end:
                raise TimeoutError(f"the queues {', '.join(queues)} still have tasks after {seconds(timeout):g} s")
            with suppress(queue.Empty):
                tenure, future = jobs.get(timeout=POLL)
                try:
                    future.set_result(client._handle(handler, tenure))
                except Exception as error:
                    reraise_signal()
                    errors.append(error)
                    future.set_exception(threads.raisable(error))
    finally:
        remote.cancel()
        stopped.wait()
        background.wait(engine.loop, engine.settle())  # Undoing the last claims must not touch the test's next tasks.
    return errors
