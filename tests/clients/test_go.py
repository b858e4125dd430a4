"""Runs the Go library's own tests against a node."""

import subprocess

import pytest

from tests.clients.driver import environment, missing_tools
from tests.clients.drivers.register_go import LIBRARY
from tests.support.go import go
from tests.support.node import Node, binary

pytestmark = pytest.mark.skipif(bool(missing_tools("go")), reason=missing_tools("go"))


def test_the_go_tests_pass(tmp_path):
    go("test", "-c", "-vet=off", "-o", tmp_path / "tests", ".", cwd=LIBRARY)
    with Node(tmp_path / "node") as node:
        done = subprocess.run([tmp_path / "tests", "-test.v", "-test.timeout=4m"], capture_output=True, text=True, timeout=300,
                              errors="replace", cwd=LIBRARY,
                              env=environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}", COORD_BINARY=binary()))
    assert done.returncode == 0 and "--- SKIP" not in done.stdout, done.stdout + done.stderr


def test_the_tracing_module():
    assert "--- PASS" in go("test", "-v", "-vet=off", "-count=1", cwd=LIBRARY / "coorddotel", COORD_BINARY=binary())
