"""Takes the files of a release from the git history."""

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

from tests.support.node import TOP

HERE = Path(__file__).resolve().parent


def releases() -> list[str]:
    """Returns the commits in the order of their levels."""
    return (HERE / "versions.txt").read_text().split()


@contextmanager
def patched_tree(commit: str) -> Iterator[Path]:
    """Yields a temporary directory. Without the history, it reports a skip and ends the process."""
    archive = subprocess.run(["git", "-c", "safe.directory=*", "-C", TOP, "archive", commit], capture_output=True, check=False)
    if archive.returncode:
        print(f"SKIPPED: the git history lacks commit {commit}")
        sys.exit(0)
    with tempfile.TemporaryDirectory() as tree:
        subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)
        for patch in sorted((HERE / commit).glob("*.patch")):
            if patch.read_text().lstrip().startswith(("--- ", "diff ")):
                sys.exit(f"{patch} must begin with its reason")
            subprocess.run(["patch", "--quiet", "--batch", "--fuzz=0", "--no-backup-if-mismatch", "-p1", "-d", tree, "-i", patch],
                           check=True)
        yield Path(tree)


def successor_tree(commit: str) -> AbstractContextManager[Path]:
    """Yields the files of the next release, or today's after the last one."""
    later = releases()[releases().index(commit) + 1:]
    return patched_tree(later[0]) if later else nullcontext(TOP)
