"""A bare Debian system with the release files. tests/deploy/run.sh creates both."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.deploy.conftest import TREES, run
from tests.support.node import TOP

# The mounts, and every process that the command leaves running, end with these namespaces.
ENTER = """mount --bind "$0" "$0"; mount --rbind /dev "$0/dev"; mount --rbind /sys "$0/sys"; mount -t proc proc "$0/proc"
chroot "$0" "$@" """
RELEASE = TREES / "release"
VERSION = re.search(r"project\(coordd VERSION (\S+)", (TOP / "CMakeLists.txt").read_text(encoding="utf-8"))[1]
needs_release = pytest.mark.skipif(not RELEASE.is_dir(), reason="needs the release that tests/deploy/run.sh builds")


def stem(architecture):
    return f"coordd-{VERSION}-linux-{architecture}"


def with_proc(root: Path) -> list[str]:
    """Returns the start of a command line that runs with /proc mounted in this root directory, as a wrapper needs."""
    return ["unshare", "--mount", "sh", "-ec", 'mkdir -p "$0/proc"; mount -t proc proc "$0/proc"; exec "$@"', str(root)]


class System:
    """A disposable copy of a bare Debian system, with the release files in /release."""

    def __init__(self, suite, directory):
        self.root = directory / "root"
        run("cp", "-a", str(TREES / suite), str(self.root))
        shutil.copytree(RELEASE, self.root / "release")

    def shell(self, script):
        return run("chroot", str(self.root), "sh", "-ec", f"cd /release; {script}", stdin=subprocess.DEVNULL)

    def install(self, packages):
        self.shell(f"apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends {packages}")

    def install_archive(self, architecture):
        self.shell(f"tar -xzf {stem(architecture)}.tar.gz; install {stem(architecture)}/coordd /usr/local/bin/")
