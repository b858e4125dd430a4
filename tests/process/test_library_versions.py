"""The build and the commands that open a data directory refuse an LMDB with a different file format.
A node notices an LMDB whose writes it cannot observe."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from tests.support.node import TOP, Node, binary, preloading, until


@pytest.fixture
def lmdb_1(tmp_path_factory, monkeypatch):
    """Selects a coordd that loads the system's LMDB, and returns the environment in which that reports the version 1.0.1."""
    program = Path(os.environ.get("TEST_SHIM", "")).parent / "coordd_system_lmdb"
    if not program.exists():
        pytest.skip("this build cannot preload a different LMDB")
    monkeypatch.setenv("TEST_COORDD", str(program))
    library = tmp_path_factory.mktemp("lmdb") / "libversion.so"
    source = 'char *mdb_version(int *major, int *minor, int *patch) { *major = 1; *minor = 0; *patch = 1; return ""; }'
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-"], input=source, text=True, check=True)
    return preloading(library)


@pytest.mark.parametrize("command", [["serve", "--listen", "127.0.0.1:0"], ["restore", "backup"], ["recover"]],
                         ids=lambda each: each[0])
def test_a_command_refuses_lmdb_1_before_it_touches_the_data(run, tmp_path, lmdb_1, command):
    code, error = run(*command, "--data-dir", "data", environment=lmdb_1, limit_s=20)
    assert code == 1 and "LMDB 1.0.1" in error and "install LMDB 0.9" in error
    assert not (tmp_path / "data").exists()
    assert run(command[0], "--help", environment=lmdb_1)[0] == 0


def test_the_build_refuses_lmdb_1(tmp_path):
    (tmp_path / "lmdb.pc").write_text("Name: lmdb\nDescription: LMDB\nVersion: 1.0.1\nLibs: -llmdb\n")
    done = subprocess.run(["cmake", "-G", "Ninja", "-S", TOP, "-B", tmp_path / "build", "-DCOORDD_SYSTEM_LMDB=ON"],
                          env=os.environ | {"PKG_CONFIG_PATH": str(tmp_path)}, capture_output=True, text=True, check=False)
    assert done.returncode != 0 and "LMDB 1.0.1" in done.stderr and "file format" in " ".join(done.stderr.split())


@pytest.mark.parametrize("replaced, call, warnings", [
    ("pwrite", "pwrite64(file, data, size, at)", 0), ("pwrite", "syscall(SYS_pwrite64, file, data, size, at)", 1),
    ("writev", "syscall(SYS_writev, file, data, size)", 1)])
def test_a_node_warns_once_if_it_cannot_observe_the_writes(tmp_path, lmdb_1, replaced, call, warnings):
    """A copy of the system's LMDB calls a replacement. Only the first letter of the name changes, because names share endings."""
    name, path = re.search(r"(liblmdb\S+) => (\S+)", subprocess.check_output(["ldd", binary()], text=True)).groups()
    library = bytearray(Path(path).read_bytes())
    symbol = re.search(b"\0%s(64)?\0" % replaced.encode(), library)
    library[symbol.start() + 1] = ord("X")
    (tmp_path / name).write_bytes(library)
    source = ("#define _GNU_SOURCE\n#include <sys/syscall.h>\n#include <unistd.h>\n"
              f"long {symbol[0][1:-1].decode()}(int file, void *data, size_t size, long at) {{ return {call}; }}")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "detour.so", "-x", "c", "-"], input=source, text=True, check=True)
    with Node(tmp_path, preload=tmp_path / "detour.so") as node:
        def commits():
            assert node.request("PUT", "/v1/kv/a", os.urandom(20000))[0] < 300
            return int(re.search(r"^coordd_\w*commit\w*_count (\d+)", node.request("GET", "/metrics")[2], re.M)[1])

        until(lambda: commits() >= 3, "three commits", pause_s=0.05)
    assert node.log_text().count("writes cannot be observed") == warnings
