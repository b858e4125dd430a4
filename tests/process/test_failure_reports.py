"""The report of a failed test describes the nodes that the test used (tests/conftest.py)."""

import re
import subprocess
import sys

import pytest

from tests.support.node import TOP

FAILING_TESTS = """
import signal

import pytest

from tests.support.node import Node


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("any") / "shared") as node:
        yield node
    assert False


@pytest.fixture
def broken(tmp_path):
    Node(tmp_path / "broken", "--no-such-flag").start()


def test_passes(shared, tmp_path):
    with Node(tmp_path / "unrelated"):
        pass


def test_setup(broken):
    pass


def test_call(shared, tmp_path):
    with Node(tmp_path / "crashed") as crashed, Node(tmp_path / "restarted") as restarted:
        crashed.signal(signal.SIGKILL)
        crashed.wait_exit()
        restarted.stop()
        restarted.start()
        assert False


def test_teardown():
    pass
"""


@pytest.fixture(scope="module")
def reports(tmp_path_factory):
    """Runs the tests above and returns {test: {node: what the report says about the node}}."""
    directory = tmp_path_factory.mktemp("reports")
    (directory / "test_failing.py").write_text(FAILING_TESTS)
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-p", "tests.conftest", "--basetemp", directory / "tmp",
                           directory], cwd=TOP, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    return {test: pairs(r"^-+ node \S+/(\w+) -+$", text) for test, text in pairs(r"^_+ .*(test_\w+) _+$", done.stdout).items()}


def pairs(heading, text):
    parts = re.split(heading, text, flags=re.M)
    return dict(zip(parts[1::2], parts[2::2]))


def test_a_failed_call_shows_its_own_and_the_shared_nodes(reports):
    nodes = reports["test_call"]
    assert set(nodes) == {"shared", "crashed", "restarted"}
    assert "status: running" in nodes["shared"] and "fact=ready" in nodes["shared"]
    assert "status: ended by SIGKILL" in nodes["crashed"] and " serve --data-dir " in nodes["crashed"]
    assert "status: killed by the test" in nodes["restarted"] and nodes["restarted"].count("fact=ready") == 2


def test_a_failed_setup_shows_the_node_that_did_not_start(reports):
    broken = reports["test_setup"]["broken"]
    assert "--no-such-flag" in broken and re.search("status: exited with [1-9]", broken)


def test_a_failed_teardown_shows_the_node_of_the_fixture(reports):
    assert set(reports["test_teardown"]) == {"shared"}
    assert "status: exited with 0" in reports["test_teardown"]["shared"]
