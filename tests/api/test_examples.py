"""The examples in deploy/examples do what they say, against a node of their own. (Those for several nodes: tests/cluster.)"""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.clients.drivers.register_python import LIBRARY
from tests.support.node import binary

EXAMPLES = Path(__file__).resolve().parents[2] / "deploy" / "examples"


def run(node, *command):
    url = f"http://localhost:{node.port}"
    path = f"{Path(binary()).resolve().parent}:{os.environ['PATH']}"
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False,
                          env=os.environ | {"COORDD_ENDPOINTS": url, "PATH": path, "PYTHONPATH": str(LIBRARY)})
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_a_transfer_is_done_by_both_banks_or_by_none(own_node):
    node = own_node()
    for block in range(9):  # more commits of others than a page of their list has, before those of the banks
        begin = [{"op": "commit.begin", "name": f"others-{block}-{i}", "participants": ["shop"]} for i in range(128)]
        assert node.request("POST", "/v1/txn", {"then": begin})[0] == 200
    said = run(node, sys.executable, EXAMPLES / "bank" / "demo.py")
    assert re.search(r"of 40 transfers were done, .* all 400 are there", said)


@pytest.mark.timing
def test_a_nightly_job_runs_once_though_a_host_dies(own_node):
    said = run(own_node(), "sh", EXAMPLES / "nightly" / "demo.sh")
    assert said.count("begins") == 2 and said.count("has done it") == 1
