"""What becomes of the processes that a wrapper's command has started and not waited for."""

import os
import signal
import subprocess
from pathlib import Path
from typing import Callable

import pytest

from tests.clients.relay import Relay
from tests.support.client import alive, ended, pids
from tests.support.fake_servers import need_namespaces
from tests.support.node import Node, binary, until
from tests.support.wrappers import UNTIL_GO, enqueue, get

Start = Callable[..., subprocess.Popen[str]]
STOPPING = "stopping the processes that the command has left running"
LATE_FILTER = 'exec > >(text=$(cat); sleep 0.05; echo "$text"); echo sent'  # It writes after the script has exited.


def daemon(script: str, status: int = 0) -> list[str]:
    """Returns a command that exits when the script runs in a session of its own."""
    start = f'setsid sh -c "$0" >/dev/null 2>&1 & until [ -s pids ]; do sleep 0.01; done; exit {status}'
    return ["--", "sh", "-c", start, script]


@pytest.mark.parametrize("status", [0, 3])
@pytest.mark.parametrize("wrapper, renewal, end", [("elect db", "/renew", "/resign"), ("member web a", "/heartbeat", "/a?token")])
def test_a_daemon_is_stopped_before_the_grant_is_given_up(node: Node, client: Start, tmp_path: Path, wrapper: str, renewal: str,
                                                          end: str, status: int) -> None:
    with Relay(node.port) as relay:
        process = client(*wrapper.split(), "--ttl=6s", "--endpoints", relay.url,
                         *daemon(f"trap 'touch stopping' TERM; {UNTIL_GO}", status))
        try:
            left, = pids(tmp_path, 1)
            until(lambda: (tmp_path / "stopping").exists() or process.poll() is not None, "the daemon has received SIGTERM")
            assert process.poll() is None
            count = len(relay.matching(renewal))
            until(lambda: len(relay.matching(renewal)) > count, "the grant is renewed")
            assert not relay.matching(end)
        finally:
            (tmp_path / "go").touch()
        code, _, said = ended(process)
        assert code == status and said.count(STOPPING) == 1 and relay.matching(end) and not alive(left), said


def test_a_daemon_that_ignores_sigterm_is_killed(node: Node, client: Start, tmp_path: Path) -> None:
    code, _, said = ended(client("elect", "db", "--ttl=5m", "--grace=100ms", *daemon(f"trap '' TERM; {UNTIL_GO}")))
    survived = alive(pids(tmp_path, 1)[0])
    (tmp_path / "go").touch()
    assert code == 0 and "SIGKILL" in said and not survived and not get(node, "/v1/elections/db")["leader"]


@pytest.mark.parametrize("wrapper", ["lock job", "once job", "work jobs --tasks 1"])
def test_the_other_wrappers_leave_a_daemon_running(node: Node, client: Start, tmp_path: Path, wrapper: str) -> None:
    enqueue(node)
    assert ended(client(*wrapper.split(), "--ttl=5m", *daemon(UNTIL_GO))) == (0, "", "")
    os.kill(pids(tmp_path, 1)[0], signal.SIGKILL)


@pytest.mark.parametrize("status, stopping, field, expected", [
    (0, False, "result", "sent"), (0, True, "result", "sent"), (3, False, "error", "exit status 3; output: sent")])
def test_a_worker_waits_for_the_output_of_a_filter(node: Node, client: Start, tmp_path: Path, status: int, stopping: bool,
                                                   field: str, expected: str) -> None:
    task = enqueue(node)
    worker = client("work", "jobs", "--tasks=1", "--ttl=5m", "--", "bash", "-c", f"{LATE_FILTER}; {UNTIL_GO}; exit {status}")
    pids(tmp_path, 1)
    if stopping:
        worker.terminate()
        assert worker.stderr and "waiting up to" in worker.stderr.readline()
    (tmp_path / "go").touch()
    assert "warning" not in ended(worker)[2] and get(node, task)[field] == expected


def test_a_failed_check_waits_for_the_output_of_a_filter(node: Node, client: Start) -> None:
    check = f"bash -c '{LATE_FILTER}; exit 2'"
    client("member", "web", "a", "--ttl=3s", "--check-timeout=1m", "--check-output", "--check", check)
    reason = until(lambda: "exit" in (found := get(node, "/v1/groups/web/members/a").get("health_reason") or "") and found,
                   "the check has failed")
    assert reason == "exit status 2: sent"


@pytest.mark.parametrize("background", [UNTIL_GO, "yes"], ids=["silent", "endless"])
def test_a_daemon_that_inherits_the_output_does_not_block_a_worker(node: Node, client: Start, tmp_path: Path,
                                                                   background: str) -> None:
    task, script = enqueue(node), f"echo sent; ({background}) 2>&- &"
    try:
        code, _, said = ended(client("work", "jobs", "--tasks=1", "--ttl=1h", "--", "sh", "-c", script))
        assert code == 0 and "may be incomplete" in said and get(node, task)["result"].startswith("sent")
    finally:
        (tmp_path / "go").touch()


@pytest.mark.timing
@pytest.mark.parametrize("wrapper", ["elect db", "member web a"])
def test_a_log_filter_and_a_health_check_end_without_a_message(client: Start, tmp_path: Path, wrapper: str) -> None:
    script = "exec > >(sleep 0.05; sort >sorted); until [ -e checking ]; do sleep 0.01; done; echo last line"
    process = client(*wrapper.split(), "--ttl=6s", "--check", "touch checking; sleep 100", "--", "bash", "-c", script)
    assert ended(process) == (0, "", "") and (tmp_path / "sorted").read_text() == "last line\n"


@pytest.mark.parametrize("hide", [["-rm", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"], ["-rpf"]],
                         ids=["missing", "of_another_namespace"])
def test_no_grant_is_requested_for_a_command_without_proc(node: Node, client: Start, hide: list[str]) -> None:
    need_namespaces(*hide)
    with Relay(node.port) as relay:
        for wrapper in "lock job", "elect job", "once job --at-most-once", "work jobs --wait 0s", "member web a":
            process = client(*hide, binary(), *wrapper.split(), "--endpoints", relay.url, "--", "echo", "ran", program="unshare")
            code, out, said = ended(process)
            assert (code, out) == (125, "") and "mount /proc" in said and not relay.matching("/"), wrapper
    piped = client(*hide, binary(), "lock", "job", "--pipe", program="unshare", stdin=subprocess.PIPE)
    assert piped.stdout and int(piped.stdout.readline()) > 0 and ended(piped)[0] == 0
