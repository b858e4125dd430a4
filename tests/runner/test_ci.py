""".ci/run succeeds only if every test ran, or was skipped for a listed reason."""

import re
import shutil
import subprocess

import pytest

from tests.support.node import TOP

TESTS = ("unit.a quick compute", "api.limits quick nodes", "cluster.released.a full compute", "cluster.a full nodes",
         "tidy.a full compute", "fuzz.a full compute", "cluster.a.timing full timing", "long campaign nodes",
         "tool.a full compute", "unit.slow quick compute")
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


def add_pytest(project, name, text):
    project.append(f"tests/test_{name}.py", f"import pytest\n{text}\n")
    project.append("CMakeLists.txt", f"add_pytest({name} full nodes {project.top}/tests/test_{name}.py)\n")


def test_each_test_runs_once_and_only_computation_accompanies_the_timing_tests_even_after_a_failure(project):
    project.append("build/deploy.sh", "false")
    status, output = project.run("bash .ci/run")
    assert (status, output.splitlines()[-1]) == (1, "16 passed, 1 failed"), output
    assert len(set(project.ran)) == len(project.ran) == 16
    assert set(project.ran[-6:]) == {"build cluster.a.timing", "build sim.seeds", "build unit.slow", "build-asan unit.slow",
                                     "build-asan unit.a", "build-tsan unit.a"}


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
    add_pytest(project, "case", "def test_a(): pytest.skip('no tool')\ndef test_b(): pytest.skip('no right')")
    add_pytest(project, "module", "pytest.importorskip('absent', reason='no module')")
    add_pytest(project, "empty", "")
    add_pytest(project, "expected", "def test_a(): pytest.xfail('a known fault')")
    add_pytest(project, "elsewhere", "@pytest.mark." + "campaign\ndef test_a(): pass")
    subprocess.run(["cc", "-xc", "-", "-lcmocka", "-o", project.top / "build/cmocka"], input=CMOCKA, text=True, check=True)
    project.append("build/tool.a.sh", "build/cmocka")
    project.append("build/cluster.a.sh", "echo SKIPPED: no history")
    project.append("CMakeLists.txt", "set_tests_properties(cluster.a PROPERTIES SKIP_REGULAR_EXPRESSION ^SKIPPED)\n")
    project.append("tests/skips.txt", "# A comment\n*des  case  no right\ntsan-nodes case no tool\nnodes other no tool\n")
    unlisted = {"nodes case no tool", "nodes module no module", "nodes empty no reason was given", "compute tool.a needs_root",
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
    add_pytest(project, "hidden", "@getattr(pytest.mark, 'timing')\ndef test_a(): pass")
    status, output = project.run("/usr/bin/python3 -B -m pytest tests/test_hidden.py")
    assert status != 0 and "in the file of the test" in output, output


def test_the_files_that_run_sh_selects_for_tsan_exist():
    lists = re.findall(r"(api|process)\\\.\(([\w|]+)\)", (TOP / "tests/run.sh").read_text())
    files = [TOP / "tests" / folder / f"test_{name}.py" for folder, names in lists for name in names.split("|")]
    assert files and [file for file in files if not file.exists()] == []


def test_neither_the_environment_nor_a_successful_exit_hides_a_skip(project):
    add_pytest(project, "case", "def test_a(): pass\ndef test_b(): pytest.skip('no tool')")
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
    add_pytest(project, "case", "import os\ndef test_a(): pass\ndef test_b(): os._exit(0)")
    add_pytest(project, "import", "import os\nos._exit(0)")
    add_pytest(project, "like_a_skip", "import os\nos._exit(5)")
    add_pytest(project, "stopped", "def test_a(): pass\ndef test_b(): pytest.exit('enough', 0)")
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
