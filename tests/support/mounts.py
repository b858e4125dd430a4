"""Small file systems for the members of a cluster."""

import contextlib
import subprocess

import pytest

from tests.support.node import until


def founding(cluster):
    return "--initial-cluster", ",".join(f"{n}={cluster.address(n)}" for n in cluster.founders)


@contextlib.contextmanager
def mounted(disk, size="64m"):
    disk.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", str(disk)], capture_output=True).returncode:
        pytest.skip("no right to mount a small tmpfs")
    try:
        yield disk
    finally:
        subprocess.run(["umount", "-l", str(disk)], check=True)


def fill(disk):
    """For a moment the node itself may take all of it: then there is no room for the file that fills it."""
    def is_full():
        try:
            with open(disk / "filler", "wb", buffering=0) as filler:
                while True:
                    filler.write(b"x" * 65536)
        except OSError:
            return (disk / "filler").exists()

    until(is_full, "the disk is full")
