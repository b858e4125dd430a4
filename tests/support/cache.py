"""Keeps downloads and builds between runs and clones. The name of an entry must identify its contents."""

import fcntl
import hashlib
import shutil
from pathlib import Path

CACHE = Path.home() / ".cache" / "coordd-tests"


def digest(*inputs):
    return hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]


def once(directory, create):
    """Calls `create(directory)` on an empty directory, unless such a call has already succeeded. Returns the directory."""
    directory.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{directory}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "installed").exists():
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            create(directory)
            (directory / "installed").touch()
    return directory
