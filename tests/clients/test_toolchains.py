"""The suite runs on the toolchains that the libraries claim, and a missing toolchain removes only its own language."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.clients.driver import LANGUAGES
from tests.support.toolchains import TOOLCHAINS


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_readme_claims_the_oldest_toolchain(language):
    toolchain = TOOLCHAINS[language]
    assert re.search(r"needs \S+ ([\d.]*\d)", LANGUAGES[language].README.read_text())[1] == toolchain.series(toolchain.oldest)


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_selected_toolchain_is_in_use(language):
    toolchain, age = TOOLCHAINS[language], os.environ.get("TEST_TOOLCHAINS")
    program = sys.executable if language == "python" else shutil.which(toolchain.programs[0])
    if not (age and shutil.which("micromamba")):
        pytest.skip("selecting toolchains needs micromamba and tests/run.sh")
    assert toolchain.series_of(program) == toolchain.series(getattr(toolchain, age))


def test_python_is_tested_with_an_old_nodejs_and_without_go(tmp_path):
    for name in ("node", "npm"):
        (tmp_path / name).write_text("#!/bin/sh\necho v18.20.4\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "env").symlink_to(shutil.which("env"))
    command = [sys.executable, "-B", "-m", "pytest", "-q", "--basetemp", tmp_path / "data", "-k", "takes_part or test_lock_modes",
               Path(__file__).with_name("test_conformance.py")]
    variables = os.environ | {"PATH": str(tmp_path), "TEST_CLIENTS": "go,java,python,typescript"}
    output = subprocess.run(command, env=variables, capture_output=True, text=True, check=False).stdout
    assert output.splitlines()[-1].startswith("2 passed, 3 skipped"), output
    assert "without the java library: JDK 17" in output
    assert "without the go library: neither Go" in output and "without the typescript library: Node.js 20" in output
