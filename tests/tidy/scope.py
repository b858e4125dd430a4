"""`tests/run.sh changed` limits the slow checks to the files that are listed in the file TEST_CHANGED."""

import os
from pathlib import Path


def changed():
    """The list includes untracked files. It is empty if all files are checked."""
    return set(Path(os.environ.get("TEST_CHANGED", os.devnull)).read_text("utf-8").splitlines())


def limited(names):
    return sorted(changed().intersection(names)) if "TEST_CHANGED" in os.environ else names
