"""complete.py REPORT_DIRECTORY... fails if the tiers of CI have left out a test without reporting a skip.

It runs in the top directory, after those tiers.
"""

import re
import sys
import xml.etree.ElementTree as xml
from pathlib import Path

from tests.runner.catalog import configured, files_by_test

BUILDS = "build", "build-fuzz"
TEST_FILES = "test_*.py", "test_*.c", "fuzz_*.c", "*.script"


def deploy_files():
    """Returns the files that tests/deploy/run.sh passes to pytest itself."""
    lists = re.findall(r"tests/deploy/test_\{?([\w,]+)\}?\.py", Path("tests/deploy/run.sh").read_text(encoding="utf-8"))
    return [f"tests/deploy/test_{name}.py" for names in lists for name in names.split(",")]


def files_without_test():
    used = {path for build in BUILDS for paths in files_by_test(build).values() for path in paths}
    used |= {Path(name).resolve() for name in deploy_files()}
    files = sorted(path for pattern in TEST_FILES for path in Path("tests").rglob(pattern))
    return [path for path in files if path.resolve() not in used]


def tests_without_result(tests, directories):
    """A run under ASan or TSan has its own name. It does not replace the plain one, because it may skip cases."""
    reports = [path for each in directories for path in Path(each).glob("*.xml")]
    reported = {case.get("name") for report in reports for case in xml.parse(report).iter("testcase")}
    return sorted({test.name for test in tests if "campaign" not in test.labels} - reported)


def main(directories):
    tests = [test for build in BUILDS for test in configured(build)]
    complaints = [f"{path}: no configured test runs this file" for path in files_without_test()]
    complaints += [f"{name}: no step has run this test" for name in tests_without_result(tests, directories)]
    return "\n".join(complaints) or 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
