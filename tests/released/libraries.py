"""Runs the library tests and examples of the last release against today's libraries and server.

    python3 -m tests.released.libraries all|differing [PYTEST_ARGUMENT]...
"""

import os
import shutil
import subprocess
import sys

from pytest import ExitCode

from tests.clients.drivers import register_typescript
from tests.released.differing import select
from tests.released.tree import HERE, deselections, patched_tree, removed
from tests.support import pip
from tests.support.cache import CACHE
from tests.support.node import TOP, binary
from tests.support.npm import PINNED_AT

# The examples and the Go tests of a release are among the files of its libraries.
FROM_THE_RELEASE = "*.md", "*_test.go"
# These test the server or the project's tools, and use no library.
OTHER_TESTS = "clients", "generated_tables", "openapi_tools", "toolchains", "typescript_lint"


def replace_libraries(tree):
    for path in (tree / "api/clients").rglob("*"):
        if path.is_file() and not any(map(path.match, FROM_THE_RELEASE)):
            path.unlink()
    ignored = shutil.ignore_patterns(*FROM_THE_RELEASE, "node_modules", "dist", "build", "__pycache__")
    shutil.copytree(TOP / "api/clients", tree / "api/clients", ignore=ignored, dirs_exist_ok=True)


def share_downloads(tree):
    """A release looks for its downloads in its build directory."""
    links = {"go": CACHE / "go", "npm": CACHE / "released-npm",
             "programs/opentelemetry-sdk": pip.environment_with("opentelemetry-sdk")}
    (tree / "build/programs").mkdir(parents=True)
    for name, target in links.items():
        target.mkdir(parents=True, exist_ok=True)
        (tree / "build" / name).symlink_to(target)


def main(extent, *arguments):
    with patched_tree() as tree:
        tests = [path.relative_to(tree) for path in sorted(tree.glob("tests/clients/test_*.py"))
                 if path.stem.removeprefix("test_") not in OTHER_TESTS]
        if not (needed := [case for cases in select(extent, tests, tree).values() for case in cases]):
            return 0
        replace_libraries(tree)
        share_downloads(tree)
        shutil.copy(HERE / "libraries_plugin.py", tree)
        variables = {"TEST_COORDD": binary(), "PYTHONPATH": str(tree), "NPM_CONFIG_BEFORE": PINNED_AT,
                     "TEST_TYPESCRIPT": "" if register_typescript.MISSING else str(register_typescript.package())}
        print("Running pytest", flush=True)  # This line makes count.py require a summary.
        status = subprocess.call([sys.executable, "-B", "-m", "pytest", "-q", "-p", "libraries_plugin", *needed,
                                  *deselections(tree, removed()), *arguments], cwd=tree, env=os.environ | variables)
    return status not in (ExitCode.OK, ExitCode.NO_TESTS_COLLECTED)  # The markers may deselect all cases that differ.


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
