""".ci/run succeeds only if every test ran, or was skipped for a listed reason."""

import re
import shutil
import subprocess

import pytest

from tests.runner.catalog import configured
from tests.support.node import TOP

TESTS = ("unit.a quick compute", "api.limits quick nodes", "cluster.released.a full compute", "cluster.a full nodes",
         "tidy.a full compute", "fuzz.a full compute", "cluster.a.timing full timing", "long campaign nodes",
         "tool.a full compute", "unit.slow quick compute", "sim.seeds full compute")
CMOCKA = """#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
static void needs_root(void **state) { skip(); }
int main(void) { struct CMUnitTest all[] = {cmocka_unit_test(needs_root)}; return cmocka_run_group_tests(all, 0, 0); }
"""


@pytest.fixture(autouse=True)
def tests(project):
    project.add_tests(*TESTS)
    project.append("tests/long.txt", "unit.slow\n")
    project.append("CMakeLists.txt", "set_property(TEST unit.a APPEND PROPERTY LABELS threads)\n")


def test_each_test_runs_once_and_only_computation_accompanies_the_timing_tests_even_after_a_failure(project):
    project.append("build/cluster.a.sh", "false")
    status, output = project.run("bash .ci/run")
    assert (status, output.splitlines()[-1]) == (1, "16 passed, 1 failed"), output
    assert len(set(project.ran)) == len(project.ran) == 17
    assert project.ran[:2] == ["build tidy.linters", "build tidy.clang_tidy"]
    assert [each for each in project.ran if not re.search(" (sim|unit)", each)][-1] == "build cluster.a.timing"


def test_a_complaint_of_a_linter_ends_the_run_before_the_build(project):
    project.append("build/tidy.linters.sh", "echo a complaint; false")
    status, output = project.run("bash .ci/run")
    assert (status, project.ran) == (1, ["build tidy.linters"]) and "a complaint" in output, output
    assert output.endswith("0 passed, 1 failed\n") and not list(project.top.glob("build/reports/*/build.log"))


def test_a_selection_without_tests_and_a_missing_program_fail(project):
    project.append("CMakeLists.txt", 'set_property(TEST unit.a PROPERTY LABELS quick compute)\n')
    project.append("CMakeLists.txt", "add_tier_test(b full nodes absent)\n")
    status, output = project.run("bash tests/run.sh full")
    assert status == 1 and "no test of build-tsan" in output and "has not been built" in output, output


def test_measured_costs_decide_what_runs_together(project):
    project.add_tests("cluster.fleet.timing full timing", "new.timing full timing")
    project.append("tests/costs.txt", "cluster.a 40 30\napi.limits 9 0\ncluster.a.timing 10 4\ncluster.fleet.timing 10 1\n")
    assert project.run("bash tests/run.sh full")[0] == 0
    queued = {test.name: test.properties for queue in ("nodes", "timing")
              for test in configured(project.top / "build/reports/full" / queue)}
    assert [queued[name]["PROCESSORS"] for name in ("cluster.a", "asan/api.limits", "cluster.a.timing")] == [15, 10, 16]
    assert {name for name in queued if queued[name].get("RUN_SERIAL")} == {"cluster.fleet.timing", "new.timing"}

    assert project.run("/usr/bin/python3 -B -m tests.runner.costs build/reports/full")[0] == 0
    assert set(re.findall(r"(?m)^(\S+) \d+ [\d.]+$", (project.top / "tests/costs.txt").read_text())) == {*queued, "fuzz.a"}


def test_all_missing_prerequisites_are_named_before_anything_is_installed(project):
    project.append("tests/runner/prerequisites.sh", (TOP / "tests/runner/prerequisites.sh").read_text())
    project.append("tests/released/versions.txt", "0123abcd\n")
    project.append("deploy/setup.sh", "echo installing")
    for program in "bash", "dirname":
        (project.top / "build" / program).symlink_to(shutil.which(program))
    status, output = project.run('ulimit -n 1000; PATH="$PWD/build" bash .ci/run')
    assert status == 1 and output.endswith("0 passed, 1 failed\n") and "installing" not in output and not project.ran, output
    assert all(missing in output for missing in ("micromamba", "git history", "namespaces", "open files")), output

    (project.top / "build/micromamba").symlink_to(shutil.which("true"))
    assert "micromamba" not in project.run('PATH="$PWD/build" bash .ci/run')[1]


def test_the_quick_tier_leaves_out_long_tests_and_keeps_the_flags_of_the_quickstart(project):
    status, output = project.run("env -u TEST_WERROR bash tests/run.sh")
    assert status == 0 and sorted(project.ran) == ["build api.limits", "build unit.a"], output
    assert "WERROR" not in (project.top / "build/CMakeCache.txt").read_text()


