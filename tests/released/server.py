"""Runs the last release's tests of the HTTP API, or of the process and the command line, against today's program.

    python3 -m tests.released.server all|differing PATTERN [PYTEST_ARGUMENT]...

PATTERN selects files in the release's `tests` directory, such as 'api/test_*.py'.
"""

import json
import lzma
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from pytest import ExitCode

from tests.released.differing import select
from tests.released.promises import relaxed
from tests.released.tree import HERE, LAST, deselections, patched_tree, removed
from tests.support.node import Node, binary

# These compare the program with the files or the commit from which it was built, or test only the project's tools.
OTHER_TESTS = ("api/test_manual.py", "api/test_console_files.py", "process/test_failure_reports.py",
               "process/test_library_versions.py", "process/test_config.py::test_the_version_names_the_commit",
               "process/test_bursts.py::test_a_burst_of_each_documented_write_on_distinct_objects")


def added_fields(old: Any, new: Any) -> set[str]:
    """Returns the names of the fields that the schemas of an OpenAPI specification have gained."""
    if isinstance(old, list) and isinstance(new, list):
        return set().union(*map(added_fields, old, new))
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return set()
    added = new.get("properties", {}).keys() - old.get("properties", {}).keys()
    return added.union(*(added_fields(value, new.get(key)) for key, value in old.items()))


def passes(test: Path, cases: list[str], tree: Path, added: set[str], arguments: tuple[str, ...]) -> bool:
    """Each file gets its own process, because the cases in a process share a node."""
    variables = {"TEST_COORDD": binary(), "PYTHONPATH": str(tree), "TEST_ADDED_FIELDS": " ".join(added)}
    command = [sys.executable, "-B", "-m", "pytest", "-q", *cases, *(f"--deselect={each}" for each in OTHER_TESTS), *arguments]
    print(f"{test}: Running pytest", flush=True)  # This line makes count.py require a summary.
    return subprocess.call(command, cwd=tree, env=os.environ | variables) in (ExitCode.OK, ExitCode.NO_TESTS_COLLECTED)


def main(extent: str, pattern: str, *arguments: str) -> str | int:
    with patched_tree() as tree:
        tests = sorted(path.relative_to(tree) for path in tree.glob(f"tests/{pattern}"))
        if not tests:
            return f"no file of {LAST.name} matches tests/{pattern}"
        if not (needed := select(extent, tests, tree)):
            return 0
        arguments = (*deselections(tree, removed()), *arguments)
        for folder in {Path("tests/support"), *(test.parent for test in tests)}:
            for path in (tree / folder).glob("*.py"):
                path.write_bytes(relaxed(path.read_bytes()))
        shutil.copy(HERE / "promises.py", tree)
        with Node(tree / "build/node") as node, lzma.open(LAST / "openapi.json.xz") as released:
            added = added_fields(json.load(released), node.request("GET", "/v1/openapi.json")[2])
        failed = [str(test) for test, cases in needed.items() if not passes(test, cases, tree, added, arguments)]
    return f"these tests of {LAST.name} fail (see tests/released/README.md): {', '.join(failed)}" if failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
