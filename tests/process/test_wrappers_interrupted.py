"""Work that a wrapper has interrupted is not recorded as finished, even if its command exits with 0."""

import os
import signal
import subprocess
from pathlib import Path
from typing import Callable

import pytest

from tests.support.client import alive, ended, keeper_of, pids
from tests.support.node import Node, until
from tests.support.wrappers import UNTIL_GO, enqueue, get

Start = Callable[..., subprocess.Popen[str]]
OBEDIENT = ["--", "sh", "-c", f"trap 'exit 0' TERM INT HUP; {UNTIL_GO}"]
WAYS = {"SIGTERM": signal.SIGTERM, "SIGINT": signal.SIGINT, "SIGHUP": signal.SIGHUP, "SIGKILL": signal.SIGKILL,
        "group": signal.SIGTERM}


def interrupt(client: Start, directory: Path, way: str, command: str) -> tuple[int, str]:
    """Returns the exit code and the messages. A test that runs in the background inherits ignored signals."""
    def reset_signals() -> None:
        for number in signal.SIGINT, signal.SIGHUP:
            signal.signal(number, signal.SIG_DFL)

    wrapper = client(*command.split(), "--ttl=1h", *OBEDIENT, start_new_session=True, preexec_fn=reset_signals)
    pids(directory, 1)
    (os.killpg if way == "group" else os.kill)(wrapper.pid, WAYS[way])
    code, _, said = ended(wrapper)
    return code, said


def assert_returned(node: Node, path: str) -> None:
    task = get(node, path)
    assert (task["state"], task["releases"], task["failures"], task["losses"]) == ("ready", 1, 0, 0)


@pytest.mark.parametrize("way, grace", [("SIGTERM", "0s"), ("SIGTERM", "10ms"), ("SIGINT", "1h"), ("SIGHUP", "1h"),
                                        ("SIGKILL", "1h"), ("group", "1h")])
def test_an_interrupted_task_keeps_its_attempts(node: Node, client: Start, tmp_path: Path, way: str, grace: str) -> None:
    task = enqueue(node, max_attempts=1)
    assert interrupt(client, tmp_path, way, f"work jobs --grace {grace}")[0] == -WAYS[way]
    assert_returned(node, task)
    assert ended(client("work", "jobs", "--tasks=1", "--", "true"))[0] == 0 and get(node, task)["state"] == "done"


def test_a_worker_lets_its_task_finish_by_default(node: Node, client: Start, tmp_path: Path) -> None:
    task = enqueue(node)
    worker = client("work", "jobs", "--", "sh", "-c", f"{UNTIL_GO}; echo finished")
    pids(tmp_path, 1)
    worker.terminate()
    assert worker.stderr and "waiting up to 20" in worker.stderr.readline()
    (tmp_path / "go").touch()
    assert ended(worker)[0] == -signal.SIGTERM and get(node, task)["result"] == "finished"


def test_a_second_signal_ends_the_wait(node: Node, client: Start, tmp_path: Path) -> None:
    task = enqueue(node, max_attempts=1)
    worker = client("work", "jobs", "--ttl=1h", "--grace=1h", *OBEDIENT)
    pids(tmp_path, 1)
    worker.terminate()
    assert worker.stderr and "a second signal" in worker.stderr.readline()
    worker.terminate()
    assert ended(worker)[0] == -signal.SIGTERM
    assert_returned(node, task)


def test_a_task_that_finishes_before_the_signal_is_forwarded_is_done(node: Node, client: Start, tmp_path: Path) -> None:
    task = enqueue(node)
    worker = client("work", "jobs", "--ttl=1h", "--grace=0s", *OBEDIENT)
    command, = pids(tmp_path, 1)
    keeper = keeper_of(worker)
    os.kill(keeper, signal.SIGSTOP)
    worker.terminate()
    (tmp_path / "go").touch()
    until(lambda: not alive(command), "the command has finished")
    os.kill(keeper, signal.SIGCONT)
    assert ended(worker)[0] == -signal.SIGTERM and get(node, task)["state"] == "done"


@pytest.mark.parametrize("way, expected", [("SIGTERM", 143), ("SIGINT", -2), ("SIGHUP", 129), ("SIGKILL", -9), ("group", 143)])
def test_an_interrupted_job_runs_again(client: Start, tmp_path: Path, way: str, expected: int) -> None:
    code, said = interrupt(client, tmp_path, way, "once job")
    # If the command ends before the wrapper takes the group's signal, that signal ends the wrapper. A shell shows 143 for both.
    if (way, code) != ("group", -signal.SIGTERM):
        assert code == expected and (way == "SIGKILL" or "not recorded as done" in said)
    assert ended(client("once", "job", "--wait=0s", "--", "echo", "again")) == (0, "again\n", "")


def test_an_interrupted_job_with_at_most_once_has_failed(client: Start, tmp_path: Path) -> None:
    assert interrupt(client, tmp_path, "SIGTERM", "once job --at-most-once")[0] == 143
    code, out, said = ended(client("once", "job", "--", "echo", "again"))
    assert (code, out) == (125, "") and "without completing it" in said
