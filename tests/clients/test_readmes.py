"""Runs the examples in the README of each registered library and in the project's README, and compares what they print."""

import re
import subprocess

import pytest

from tests.clients.driver import LANGUAGES, environment, missing_tools, together
from tests.support.node import TOP, Node, binary


@pytest.mark.parametrize("name", LANGUAGES)
def test_the_examples_run(name, tmp_path):
    if reason := missing_tools(name):
        pytest.skip(reason)
    language = LANGUAGES[name]
    pattern = rf"^```{language.FENCE}\n(.*?)^```\n(?:\n?```text\n(.*?)^```\n)?"
    blocks = re.findall(pattern, language.README.read_text(), re.S | re.M)
    assert blocks, f"{language.README} has no examples in {name}"
    first_lock, = re.findall(pattern, (TOP / "api/clients/README.md").read_text(), re.S | re.M)
    blocks.append(first_lock)
    (tmp_path / "examples").mkdir()
    commands = language.examples(tmp_path / "examples", [source for source, _ in blocks])

    def run(command, source, output):
        done = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=120, check=False,
                              env=environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}", COORD_BINARY=binary()))
        assert done.returncode == 0 and done.stdout == (output or done.stdout), f"{source}\n{done.stdout}\n{done.stderr}"

    with Node(tmp_path / "node") as node:
        together(*(lambda each=each: run(each[0], *each[1]) for each in zip(commands, blocks, strict=True)))


def test_the_projects_python_example_runs_as_written_in_a_clone(tmp_path):
    script, = re.findall(r"^```bash\n([^`]*import coordd[^`]*)^```", (TOP / "README.md").read_text(), re.M)
    with Node(tmp_path) as node:
        variables = {"PATH": "/usr/bin", "PYTHONDONTWRITEBYTECODE": "1", "COORDD_ENDPOINTS": f"http://127.0.0.1:{node.port}"}
        output = subprocess.check_output(["bash", "-ec", script], cwd=TOP, env=variables, text=True, timeout=120)
    assert re.fullmatch(r"working with fencing token \d+\n", output)
