"""`run.sh changed` lints the changed files, and runs the changed and the fastest tests."""

import re

import pytest

from tests.runner.conftest import COMMIT

CHANGED = "bash tests/run.sh changed"


@pytest.fixture(autouse=True)
def tests(project):
    project.add_tests("unit.fast quick compute", "unit.slow quick compute", "sim.first_seeds quick compute", "api.a quick nodes")
    project.append("tests/costs.txt", "unit.slow 5 5\nsim.first_seeds 5 9\n")
    project.append("build/tidy.linters.sh", 'cp "$TEST_CHANGED" build/linted\n')
    for name in "one", "two":
        project.add_pytest(name, "def test_a(): pass\n@pytest.mark." + "campaign\ndef test_b(): pass")
    assert project.run(f"git init -q && git add . && {COMMIT} && echo >>tests/test_one.py && {COMMIT} -a")[0] == 0


@pytest.mark.parametrize("command, files, selected", [
    (CHANGED, ["tests/test_one.py"], ["one"]),
    (f"echo >>tests/test_two.py; touch 'né w'; {CHANGED}", ["tests/test_two.py", "né w"], ["two"]),
    (f"echo >>tests/test_two.py; {CHANGED} HEAD~", ["tests/test_one.py", "tests/test_two.py"], ["one", "two"])])
def test_the_selection(project, command, files, selected):
    status, output = project.run(command)
    assert status == 0 and (project.top / "build/linted").read_text().splitlines() == files, output
    ran = re.findall(r'<testcase name="(.*?)"', (project.top / "build/reports/changed/tests.xml").read_text())
    assert set(ran) == {"unit.fast", "sim.first_seeds", *selected}


@pytest.mark.parametrize("name", ["tidy.linters", "unit.fast"])
def test_a_failure_fails_the_check(project, name):
    project.append(f"build/{name}.sh", "false")
    status, output = project.run(CHANGED)
    assert status == 1 and f"FAILED: {name}" in output, output


def test_an_unknown_commit_is_named(project):
    status, output = project.run(f"{CHANGED} nowhere")
    assert status == 1 and "nowhere" in output and "Traceback" not in output and not project.ran, output
