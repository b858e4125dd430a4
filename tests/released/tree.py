"""Takes the files of the last release from the git history, and adapts its tests to the agreed breaks."""

import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.node import TOP

HERE = Path(__file__).resolve().parent
NAMES_A_BREAK = re.compile(r"Break: \w")


def releases() -> list[str]:
    """Returns the commits in the order of their levels."""
    return (HERE / "versions.txt").read_text().split()


LAST = HERE / releases()[-1]


def check_reason(path: Path, text: str) -> None:
    if not NAMES_A_BREAK.match(text):
        sys.exit(f'{path}: "{text.splitlines()[0]}" must be preceded by "Break: " and the agreed break that it follows')


def removed(path: Path = LAST / "removed.txt") -> list[str]:
    """Returns the lines of all paragraphs, except for the first line of each, which names its break."""
    paragraphs = [each.strip() for each in path.read_text().split("\n\n")] if path.exists() else []
    for paragraph in paragraphs:
        check_reason(path, paragraph)
    return [line for paragraph in paragraphs for line in paragraph.splitlines()[1:]]


def deselections(tree: Path, lines: list[str]) -> list[str]:
    """Returns the arguments for pytest. It deselects by prefix, so each name must begin exactly one function."""
    cases = [line for line in lines if line.startswith("tests/")]
    for case in cases:
        file, _, name = case.partition("[")[0].partition("::")
        if re.findall(rf"^def ({name}\w*)", (tree / file).read_text(), re.M) != [name]:
            sys.exit(f"{case} must match exactly one test function")
    return [f"--deselect={case.removeprefix('tests/')}" for case in cases]


@contextmanager
def patched_tree() -> Iterator[Path]:
    """Yields a temporary directory. Without the history, it reports a skip and ends the process."""
    archive = subprocess.run(["git", "-c", "safe.directory=*", "-C", TOP, "archive", LAST.name], capture_output=True, check=False)
    if archive.returncode:
        print(f"SKIPPED: the git history lacks commit {LAST.name}")
        sys.exit(0)
    with tempfile.TemporaryDirectory() as tree:
        subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)
        for patch in sorted(LAST.glob("*.patch")):
            check_reason(patch, patch.read_text())
            subprocess.run(["patch", "--quiet", "--batch", "--fuzz=0", "--no-backup-if-mismatch", "-p1", "-d", tree, "-i", patch],
                           check=True)
        yield Path(tree)
