"""Installs Python packages. constraints.txt pins everything that pip downloads, including its build tools."""

import os
import shutil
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


def folder_with(*pins):
    """Returns a folder for PYTHONPATH that has exactly these wheels, whose versions may differ from constraints.txt."""
    def create(directory):
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps",
                        "--only-binary=:all:", "--target", directory, *pins], check=True, timeout=900)

    assert all("==" in pin for pin in pins)
    return once(CACHE / "python" / digest(pins, sys.version), create)


def install_library(source, directory):
    """Installs the Python library from a "wheel" or a "git" URL. Returns the folder for PYTHONPATH.

    The repository has only the library, because cloning the whole project takes long and omits uncommitted changes."""
    top, repository, library = Path(__file__).resolve().parents[2], directory / "repository", "api/clients/python"
    requirement = shutil.copytree(top / library, repository / library)  # pip builds a wheel from a folder, and installs that.
    if source == "git":
        shutil.copy(top / ".gitignore", repository)
        for arguments in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "library"]):
            subprocess.check_output(["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments],
                                    cwd=repository)
        requirement = f"git+{repository.as_uri()}#subdirectory={library}"
    install("--no-compile", "--target", directory / "site-packages", requirement)
    return directory / "site-packages"
