"""Runs the Go toolchain for tests. toolchains.py selects its version."""

import fcntl
import functools
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.cache import CACHE
from tests.support.toolchains import directory_of

OLDEST = (1, 21)
DIRECTORY = CACHE / "go"
ETCD_MODULE = Path(__file__).resolve().parents[1] / "etcd" / "programs"  # It has the libraries of etcd.
# Compiling the standard library dominates the cost. All commands use the same flags, so they share that work.
VARIABLES = {"GOTOOLCHAIN": "local", "GOWORK": "off", "GOENV": "off", "CGO_ENABLED": "0", "GOGC": "400",
             "GOCACHE": str(DIRECTORY / "cache"), "GOPATH": str(DIRECTORY / "path"),
             "GOFLAGS": "'-gcflags=all=-N -l -dwarf=false' '-ldflags=-s -w' -buildvcs=false -trimpath -modcacherw"}
OPTIMIZED = {"GOFLAGS": "-buildvcs=false -modcacherw -gcflags=all=-dwarf=false"}  # The overrides for benchmarks.


def installed():
    """Returns the `go` on PATH if it is recent enough."""
    if not (program := shutil.which("go")):
        return None
    done = subprocess.run([program, "version"], capture_output=True, text=True, env=os.environ | {"GOTOOLCHAIN": "local"})
    version = re.search(r"go(\d+)\.(\d+)", done.stdout)
    return Path(program) if version and tuple(map(int, version.groups())) >= OLDEST else None


def locked():
    DIRECTORY.mkdir(parents=True, exist_ok=True)
    lock = open(DIRECTORY / "lock", "w")
    fcntl.flock(lock, fcntl.LOCK_EX)
    return lock


@functools.cache
def toolchain():
    """Returns the path of `go`, which it installs once if necessary. Returns None if the machine has no way to get it."""
    if program := installed():
        return program
    programs = directory_of("go", "oldest")
    return programs and programs / "go"


def go(*arguments, cwd, program=None, **overrides):
    """Runs a `go` command that must succeed, and returns its output. Skips the test if there is no toolchain.

    `overrides` are environment variables. TEST_GO_RACE=1 builds with the race detector, which needs a C compiler."""
    if not (program := program or toolchain()):
        pytest.skip("this test needs Go 1.21 or later, or micromamba to install it")
    variables = os.environ | VARIABLES | overrides
    if os.environ.get("TEST_GO_RACE"):
        variables |= {"CGO_ENABLED": "1", "CC": "cc", "GOFLAGS": variables["GOFLAGS"] + " -race", "GORACE": "halt_on_error=1"}
    with locked():  # Concurrent commands would each compile the standard library.
        done = subprocess.run([program, *arguments], cwd=cwd, env=variables, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
