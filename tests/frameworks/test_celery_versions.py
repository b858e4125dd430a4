"""Repeats the Celery tests with the older release lines."""

import os
import subprocess
import sys

import pytest

from tests.support.celery_workers import OLDER_VERSIONS
from tests.support.node import TOP

SAMPLE = "prefork and (test_results or test_chains or test_inspect or killing or token) or needs_no_import"


@pytest.mark.parametrize("version", OLDER_VERSIONS)
@pytest.mark.parametrize("selection", [SAMPLE, pytest.param("", marks=pytest.mark.campaign)], ids=["sample", "all"])
def test_an_older_celery(version, selection, tmp_path):
    files = [path for path in sorted(TOP.glob("tests/frameworks/test_celery*.py")) if not path.samefile(__file__)]
    command = [sys.executable, "-m", "pytest", "--tb=short", f"--basetemp={tmp_path}", "-m", "not campaign and not timing"]
    done = subprocess.run([*command, "-k", selection, *files], cwd=TOP, capture_output=True, text=True, check=False,
                          env=os.environ | {"TEST_CELERY_VERSION": version, "PYTEST_ADDOPTS": ""})
    assert done.returncode == 0, done.stdout + done.stderr
