"""The oldest and the newest package managers with which the libraries' installation lines must work."""

import os
from pathlib import Path

import pytest

from tests.support import conda
from tests.support.npm import npm_install
from tests.support.toolchains import directory_of

NPM = {"oldest": "9.2.0", "newest": "12.2.3"}  # The oldest is that of Debian 13.
PIP, MAVEN = "26.3.1", "3.9.16"


def search_path(*directories: Path | None) -> str:
    if None in directories:
        pytest.skip("this test needs micromamba to install a toolchain")
    return os.pathsep.join([*map(str, directories), os.environ["PATH"]])


def path_with_npm(age: str) -> str:
    """Returns a PATH that begins with the "oldest" or the "newest" npm and Node.js."""
    return search_path(npm_install(f"npm@{NPM[age]}") / "node_modules/.bin", directory_of("typescript", age))


def path_with_maven() -> str:
    """It keeps the machine's JDK, which trusts the machine's certificate authorities."""
    programs = conda.install(f"maven={MAVEN}")
    return search_path(programs and (programs / "mvn").resolve().parent)
