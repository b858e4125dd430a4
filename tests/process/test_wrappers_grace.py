"""A wrapper keeps its grant while it stops its command voluntarily."""

import subprocess
from pathlib import Path
from typing import Callable

import pytest

from tests.clients.relay import Relay, response
from tests.support.client import alive, ended, pids
from tests.support.node import Node, until
from tests.support.wrappers import UNTIL_GO

Start = Callable[..., subprocess.Popen[str]]
SLOW = f"trap 'touch stopping' TERM; {UNTIL_GO}; touch flushed"


@pytest.mark.parametrize("cause", ["yield", "check", "signal"])
def test_renewals_continue_until_the_command_has_stopped(node: Node, client: Start, tmp_path: Path, cause: str) -> None:
    """The outer shell dies at SIGTERM. Four renewals take longer than both the TTL and the default grace period."""
    with Relay(node.port) as relay:
        check = ["--check", "false"] if cause == "check" else []
        old = client("elect", "db", "--ttl=12s", "--grace=1h", *check, "--endpoints", relay.url, "--",
                     "sh", "-c", 'sh -c "$0"; :', SLOW)
        pids(tmp_path, 1)
        new = client("elect", "db", "--ttl=5m", "--", "test", "-e", "flushed")
        if cause == "yield":
            node.request("POST", "/v1/elections/db/yield")
        if cause == "signal":
            old.terminate()
        until((tmp_path / "stopping").exists, "the command has received SIGTERM", pause_s=0.1)
        count = len(relay.matching("/renew")) + (4 if cause == "yield" else 1)
        until(lambda: len(relay.matching("/renew")) >= count, "more renewals", pause_s=0.1)
        (tmp_path / "go").touch()
        code, _, said = ended(old)
        assert code == (143 if cause == "signal" else 120) and "SIGKILL" not in said and ended(new)[0] == 0
        assert cause == "signal" or cause in said


@pytest.mark.parametrize("grace", ["0s", "200ms"])
def test_the_end_of_the_grace_period_is_reported(client: Start, tmp_path: Path, grace: str) -> None:
    wrapper = client("lock", "a", "--ttl=5m", "--grace", grace, "--", "sh", "-c", SLOW)
    pids(tmp_path, 1)
    wrapper.terminate()
    assert ended(wrapper) == (137, "", "coordd lock: sent SIGKILL, because the command did not stop within the grace period\n")


def test_the_grace_period_does_not_outlast_the_lease(node: Node, client: Start, tmp_path: Path) -> None:
    with Relay(node.port) as relay:
        wrapper = client("lock", "a", "--ttl=6s", "--grace=1h", "--endpoints", relay.url, "--", "sh", "-c", 'sh -c "$0"; :', SLOW)
        command, = pids(tmp_path, 1)
        wrapper.terminate()
        relay.rule = lambda _: response(503, "no_leader", True)
        assert "SIGKILL, because the command did not stop in time" in ended(wrapper)[2] and not alive(command)
