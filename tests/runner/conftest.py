"""A miniature project with the real scripts. It installs and compiles nothing, and its tests only record that they ran."""

import subprocess

import pytest

from tests.support.node import TOP

COPIED = (".ci/run .gitignore tests/run.sh tests/count.py tests/tiers.cmake tests/long.txt tests/pytest.ini "
          "tests/runner/campaign.sh").split()
COPIED += [f"tests/runner/{name}.py" for name in ("catalog", "changed", "complete", "costs", "inputs", "schedule")]
COMMIT = "git -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -q --allow-empty -m test"
CMAKE = """cmake_minimum_required(VERSION 3.25)
project(miniature NONE)
enable_testing()
include(tests/tiers.cmake)
foreach(target coordd fake_node disk_shim threaded_units fuzz)
  add_custom_target(${target})
endforeach()
function(recorded name tier kind)
  if(COORDD_FUZZ OR NOT name MATCHES "^fuzz")
    add_tier_test(${name} ${tier} ${kind} sh ${CMAKE_SOURCE_DIR}/record.sh ${name} ${CMAKE_BINARY_DIR})
  endif()
endfunction()
recorded(tidy.linters lint compute)
recorded(tidy.clang_tidy lint compute)
"""
# The file build/NAME.sh, if there is one, determines what else the test NAME does.
RECORD = 'cd "$(dirname "$0")"\necho "${2##*/} $1" >>build/ran\n[ ! -f "build/$1.sh" ] || . "build/$1.sh"\n'
DEPLOY = """echo '<testsuite><testcase name="deploy" status="run"/></testsuite>' >"$TEST_REPORT"\nsh record.sh deploy none\n"""


class Project:
    def __init__(self, top):
        self.top = top

    def append(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        with open(self.top / name, "a") as file:
            file.write(text)

    def add_tests(self, *tests):
        self.append("CMakeLists.txt", "".join(f"recorded({test})\n" for test in tests))

    def add_pytest(self, name, text):
        self.append(f"tests/test_{name}.py", f"import pytest\n{text}\n")
        self.append("CMakeLists.txt", f"add_pytest({name} full nodes {self.top}/tests/test_{name}.py)\n")

    def add_conftest(self):
        for name in "tests/conftest.py", "tests/support/node.py", "tests/support/rejections.py":
            self.append(name, (TOP / name).read_text())

    def run(self, command):
        """Returns the exit status and the output. `ran` then has "BUILD TEST" for each test that started."""
        (self.top / "build/ran").write_text("")
        done = subprocess.run(["bash", "-c", command], cwd=self.top, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              process_group=0, check=False)
        self.ran = (self.top / "build/ran").read_text().splitlines()
        return done.returncode, done.stdout


@pytest.fixture
def project(tmp_path):
    project = Project(tmp_path)
    files = {"CMakeLists.txt": CMAKE, "record.sh": RECORD, "tests/deploy/run.sh": DEPLOY, "deploy/setup.sh": "",
             "tests/costs.txt": "", "tests/skips.txt": "", "build/ran": "",
             "tests/runner/prerequisites.sh": "", "tests/support/toolchains.py": "import os\nprint(os.environ['PATH'])\n"}
    for name, text in (files | {name: (TOP / name).read_text() for name in COPIED}).items():
        project.append(name, text)
    return project
