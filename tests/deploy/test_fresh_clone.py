"""The README's two commands work in a fresh clone on a bare Debian, for root and for a user with sudo.

run.sh creates the systems TEST_MACHINES/bookworm and TEST_MACHINES/trixie. With `-s`, the test prints how long each command took.
"""

import re
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

from tests.deploy.conftest import TREES, run
from tests.support.bare_system import ENTER
from tests.support.cluster import free_ports
from tests.support.node import TOP

pytestmark = [pytest.mark.campaign, pytest.mark.skipif(not TREES.is_dir(), reason="needs the systems of tests/deploy/run.sh")]


def shell(root, user, command):
    began = time.monotonic()
    output = run("unshare", "--mount", "--pid", "--fork", "bash", "-ec", ENTER + "; exit", str(root),
                 "su", "--login", user, "-c", f"cd /clone && {command}", stdin=subprocess.DEVNULL)
    print(f"{user}: {command}: {time.monotonic() - began:.0f} s")
    return output


@pytest.mark.parametrize("user", ["root", "tester"])
@pytest.mark.parametrize("suite", ["bookworm", "trixie"])
def test_the_two_commands(suite, user):
    with tempfile.TemporaryDirectory(dir=TREES) as directory:
        root = Path(directory, "root")
        run("cp", "-a", str(TREES / suite), str(root))
        run("git", "-c", "safe.directory=*", "clone", "--quiet", "--no-hardlinks", str(TOP), str(root / "clone"))
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        if user != "root":
            shell(root, "root", f"useradd -m {user} && chown -R {user} . && apt-get update && apt-get install -y sudo")
            (root / "etc/sudoers.d/tester").write_text(f"{user} ALL=(ALL) NOPASSWD: ALL\n")

        output = shell(root, user, f"COORDD_LISTEN=127.0.0.1:{free_ports(1)[0]} bash deploy/quickstart.sh")
        assert re.search(r'"token":\d+,.*"owner":"alice"', output) and '"code":"lock_held"' in output, output
        assert (root / "clone/build/h2o/libh2o-evloop.a").exists() == (suite == "trixie")
        assert (root / "clone/build/lmdb/liblmdb.a").exists()

        output = shell(root, user, "bash tests/run.sh")
        print(output)
        assert re.fullmatch(r"\d{4,} passed, 0 failed.*", output.splitlines()[-1]), output

        if user != "root":  # Once the packages are installed, the user needs no privileges.
            (root / "etc/sudoers.d/tester").unlink()
            shell(root, user, "bash deploy/setup.sh build test")
