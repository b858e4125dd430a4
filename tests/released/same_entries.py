"""Checks that a release's own library stores the same rows as today's, for the committed lives of its level and for new ones.

    python3 -m tests.released.same_entries BUILD LEVEL
"""

import sys
import tempfile
from pathlib import Path

from tests.released import entries
from tests.released.tree import HERE, releases

BULKY_SEEDS = {entries.PLAIN: 100, entries.CROSSED: 400}


def main(build: str, level: int) -> str | int:
    with tempfile.TemporaryDirectory() as directory:
        if not (program := entries.released_replay(level, Path(directory))):
            print(f"SKIPPED: the release of level {level} has not been built")
            return 0
        sources = {str(path): [life for life in entries.stored(path) if entries.last_level(life) == level]
                   for path in sorted([*HERE.glob(f"{releases()[level - 1]}/entries.xz"), *HERE.glob("rules/*.xz")])}
        # The crossed entries of the other case reach known crashes of older releases.
        sources["test_random_all"] = entries.random_lives(Path(build), level, {entries.PLAIN: 200})
        if level == len(releases()):
            sources["test_random_all, bulky"] = entries.random_lives(Path(build), level, BULKY_SEEDS, ENTRIES_BULKY="1")
        found = [f"{name}: {each}" for name, lives in sources.items() if lives for each in entries.differences(program, lives)]
    new = [sum(map(len, lives)) for name, lives in sources.items() if name.startswith("test_random_all")]
    committed = sum(len(life) for lives in sources.values() for life in lives) - sum(new)
    print(f"{committed} committed and {sum(new)} new entries")
    assert committed and min(new) > 1000
    return "\n".join(found) or 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], int(sys.argv[2])))
