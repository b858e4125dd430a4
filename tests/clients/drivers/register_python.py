"""Registers the blocking and the asyncio form of the Python library."""

import shutil
import sys
from pathlib import Path

from tests.support import pip
from tests.support.node import TOP

LIBRARY = TOP / "api" / "clients" / "python"
README = LIBRARY / "README.md"
FENCE = "python"
BATCHES = True
MISSING = ""
PYTHON = ["env", f"PYTHONPATH={LIBRARY}", sys.executable, "-B"]


def drivers(_directory):
    return {f"python-{form}": [*PYTHON, str(Path(__file__).with_name(f"python_{form}.py"))] for form in ("blocking", "asyncio")}


def packaged_drivers(directory):
    source, target = shutil.copytree(LIBRARY, directory / "source"), directory / "site-packages"
    pip.install("--target", target, source)
    python = ["env", f"PYTHONPATH={target}", sys.executable, "-B"]
    return {f"python-{form}": [*python, Path(__file__).with_name(f"python_{form}.py")]
            for form in ("blocking", "asyncio", "gevent")}


def examples(directory, sources):
    for number, source in enumerate(sources):
        (directory / f"example{number}.py").write_text(source)
    return [[*PYTHON, "-W", "error", str(directory / f"example{number}.py")] for number in range(len(sources))]
