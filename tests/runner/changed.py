"""Selects what `tests/run.sh changed` checks. It runs in the top directory.

    python3 -m tests.runner.changed files [COMMIT]    prints the changed files
    python3 -m tests.runner.changed tests FILE        prints an option -I for ctest, given such a list of files
"""

import subprocess
import sys
from pathlib import Path

from tests.runner import costs
from tests.runner.catalog import Test, configured, files_by_test
from tests.runner.inputs import git

ALWAYS = "sim.first_seeds", "cluster.smoke", "mutants.check", "reference.generated"


def changed_files(commit: str = "") -> list[str]:
    """Without a commit, these are the files with uncommitted changes, or else those of the last commit."""
    names = git("diff", "-z", "--name-only", "--end-of-options", commit or "HEAD", "--")
    names = names + git("ls-files", "-z", "--others", "--exclude-standard")
    return names if names or commit else git("show", "-z", "--name-only", "--first-parent", "--format=", "HEAD")


def test_numbers(changed: set[Path]) -> list[int]:
    """Numbers select the tests, because a pattern with hundreds of names is too long for ctest."""
    files, measured = files_by_test("build"), costs.read()

    def is_selected(test: Test) -> bool:
        is_fast = {"quick", "compute"} <= test.labels and test.name not in measured
        # The simulator's programs list sources of the product too, and its long runs belong to CI.
        has_changed = bool(files.get(test.name, set()) & changed) and ("quick" in test.labels or not test.name.startswith("sim."))
        return is_fast or test.name in ALWAYS or (has_changed and not test.labels & {"lint", "campaign"})

    return [number for number, test in enumerate(configured("build"), 1) if is_selected(test)]


if __name__ == "__main__":
    if sys.argv[1] == "files":
        try:
            sys.stdout.writelines(f"{name}\n" for name in changed_files(*sys.argv[2:]))
        except subprocess.CalledProcessError as failure:  # git has printed the reason.
            sys.exit(failure.returncode)
    else:
        print(0, 0, 0, *test_numbers({Path(name).resolve() for name in Path(sys.argv[2]).read_text().splitlines()}), sep=",")
