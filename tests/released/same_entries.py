"""Checks that a release's own library stores the same rows as today's, for the committed lives of its level and for new ones.

    python3 -m tests.released.same_entries BUILD LEVEL
"""

import sys
import tempfile
from pathlib import Path

from tests.released import entries
from tests.released.tree import HERE, releases


def main(build: str, level: int) -> str | int:
    with tempfile.TemporaryDirectory() as directory:
        if not (program := entries.released_replay(level, Path(directory))):
            print(f"SKIPPED: the release of level {level} has not been built")
            return 0
        sources = {str(path): [life for life in entries.stored(path) if entries.last_level(life) == level]
                   for path in sorted([*HERE.glob(f"{releases()[level - 1]}/entries.xz"), *HERE.glob("rules/*.xz")])}
        # The crossed entries of the other case reach known crashes of older releases.
        sources["test_random_all"] = entries.random_lives(Path(build), level, {entries.PLAIN: 200})
        found = [f"{name}: {each}" for name, lives in sources.items() if lives for each in entries.differences(program, lives)]
    counts = [sum(map(len, lives)) for lives in sources.values()]
    print(f"{sum(counts[:-1])} committed and {counts[-1]} new entries")
    assert any(counts[:-1]) and counts[-1] > 1000
    return "\n".join(found) or 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], int(sys.argv[2])))
