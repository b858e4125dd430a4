"""complete.py REPORT_DIRECTORY... fails if the quick and the full tier have left out a test without reporting a skip.

It runs in the top directory, after both tiers.
"""

import json
import re
import subprocess
import sys
import xml.etree.ElementTree as xml
from pathlib import Path

BUILDS = "build", "build-fuzz"
TEST_FILES = "test_*.py", "test_*.c", "fuzz_*.c", "*.script"


def configured(build):
    listing = subprocess.run(["ctest", "--test-dir", build, "--show-only=json-v1"], stdout=subprocess.PIPE, check=True)
    return json.loads(listing.stdout)["tests"]


def is_in_campaign(test):
    return any(each["name"] == "LABELS" and "campaign" in each["value"] for each in test["properties"])


def deploy_files():
    """Returns the files that tests/deploy/run.sh passes to pytest itself."""
    lists = re.findall(r"tests/deploy/test_\{?([\w,]+)\}?\.py", Path("tests/deploy/run.sh").read_text(encoding="utf-8"))
    return [f"tests/deploy/test_{name}.py" for names in lists for name in names.split(",")]


def sources_of(programs):
    databases = [path for build in BUILDS for path in Path(build).glob("compile_commands.json")]
    return [entry["file"] for path in databases for entry in json.loads(path.read_bytes())
            if re.search(r"CMakeFiles/([^/]+)\.dir/", entry["command"])[1] in programs]


def files_without_test(tests):
    commands = [test["command"] for test in tests if "command" in test]  # A program that was not built has no command.
    programs = {Path(command[0]).name for command in commands}
    used = {Path(word).resolve() for words in [*commands, deploy_files(), sources_of(programs)] for word in words}
    files = sorted(path for pattern in TEST_FILES for path in Path("tests").rglob(pattern))
    return [path for path in files if path.resolve() not in used]


def tests_without_result(tests, directories):
    """A run under ASan or TSan does not replace the plain one, because it may skip cases."""
    reports = [path for each in directories for path in Path(each).glob("*.xml") if not path.name.startswith(("asan", "tsan"))]
    reported = {case.get("name") for report in reports for case in xml.parse(report).iter("testcase")}
    return sorted({test["name"] for test in tests if not is_in_campaign(test)} - reported)


def main(directories):
    tests = [test for build in BUILDS for test in configured(build)]
    complaints = [f"{path}: no configured test runs this file" for path in files_without_test(tests)]
    complaints += [f"{name}: no step has run this test" for name in tests_without_result(tests, directories)]
    return "\n".join(complaints) or 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
