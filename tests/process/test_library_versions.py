"""The build and the commands that open a data directory refuse an LMDB with a different file format."""

import os
import subprocess

import pytest

from tests.support.node import TOP, binary, preloading


@pytest.fixture
def lmdb_1(tmp_path_factory):
    """The environment in which the system's LMDB reports the version 1.0.1."""
    if os.environ.get("TEST_SANITIZE") or "liblmdb" not in subprocess.check_output(["ldd", binary()], text=True):
        pytest.skip("this build cannot preload a different LMDB")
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
    done = subprocess.run(["cmake", "-G", "Ninja", "-S", TOP, "-B", tmp_path / "build", "-DCOORDD_TESTS=OFF"],
                          env=os.environ | {"PKG_CONFIG_PATH": str(tmp_path)}, capture_output=True, text=True, check=False)
    assert done.returncode != 0 and "LMDB 1.0.1" in done.stderr and "file format" in " ".join(done.stderr.split())
