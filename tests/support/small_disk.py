"""A small file system for one node, and ways to fill it."""

import random
import subprocess

import pytest


@pytest.fixture
def small_disk(tmp_path, request):
    disk = tmp_path / "disk"
    disk.mkdir()
    size = getattr(request, "param", "64m")
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", str(disk)], capture_output=True).returncode:
        pytest.skip("no right to mount a small tmpfs")
    yield disk
    subprocess.run(["umount", "-l", str(disk)], check=True)


def fill(disk):
    """The node may have taken the last of the room for its log meanwhile: then there is not even a filler."""
    try:
        with open(disk / "filler", "wb", buffering=0) as filler:
            while True:
                filler.write(b"x" * 65536)
    except OSError:
        pass


def load(node, count):
    values = {f"key{number}": random.Random(number).randbytes(500_000).hex() for number in range(count)}
    for key, value in values.items():
        assert node.request("PUT", f"/v1/kv/{key}", value)[0] < 300
    return values
