"""Installs programs from conda-forge for the tests that need them."""

import fcntl
import shutil
import subprocess


def install(prefix, *packages):
    """Installs the packages in `prefix` once, and returns the directory of their programs, or None without micromamba."""
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{prefix}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "installed").exists():
            if not shutil.which("micromamba"):
                return None
            shutil.rmtree(prefix, ignore_errors=True)
            command = ["micromamba", "create", "--yes", "--prefix", prefix, "--override-channels", "-c", "conda-forge", *packages]
            done = subprocess.run(command, capture_output=True, text=True, timeout=600)
            assert done.returncode == 0, done.stdout + done.stderr
            (prefix / "installed").touch()
    return prefix / "bin"
