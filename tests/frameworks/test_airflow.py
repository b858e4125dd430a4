"""Airflow's CeleryExecutor uses coordd as its broker and result backend through settings alone."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.clients.driver import environment
from tests.support import pip
from tests.support.cache import CACHE, digest, once

pytestmark = pytest.mark.campaign

FOLDER = Path(__file__).with_name("airflow")
REQUIREMENTS = FOLDER / "requirements.txt"
# Airflow can reach only loopback, and none of its processes outlives the test.
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child",
            "sh", "-ec", 'PATH=$PATH:/usr/sbin ip link set lo up; "$@"; exit', "sh"]


def install_airflow(directory: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", directory], check=True)
    subprocess.run([directory / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps", "--no-compile",
                    "--only-binary=:all:", "-r", REQUIREMENTS], check=True, timeout=1800)


def test_a_dag_survives_a_rolling_restart_and_an_outage(tmp_path: Path) -> None:
    if subprocess.run([*ISOLATED, "true"], check=False).returncode:
        pytest.skip("this test needs iproute2 and user namespaces")
    airflow = once(CACHE / "airflow" / digest(REQUIREMENTS.read_text(), sys.version), install_airflow)
    variables = environment(TEST_AIRFLOW=str(airflow), TEST_LIBRARY=str(pip.install_library("wheel", tmp_path)),
                            PYTEST_ADDOPTS="")
    scenario = [sys.executable, "-B", "-m", "pytest", "-q", f"--basetemp={tmp_path}/scenario", str(FOLDER / "scenario.py")]
    subprocess.run([*ISOLATED, *scenario], env=variables, check=True, timeout=3000)
