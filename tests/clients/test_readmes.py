"""Runs the examples in the README of each registered library, and compares what they print."""

import re
import subprocess

import pytest

from tests.clients.driver import LANGUAGES, environment, missing_tools, together
from tests.support.node import Node


@pytest.mark.parametrize("name", LANGUAGES)
def test_the_examples_run(name, tmp_path):
    if reason := missing_tools(name):
        pytest.skip(reason)
    language = LANGUAGES[name]
    pattern = rf"^```{language.FENCE}\n(.*?)^```\n(?:\n?```text\n(.*?)^```\n)?"
    blocks = re.findall(pattern, language.README.read_text(), re.S | re.M)
    assert blocks, f"{language.README} has no examples"
    (tmp_path / "examples").mkdir()
    commands = language.examples(tmp_path / "examples", [source for source, _ in blocks])

    def run(command, source, output):
        done = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=120, check=False,
                              env=environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}"))
        assert done.returncode == 0 and done.stdout == (output or done.stdout), f"{source}\n{done.stdout}\n{done.stderr}"

    with Node(tmp_path / "node") as node:
        together(*(lambda each=each: run(each[0], *each[1]) for each in zip(commands, blocks, strict=True)))
