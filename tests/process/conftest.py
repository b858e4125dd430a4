import os
import subprocess

import pytest

from tests.support.cluster import free_ports
from tests.support.node import Node, binary


@pytest.fixture
def node(tmp_path):
    """A fresh node that is running; killed afterwards if the test leaves it so.

    Its port is outside the ephemeral range, so no connection of another test can take the port during a restart.
    """
    running = Node(tmp_path, "--listen", f"127.0.0.1:{free_ports(1)[0]}")
    try:
        yield running.start()
        if running.process.poll() is None:
            assert running.stop() == 0, running.log_text()
    finally:
        running.kill9()


@pytest.fixture
def run(tmp_path):
    """Runs the program until it ends by itself: (exit code, what it said on standard error)."""

    def run_program(*arguments, environment=None, limit_s=120.0):
        clean = {k: v for k, v in os.environ.items() if not k.startswith("COORDD_")}
        done = subprocess.run([binary()] + [str(a) for a in arguments], env=clean | (environment or {}), cwd=tmp_path,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              timeout=limit_s, check=False)
        return done.returncode, done.stderr

    return run_program


@pytest.fixture
def client(node, tmp_path):
    """Starts `coordd ARGUMENTS...`, or another program, against the node; kills what the test leaves."""
    started = []

    def start(*arguments, program=None, environment=None, **options):
        clean = {k: v for k, v in os.environ.items() if not k.startswith("COORD")}
        clean |= {"COORDD": binary(), "COORDD_ENDPOINTS": f"http://127.0.0.1:{node.port}"} | (environment or {})
        defaults = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        started.append(subprocess.Popen([program or binary(), *map(str, arguments)], env=clean, cwd=tmp_path,
                                        **defaults | options))
        return started[-1]

    yield start
    for process in started:
        if process.poll() is None:
            process.kill()
        process.communicate(timeout=60)
