"""A child process of `python -m coordd worker --processes`. It runs one task at a time, while its parent renews the claim."""

import faulthandler
import importlib
import json
import logging
import os
import queue
import signal
import sys
import threading
import traceback
from contextlib import suppress
from multiprocessing.connection import Connection
from typing import Any

from ._app import App
from ._grants import Tenure
from ._signals import handling_stop
from ._threads import printed
from ._time import now
from ._wire import to_json
from ._worker import Described, describe, unstorable
from .errors import Permanent, Release, Retry

MIRRORED = ("ttl", "renewed_at", "stop_at", "limit", "limit_reason")  # Both processes read the same clock.


class NoApp(Exception):
    """The command line does not name an App."""


def load(target: str) -> App:
    """Imports MODULE or MODULE:NAME."""
    path, _, name = target.partition(":")
    if not all(path.split(".")) or "/" in path:
        raise NoApp(f"{path!r} is not the name of a module; use a name such as shop.tasks")
    try:
        module = importlib.import_module(path)
    except ModuleNotFoundError as error:
        if not f"{path}.".startswith(f"{error.name}."):
            raise
        raise NoApp(f"there is no module named {path!r}") from None
    # Unlike isinstance(), type() does not evaluate the lazy proxies of web frameworks.
    apps: set[App] = {value for key, value in vars(module).items() if issubclass(type(value), App) and name in ("", key)}
    if len(apps) != 1:
        raise NoApp(f"{path} has several apps; choose one with {path}:NAME" if apps else f"found no coordd.App in {target}")
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    return apps.pop()


def reaction_time(tenure: Tenure) -> float:
    """How long a child may keep running after the stop signal. Twice this time fits before the claim ends."""
    return min(0.5, tenure.ttl / 20, float(tenure.data["timeout_ms"]) / 20_000 or 0.5)


def _portable(error: BaseException) -> Exception:
    """The application's own exceptions may not survive pickling."""
    if isinstance(error, Retry):
        return Retry(printed(error), after=error.after)
    if isinstance(error, Release):
        return Release(delay=error.delay)
    portable = Permanent(printed(error)) if isinstance(error, Permanent) else Described(*describe(error))
    portable.add_note("In the child process:\n" + "".join(traceback.format_exception(error)).rstrip())
    return portable


def _as_json(result: Any) -> Any:
    try:
        return json.loads(to_json(result))
    except (TypeError, ValueError, RecursionError) as error:
        raise unstorable(error) from error


def _follow(parent: Connection, tasks: queue.Queue[Tenure | None]) -> None:
    """Mirrors the parent's view of the claim, and ends this process and its children when the parent has ended."""
    tenure = None
    with suppress(EOFError, OSError):
        while True:
            if (message := parent.recv()) is None:
                tenure = None
                faulthandler.cancel_dump_traceback_later()
                continue
            claim, (times, asked_to_yield, reason) = message
            tenure = tenure or Tenure("task", *claim)
            vars(tenure).update(times)
            # This watchdog needs neither the parent, which may be frozen, nor the interpreter lock.
            left = min(tenure.stop_at, tenure.limit) + 1.5 * reaction_time(tenure) - now()
            faulthandler.dump_traceback_later(max(left, 0.001), file=2, exit=True)
            if asked_to_yield:
                tenure.ask_to_yield()
            if reason:
                tenure.lose(reason)
            if claim:
                tasks.put(tenure)
    if tenure:
        os.killpg(os.getpid(), signal.SIGKILL)
    tasks.put(None)


def main(target: str, descriptor: int) -> None:
    os.set_inheritable(descriptor, False)
    parent, app = Connection(descriptor), load(target)
    tasks: queue.Queue[Tenure | None] = queue.Queue()
    threading.Thread(target=_follow, args=(parent, tasks), daemon=True).start()
    with app._handler() as handler, suppress(OSError):
        parent.send(None)
        while tenure := tasks.get():
            try:
                outcome = _as_json(app.client._handle(handler, tenure))
            except BaseException as error:
                outcome = _portable(error)
            # A renewal may have reached this process too late, and then the handler has seen a stop signal.
            parent.send((outcome, tenure.reason))
            tenure.lose("the attempt has ended")


if __name__ == "__main__":
    with handling_stop(lambda *_: None):  # A supervisor may signal every process, but the parent leads the shutdown.
        main(sys.argv[1], int(sys.argv[2]))
