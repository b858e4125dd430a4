"""Nodes on kernels with memory pages above 4 KiB, which page_size.c imitates."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.node import Node, preloading

SHIM = Path(os.environ.get("TEST_SHIM", "")).parent / "libpage_size_shim.so"
pytestmark = pytest.mark.skipif(not SHIM.exists() or bool(os.environ.get("TEST_SANITIZE")),
                                reason="the shim goes with the plain build")


def pages(kib: int) -> dict[str, str]:
    return {**preloading(SHIM), "TEST_PAGE_KIB": str(kib)}


def page_size_of(node: Node) -> int:
    (path,) = node.data.glob("state-*/data.mdb")
    return int.from_bytes(path.read_bytes()[40:44], "little")


def test_a_leaf_with_large_and_then_small_rows_is_split(tmp_path: Path) -> None:
    """A clean stop commits the state, so each of the last tasks is stored alone."""
    with Node(tmp_path, environment=pages(64)) as node:
        for lock in range(100):
            assert node.request("POST", f"/v1/locks/job-{lock}/acquire?ttl=1h")[0] == 201
        for task in range(22):
            assert node.request("POST", "/v1/queues/q/tasks", {"payload": "p" * 2000})[0] == 201
            if task >= 11:
                assert node.stop() == 0
                node.start()
        assert page_size_of(node) == 32768


@pytest.mark.parametrize("first, second", [(4, 16), (16, 4)])
def test_data_keeps_its_page_size_on_another_machine(tmp_path: Path, first: int, second: int) -> None:
    for kib in first, second, first:
        with Node(tmp_path, environment=pages(kib)) as node:
            assert node.request("POST", "/v1/counters/starts/add")[0] < 300
            starts = node.request("GET", "/v1/counters/starts")[2]["value"]
    assert starts == 3 and page_size_of(node) == first * 1024


def test_an_old_system_library_refuses_large_pages(tmp_path: Path) -> None:
    def refusal(kib: int, data: Path) -> str:
        variables = pages(kib) | {"LD_PRELOAD": f"{SHIM.name} libold.so", "LD_LIBRARY_PATH": f"{SHIM.parent}:{tmp_path}"}
        done = subprocess.run([SHIM.with_name("coordd_system_lmdb"), "serve", "--listen", "127.0.0.1:0", "--data-dir", data],
                              env=variables, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 1 and "LMDB 0.9.29 crashes; install LMDB 0.9.30" in done.stderr, done
        assert "move the data" not in done.stderr
        return done.stderr

    source = "char *mdb_version(int *major, int *minor, int *patch) { if (major) *major = 0, *minor = 9; *patch = 29; return 0; }"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "libold.so", "-x", "c", "-"], input=source, text=True, check=True)
    assert "this machine has pages of 16 KiB" in refusal(16, tmp_path / "new") and not (tmp_path / "new").exists()
    with Node(tmp_path, environment=pages(16)) as node:
        assert node.request("PUT", "/v1/kv/a", "kept")[0] == 201
    assert "data.mdb has pages of 16 KiB" in refusal(4, node.data)
    with Node(tmp_path) as node:
        assert node.request("GET", "/v1/kv/a")[0] == 200
