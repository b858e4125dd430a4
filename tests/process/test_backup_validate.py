"""coordd backup --validate keeps a backup that fails, and needs little memory."""

import os
import subprocess

import pytest

from tests.support.backups import coordd, put
from tests.support.node import Node, binary


def back_up(node, *arguments, launcher=()):
    command = [*launcher, binary(), "backup", *arguments, "--validate", "--endpoints", f"http://127.0.0.1:{node.port}"]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


@pytest.mark.parametrize("rotates", [True, False])
def test_a_failed_validation_keeps_the_file_and_all_older_backups(tmp_path, rotates):
    directory = tmp_path / "backups"
    directory.mkdir()
    target = (directory, "--keep", "1") if rotates else (directory / "coordd",)
    (directory / "coordd.part.unpacked/left-by-a-killed-run").mkdir(parents=True)
    with Node(tmp_path) as node:
        assert back_up(node, "-").returncode == 2
        assert back_up(node, *target).returncode == 0
        (older,) = directory.iterdir()
        contents = older.read_bytes()
        put(node, "newer", "value")
        for _ in range(2):  # The backup fits within this file size, but a data directory does not.
            done = back_up(node, *target, "--pipe", f"cat >{tmp_path}/sent", launcher=("prlimit", "--fsize=8000"))
            (kept,) = set(directory.iterdir()) - {older}
            assert done.returncode == 1 and "validation failed" in done.stderr and str(kept) in done.stderr
        assert older.read_bytes() == contents and kept.suffix == ".unvalidated"
        assert (tmp_path / "sent").read_bytes() == kept.read_bytes()
        assert "validation failed" in str(node.request("GET", "/v1/events")[2])
        coordd("restore", kept, "--data-dir", tmp_path / "restored")
        assert back_up(node, *target).returncode == 0
        assert kept.exists() != rotates


@pytest.mark.skipif(bool(os.environ.get("TEST_SANITIZE")), reason="a sanitizer needs more memory")
@pytest.mark.campaign
def test_validation_needs_less_memory_than_the_data(tmp_path):
    with Node(tmp_path) as node:
        for i in range(300):
            put(node, f"key{i}", "v" * 500_000)
        done = back_up(node, tmp_path / "backup", launcher=("prlimit", f"--data={128 << 20}"))
    assert done.returncode == 0, done.stderr
