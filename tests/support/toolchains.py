"""Selects the oldest or the newest toolchains that the client libraries support.

    python3 -m tests.support.toolchains oldest|newest COMMAND...

runs the command with them at the front of PATH. Without micromamba, the machine's own toolchains remain,
and tests/clients/test_toolchains.py reports a skip.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from tests.support import conda, pip
from tests.support.cache import CACHE, digest, once


class Toolchain(NamedTuple):
    package: str  # Its name at conda-forge.
    programs: tuple
    version_argument: str
    series_parts: int  # The number of leading parts of a version that name a release series.
    oldest: str
    newest: str

    def series(self, version):
        return ".".join(version.split(".")[:self.series_parts])

    def series_of(self, program):
        done = subprocess.run([program, self.version_argument], capture_output=True, text=True, cwd="/", check=False)
        return self.series(found[0]) if (found := re.search(r"\d+(\.\d+)*", done.stdout)) else None


TOOLCHAINS = {
    "go": Toolchain("go-nocgo", ("go", "gofmt"), "version", 2, "1.21.13", "1.26.3"),
    "java": Toolchain("openjdk", ("javac", "java", "jar", "javadoc"), "--version", 1, "17.0.18", "25.0.2"),
    "python": Toolchain("python", ("python3",), "--version", 2, "3.11.14", "3.15.1"),
    "typescript": Toolchain("nodejs", ("node", "npm", "npx"), "--version", 1, "20.20.2", "26.10.0"),
}
PYTHON_PACKAGES = "pytest", "django", "fastapi", "gevent", "httpx", "mypy"  # Debian has them for its own Python.


def directory_of(language, age):
    """Returns the directory of a toolchain's programs, or None. It installs one only if the machine lacks that series."""
    toolchain = TOOLCHAINS[language]
    version, program = getattr(toolchain, age), shutil.which(toolchain.programs[0])
    if program and toolchain.series_of(program) == toolchain.series(version):
        return Path(program).parent
    return conda.install(f"{toolchain.package}={version}")


def search_path(age):
    """Only the listed programs are linked, so that a toolchain's dependencies do not replace programs such as openssl."""
    programs = [(directory / name) for language in ("go", "java", "typescript")
                if (directory := directory_of(language, age)) for name in TOOLCHAINS[language].programs]
    programs = [(program.name, program.resolve()) for program in programs]

    def link(directory):
        for name, program in programs:
            (directory / name).symlink_to(program)

    path = [once(CACHE / "toolchains" / digest(programs), link)]
    if age == "newest":  # The oldest Python is that of Debian 12, which runs the tests anyway.
        python = directory_of("python", age)
        path.append(pip.environment_with(*PYTHON_PACKAGES, python=python / "python3") / "bin" if python else "/usr/bin")
    return os.pathsep.join(map(str, [*path, os.environ["PATH"]]))


if __name__ == "__main__":
    _, chosen, *command = sys.argv
    os.environ.update(PATH=search_path(chosen), TEST_TOOLCHAINS=chosen)
    for variable in "GOROOT", "JAVA_HOME":
        os.environ.pop(variable, None)
    os.execvp(command[0], command)
