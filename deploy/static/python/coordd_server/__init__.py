"""Finds the coordd program that this package has installed."""

from importlib import metadata
from pathlib import Path

__all__ = ["binary"]


def binary() -> str:
    """Returns the absolute path of the program, even if the environment is not activated."""
    packages = Path(__file__).absolute().parent.parent
    # `pip install --target` moves the program here, and leaves a wrong path in its record of the installed files.
    candidates = [packages / "bin" / "coordd"]
    for distribution in metadata.distributions(name="coordd-server", path=[str(packages)]):
        candidates += [packages / file for file in distribution.files or () if file.name == "coordd"]
    for path in candidates:
        if path.is_file():
            return str(path.resolve())
    raise FileNotFoundError(f"the coordd program of the package in {packages} is missing; reinstall coordd-server")
