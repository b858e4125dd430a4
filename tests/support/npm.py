"""Installs npm packages that tests need. They go into build/npm, and are never committed."""

import fcntl
import hashlib
import shutil
import subprocess

import pytest

from tests.support.node import TOP

NODE_VERSION = 20


def missing():
    """Returns why the machine cannot use npm packages, or an empty string if it can."""
    if not (shutil.which("node") and shutil.which("npm")):
        return "Node.js or npm is not installed"
    version = subprocess.run(["node", "--version"], capture_output=True, text=True, check=True).stdout
    return "" if int(version.lstrip("v").split(".")[0]) >= NODE_VERSION else f"Node.js {NODE_VERSION} or later is not installed"


def npm_install(*packages):
    """Installs packages with exact versions ("name@1.2.3") once, and returns the directory that contains their node_modules.

    Skips the test if the machine lacks npm or a recent Node.js."""
    if reason := missing():
        pytest.skip(reason)
    directory = TOP / "build" / "npm" / hashlib.sha256(" ".join(packages).encode()).hexdigest()[:12]
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "installed").exists():
            (directory / "package.json").write_text('{"private": true, "type": "module"}\n')
            command = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", *packages]
            done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=600)
            assert done.returncode == 0, done.stdout + done.stderr
            (directory / "installed").touch()
    return directory
