"""The quick tier's files import only what `deploy/setup.sh build test` installs, although CI's machine has much more."""

import importlib.util
import os
import subprocess
import sys
from pathlib import Path

from tests.runner.catalog import configured
from tests.support.node import TOP

PYTEST_AND_ITS_DEPENDENCIES = ("pytest", "_pytest", "py", "attr", "iniconfig", "packaging", "pluggy", "pygments")


def test_the_quick_tier_needs_no_further_python_package(tmp_path):
    for spec in filter(None, map(importlib.util.find_spec, PYTEST_AND_ITS_DEPENDENCIES)):
        source = Path(spec.origin).parent if spec.submodule_search_locations else Path(spec.origin)
        (tmp_path / source.name).symlink_to(source)
    tests = configured(os.environ["TEST_BUILD"], "-L", "quick")
    files = [word for test in tests if "pytest" in test.command for word in test.command if word.endswith(".py")]
    assert files
    variables = dict(each.split("=", 1) for test in tests for each in test.properties.get("ENVIRONMENT", []) if each)
    for folder in sorted({Path(name).parent for name in files}):  # Each folder imports its own conftest.
        command = [sys.executable, "-B", "-S", "-m", "pytest", "--collect-only", "-qq"]
        result = subprocess.run(command + [name for name in files if Path(name).parent == folder], cwd=TOP, text=True,
                                env=os.environ | variables | {"PYTHONPATH": str(tmp_path)}, capture_output=True)
        assert result.returncode == 0, result.stdout + result.stderr
