"""Restore refuses the backup of a cluster whose feature level this version does not support."""

import subprocess

import pytest

from tests.cluster.test_backup import coordd
from tests.cluster.test_upgrade import NEXT, NEXT_LEVEL, run
from tests.support.node import Node, binary

HEADER_SIZE = 64  # BACKUP_HEAD_SIZE in storage/backup.h


def backup_from(program, directory):
    node = Node(directory)
    run(program, node.start)
    try:
        assert node.request("PUT", "/v1/kv/key", "value")[0] == 201
        coordd("backup", directory / "backup", "--endpoints", f"http://127.0.0.1:{node.port}")
    finally:
        node.stop()
    return (directory / "backup").read_bytes()


@pytest.mark.parametrize("older_header", [False, True])
def test_a_backup_of_a_higher_level_is_refused(tmp_path, older_header):
    """The header has its own checksum, so a file can combine the header of one backup with the rows of another."""
    supported, newer = backup_from(binary(), tmp_path / "supported"), backup_from(NEXT, tmp_path / "newer")
    file, data = tmp_path / "file", tmp_path / "restored"
    file.write_bytes((supported if older_header else newer)[:HEADER_SIZE] + newer[HEADER_SIZE:])
    done = subprocess.run([binary(), "restore", file, "--data-dir", data], capture_output=True, text=True, timeout=120)
    assert done.returncode == 1 and f"belongs to a cluster at level {NEXT_LEVEL}" in done.stderr, done
    file.write_bytes(supported)
    coordd("restore", file, "--data-dir", data)
