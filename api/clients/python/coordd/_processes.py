"""Runs task handlers in child processes. Unlike a thread, a process can be killed when it hangs or loses its task."""

import math
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from multiprocessing import Pipe
from typing import Any

from ._child import MIRRORED, reaction_time
from ._grants import Tenure
from ._threads import log
from ._time import now
from ._worker import Described
from .errors import Error, Release

POLL = 0.05
EXIT_LIMIT = 2.0  # How long idle children may run their exit handlers.


class Child:
    def __init__(self, target: str) -> None:
        self.pipe, theirs = Pipe()
        with theirs:  # In its own session, the child misses the terminal's Ctrl-C, and can be killed with its descendants.
            self.process = subprocess.Popen([sys.executable, "-u", "-m", "coordd._child", target, str(theirs.fileno())],
                                            stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()], start_new_session=True)
        self.killed = False

    def kill(self) -> str:
        """Returns how the process ended."""
        if not self.killed:
            self.killed = True
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self.process.pid, signal.SIGKILL)
        code = self.process.wait()
        return f"was killed by signal {-code}" if code < 0 else f"exited with status {code}"

    def run(self, tenure: Tenure) -> Any:
        """Returns the handler's result or exception."""
        claim: Any = tenure.name, tenure.arguments, tenure.data, tenure.renewed_at, tenure.pin
        sent, kill_at, reaction = None, math.inf, reaction_time(tenure)
        with suppress(EOFError, OSError):
            while self.process.poll() is None and now() < kill_at:
                if not tenure.valid():
                    kill_at = min(kill_at, now() + reaction)
                state = {name: getattr(tenure, name) for name in MIRRORED}, tenure.asked_to_yield, tenure.reason
                if state != sent:
                    self.pipe.send((claim, state))
                    claim, sent = None, state
                if self.pipe.poll(min(POLL, reaction / 4)):
                    outcome, reason = self.pipe.recv()
                    self.pipe.send(None)
                    if reason:
                        tenure.lose(reason)
                    return outcome
        ending = self.kill()
        if not tenure.valid():
            log.warning("the handler of task %s ignores its stop signal; its process was killed", tenure.name)
        return Described(f"the handler's process {ending}")


class Children:
    """One child for each slot of a worker. A slot is withheld while its child starts, so no task waits for imports."""

    def __init__(self, target: str, withhold: Callable[[int], object], stop: threading.Event) -> None:
        self._target, self._withhold, self._stop = target, withhold, stop
        self._all: set[Child] = set()
        self._idle: list[Child] = []
        self.error: Error | None = None

    def add(self) -> None:
        self._withhold(1)
        if not self._stop.is_set():
            threading.Thread(target=self._start, name="coordd-child", daemon=True).start()

    def _start(self) -> None:
        child = None
        try:
            self._all.add(child := Child(self._target))
            child.pipe.recv()
        except (EOFError, OSError) as error:
            if not self._stop.is_set():
                self.error = Error(f"a child process could not start: {'it ' + child.kill() if child else error}")
                self._stop.set()
            return
        self._idle.append(child)
        self._withhold(-1)

    def run(self, tenure: Tenure) -> Any:
        child = self._idle.pop()
        if child.process.poll() is None:
            outcome = child.run(tenure)
        else:  # The task is not to blame.
            log.warning("an idle child process %s", child.kill())
            outcome = Release()
        if child.killed:
            self._all.discard(child)
            child.pipe.close()
            self.add()
        else:
            self._idle.append(child)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    def close(self) -> None:
        self._stop.set()
        idle, end = self._idle.copy(), now() + EXIT_LIMIT
        for child in self._all.difference(idle):
            child.kill()
        for child in idle:
            child.pipe.close()
        for child in idle:
            with suppress(subprocess.TimeoutExpired):
                child.process.wait(max(end - now(), 0))
            child.kill()