def test_every_kind_of_skip_fails_until_it_is_listed(project):
    project.add_pytest("case", "def test_a(): pytest.skip('no tool')\ndef test_b(): pytest.skip('no right')")
    project.add_pytest("module", "pytest.importorskip('absent', reason='no module')")
    project.add_pytest("empty", "")
    project.add_pytest("expected", "def test_a(): pytest.xfail('a known fault')")
    project.add_pytest("elsewhere", "@pytest.mark." + "campaign\ndef test_a(): pass")
    subprocess.run(["cc", "-xc", "-", "-lcmocka", "-o", project.top / "build/cmocka"], input=CMOCKA, text=True, check=True)
    project.append("build/tool.a.sh", "build/cmocka")
    project.append("build/cluster.a.sh", "echo SKIPPED: no history")
    project.append("CMakeLists.txt", "set_tests_properties(cluster.a PROPERTIES SKIP_REGULAR_EXPRESSION ^SKIPPED)\n")
    project.append("tests/skips.txt", "# A comment\n*des  case  no right\ntiming case no tool\nnodes other no tool\n")
    unlisted = {"nodes case no tool", "nodes module no module", "nodes empty no reason was given", "nodes tool.a needs_root",
                "nodes expected a known fault", "nodes cluster.a no history"}

    status, output = project.run("bash .ci/run")
    assert status == 1 and output.endswith(" 6 failed, 1 skipped\n"), output
    assert {line.partition("(1): ")[2] for line in output.splitlines() if "not on the list" in line} == unlisted
    assert "Skipped (1): nodes case no tool" in output and " 0 failed, 7 skipped" in output  # run.sh only reports them.

    project.append("tests/skips.txt", "\n".join(unlisted))
    status, output = project.run("bash .ci/run")
    assert status == 0 and output.endswith(" 0 failed, 7 skipped\n"), output


def test_a_file_without_a_test_and_a_test_without_a_step_fail(project):
    files = "tests/new/test_a.py", "tests/unit/a/b/test_a.c", "tests/fuzz/fuzz_a.c", "tests/script/a.script"
    for name in files:
        project.append(name, "")
    project.add_tests("forgotten quick timing")
    status, output = project.run("bash .ci/run")
    assert status == 1 and output.endswith(" 1 failed\n") and "forgotten: no step has run" in output, output
    assert all(f"{name}: no configured test" in output for name in files), output


def test_a_marker_that_cmake_cannot_see_is_rejected(project):
    project.add_conftest()
    project.add_pytest("hidden", "@getattr(pytest.mark, 'timing')\ndef test_a(): pass")
    status, output = project.run("/usr/bin/python3 -B -m pytest tests/test_hidden.py")
    assert status != 0 and "in the file of the test" in output, output


def test_the_files_that_run_sh_selects_for_tsan_exist():
    lists = re.findall(r"(api|process)\\\.\(([\w|]+)\)", (TOP / "tests/run.sh").read_text())
    files = [TOP / "tests" / folder / f"test_{name}.py" for folder, names in lists for name in names.split("|")]
    assert files and [file for file in files if not file.exists()] == []


def test_neither_the_environment_nor_a_successful_exit_hides_a_skip(project):
    project.add_pytest("case", "def test_a(): pass\ndef test_b(): pytest.skip('no tool')")
    project.append("build/cluster.a.sh", "echo SKIPPED: no history")
    status, output = project.run("FORCE_COLOR=1 PYTEST_ADDOPTS='-k test_a' bash .ci/run")
    assert status == 1 and output.endswith(" 2 failed\n"), output


def test_a_unit_test_that_exits_before_its_summary_fails(project):
    source = "#include <stdlib.h>\n" + CMOCKA.replace("skip()", "exit(0)")
    subprocess.run(["cc", "-xc", "-", "-lcmocka", "-o", project.top / "build/cmocka"], input=source, text=True, check=True)
    project.append("build/tool.a.sh", "build/cmocka")
    status, output = project.run("bash .ci/run")
    assert status == 1 and output.endswith(" 1 failed\n"), output


def test_a_pytest_process_that_exits_before_its_summary_fails(project):
    project.add_pytest("case", "import os\ndef test_a(): pass\ndef test_b(): os._exit(0)")
    project.add_pytest("import", "import os\nos._exit(0)")
    project.add_pytest("like_a_skip", "import os\nos._exit(5)")
    project.add_pytest("stopped", "def test_a(): pass\ndef test_b(): pytest.exit('enough', 0)")
    status, output = project.run("bash tests/run.sh full")
    assert status == 1 and output.endswith(" 4 failed\n"), output


def test_the_slowest_steps_and_tests_are_printed(project):
    for step, test, seconds in ("a", "short", 9), ("b", "long", 10):
        project.append(f"done/{step}.log", "")
        project.append(f"done/{step}.seconds", f"{seconds + 1}\n")
        project.append(f"done/{step}.xml", f'<testsuite><testcase name="{test}" time="{seconds}" status="run"/></testsuite>')
    _, output = project.run("/usr/bin/python3 -B tests/count.py done")
    assert " ".join(output.split()) == ("The slowest steps: 11 s done/b 10 s done/a "
                                        "The slowest tests: 10 s long (done/b) 9 s short (done/a) 2 passed, 0 failed")


def test_the_end_of_the_output_names_each_failure(project):
    output = "FAILED ../test_a.py::test_one[x] - assert 1 == 2\n1 failed in 1s\n"
    project.append("done/a.log", "")
    project.append("done/a.xml", f'<testsuite><testcase name="api.a" classname="api.a" status="fail">'
                                 f"<system-out>{output}</system-out></testcase></testsuite>")
    project.append("done/build.log", "")
    project.append("done/build.failed", "")
    _, output = project.run("/usr/bin/python3 -B tests/count.py done")
    assert output.endswith("Failed: api.a test_one[x] - assert 1 == 2\nFailed: build\n0 passed, 2 failed\n"), output
