"""Installs npm packages that tests need."""

import shutil
import subprocess

import pytest

from tests.support.cache import CACHE, digest, once

NODE_VERSION = 20
PINNED_AT = "2026-12-30"  # npm ignores versions that were published later, which pins indirect dependencies.


def missing():
    """Returns why the machine cannot use npm packages, or an empty string if it can."""
    if not (shutil.which("node") and shutil.which("npm")):
        return "Node.js or npm is not installed"
    version = subprocess.run(["node", "--version"], capture_output=True, text=True, check=True).stdout
    return "" if int(version.lstrip("v").split(".")[0]) >= NODE_VERSION else f"Node.js {NODE_VERSION} or later is not installed"


def npm_install(*packages):
    """Installs packages with exact versions ("name@1.2.3") once, and returns the directory that contains their node_modules.

    Skips the test if the machine lacks npm or a recent Node.js."""
    def create(directory):
        (directory / "package.json").write_text('{"private": true, "type": "module"}\n')
        command = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", f"--before={PINNED_AT}", *packages]
        done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=600)
        assert done.returncode == 0, done.stdout + done.stderr

    if reason := missing():
        pytest.skip(reason)
    return once(CACHE / "npm" / digest(packages, PINNED_AT), create)
