"""Checks that a program takes a lock with an installed client library."""

import subprocess

import pytest

from tests.clients.driver import environment
from tests.support.manual_programs import source_of
from tests.support.node import Node


def run(*command, cwd, **variables):
    done = subprocess.run(command, cwd=cwd, env=environment(**variables), capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def program(fence):
    return source_of("job", fence)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as running:
        yield running


@pytest.fixture
def takes_a_lock(node, tmp_path):
    def holds():
        return {hold["token"]: hold["reason"] for hold in node.request("GET", "/v1/locks/billing")[2].get("history", [])}

    def check(*command, **variables):
        before = holds()
        output = run(*command, cwd=tmp_path, COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}", **variables)
        assert output.split() == ["collect", "charge", "notify"]
        assert [reason for token, reason in holds().items() if token not in before] == ["released"]  # Old holds drop out.

    return check
