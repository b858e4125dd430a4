"""The first release kept the quotes and comments around a value. Its data is still found with the same settings."""

import pytest

from tests.support.node import Node, until
from tests.support.releases import FIRST_RELEASE, SHIPPED, needs_released, run

VARIABLES = [{"DATA_DIR": '"state"'}, {"DATA_DIR": "'state'"}, {"DATA_DIR": "state # x"}, {"DATA_DIR": "state "},
             {"DATA_DIR": "“state”"}, {"NAME": "'n1'"}, {"NAME": "n1\r"}]
LINES = ["data-dir = state  # where it is kept", 'data-dir = "state"', "data-dir = 'state'  # text", "data-dir = “state”",
         'data-dir = "state', 'data-dir = state"', "data-dir = it's", "data-dir = 'a' b", "data-dir = state\u00a0",
         "data-dir = #1", "data-dir = a=b", "name = 'n1'", "name = “n1”", "name = 'n1", "name = n1\u00a0", "name = #1"]

pytestmark = needs_released


def holds(node, program, method, *statuses):
    """Started with that program, it takes the key, or has it."""
    with run(program, node.start):
        body = "1" if method == "PUT" else None
        until(lambda: node.request(method, "/v1/kv/kept", body)[0] in statuses, "the key is there")


def upgraded(directory, *flags, **variables):
    node = Node(directory, *flags, environment={f"COORDD_{name}": value for name, value in variables.items()})
    node.data = None  # where the settings say, or coordd-data
    holds(node, FIRST_RELEASE, "PUT", 201)
    holds(node, SHIPPED, "GET", 200)


@pytest.mark.parametrize("variables", VARIABLES, ids=str)
def test_variables(tmp_path, variables):
    upgraded(tmp_path, **variables)


@pytest.mark.parametrize("line", LINES, ids=repr)
def test_lines_of_a_file(tmp_path, line):
    (tmp_path / "settings").write_text(line)
    upgraded(tmp_path, "--config", "settings")
