"""Restore and recover reject the data of a cluster whose feature level this version does not support."""

import shutil
import subprocess

import pytest

from tests.support.backups import coordd
from tests.support.node import Node, binary, until
from tests.support.releases import NEXT, NEXT_LEVEL, run

HEADER_SIZE = 64  # BACKUP_HEAD_SIZE in storage/snapshot/backup.h


def backup_from(program, directory):
    node = Node(directory)
    run(program, node.start)
    try:
        assert node.request("PUT", "/v1/kv/key", "value")[0] == 201
        coordd("backup", directory / "backup", "--endpoints", f"http://127.0.0.1:{node.port}")
    finally:
        node.stop()
    return (directory / "backup").read_bytes()


def assert_rejected(*arguments):
    done = subprocess.run([binary(), *arguments], capture_output=True, text=True, timeout=120)
    assert done.returncode == 1 and f"belongs to a cluster at level {NEXT_LEVEL}" in done.stderr, done.stderr


@pytest.mark.parametrize("older_header", [False, True])
def test_a_backup_of_a_higher_level_is_rejected(tmp_path, older_header):
    """The header has its own checksum, so a file can combine the header of one backup with the records of another."""
    supported, newer = backup_from(binary(), tmp_path / "supported"), backup_from(NEXT, tmp_path / "newer")
    file, data = tmp_path / "file", tmp_path / "restored"
    file.write_bytes((supported if older_header else newer)[:HEADER_SIZE] + newer[HEADER_SIZE:])
    assert_rejected("restore", file, "--data-dir", data)
    assert {path.name for path in data.glob("*")} <= {"LOCK"}
    file.write_bytes(supported)
    coordd("restore", file, "--data-dir", data)


@pytest.mark.parametrize("only_in_log", [False, True])
def test_a_survivor_of_a_higher_level_is_rejected(tmp_path, only_in_log):
    node = Node(tmp_path).start()
    node.stop()
    state = node.data / "state-1"
    older_state = shutil.copytree(state, tmp_path / "older")
    run(NEXT, node.start)
    try:
        until(lambda: node.request("POST", "/v1/next/a")[0] == 200, "the level has risen")
    finally:
        node.stop()
    if only_in_log:
        shutil.copytree(older_state, state, dirs_exist_ok=True)
    assert_rejected("recover", "--data-dir", node.data)
    assert list(node.data.glob("state-*")) == [state]
