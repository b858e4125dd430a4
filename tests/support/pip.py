"""Installs Python packages. constraints.txt pins everything that pip downloads, including its build tools."""

import os
import subprocess
import sys
from pathlib import Path

from tests.support.cache import CACHE, digest, once

CONSTRAINTS = Path(__file__).with_name("constraints.txt")


def install(*arguments, python=sys.executable):
    pinned = dict.fromkeys(("PIP_CONSTRAINT", "PIP_BUILD_CONSTRAINT"), CONSTRAINTS.as_uri())
    done = subprocess.run([python, "-m", "pip", "install", "--disable-pip-version-check", *arguments],
                          env=os.environ | pinned, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr


def environment_with(*packages, python=sys.executable):
    """Returns a virtual environment that has the packages."""
    def create(directory):
        subprocess.run([python, "-m", "venv", directory], check=True)
        install(*packages, python=directory / "bin/python")
        installed = subprocess.check_output([directory / "bin/python", "-I", "-m", "pip", "freeze"], text=True).split()
        unpinned = sorted(set(installed) - set(CONSTRAINTS.read_text().split()))
        assert not unpinned, f"add these lines to {CONSTRAINTS}: {' '.join(unpinned)}"

    return once(CACHE / "python" / digest(packages, os.path.realpath(python), CONSTRAINTS.read_text()), create)
