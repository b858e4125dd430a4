"""Installs programs from conda-forge for the tests that need them."""

import shutil
import subprocess

from tests.support.cache import CACHE, digest, once


def install(*packages):
    """Installs packages with versions ("name=1.2.3") once. Returns their bin directory, or None without micromamba."""
    def create(prefix):
        prefix.rmdir()  # micromamba refuses a directory that it has not created.
        command = ["micromamba", "create", "--yes", "--prefix", prefix, "--override-channels", "-c", "conda-forge", *packages]
        done = subprocess.run(command, capture_output=True, text=True, timeout=900)
        assert done.returncode == 0, done.stdout + done.stderr

    assert all("=" in package for package in packages), f"pin the versions of {packages}"
    return shutil.which("micromamba") and once(CACHE / "conda" / digest(packages), create) / "bin"
