"""Builds the Go programs of this folder. As a script, it prints their directory."""

import os
from pathlib import Path

from tests.support.cache import CACHE
from tests.support.go import OPTIMIZED, go
from tests.support.toolchains import directory_of

MODULE = Path(__file__).resolve().parent


def put_on_path(pattern: str = "*") -> Path:
    """Makes them the first programs of their names, and returns their directory. The pattern selects some of them."""
    directory = CACHE / "rivals"
    for source in MODULE.glob(f"{pattern}.go"):
        go("build", "-o", directory / source.stem, source, cwd=MODULE, program=directory_of("go", "newest") / "go", **OPTIMIZED)
    os.environ["PATH"] = f"{directory}{os.pathsep}{os.environ['PATH']}"
    return directory


if __name__ == "__main__":
    print(put_on_path())
