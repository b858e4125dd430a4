"""Records and replays a sample of random log entries, each with the digest of the rows after it."""

import lzma
import os
import re
import struct
import subprocess
import tempfile
from collections import defaultdict
from pathlib import Path

HEAD = struct.Struct("<5Q")  # tests/unit/engine/entries_kept.h
SEEDS = {"replicas_agree_whatever_comes": "1 100", "operations_survive_all_surroundings": "1 400"}


def replay(build: Path, entries: bytes) -> tuple[dict[int, set[int]], list[str]]:
    """Returns the kinds of rows that each life has stored, by its number from 1, and the entries that had other rows."""
    done = subprocess.run([build / "tests/released/replay", "/dev/stdin", "kinds"], input=entries, capture_output=True,
                          check=False)
    kinds, output = defaultdict(set), done.stdout.decode()
    for life, kind in re.findall(r"^(\d+) (\d+)$", output, re.M):
        kinds[int(life)].add(int(kind))
    differences = re.findall(r"^life .*", output, re.M)
    return kinds, differences or ([f"replay failed: {output[-200:]}{done.stderr.decode()}"] if done.returncode else [])


def lives_in(entries: bytes) -> list[bytes]:
    starts, at = [], 0
    while at < len(entries):
        index, *_, size = HEAD.unpack_from(entries, at)
        starts += [] if index else [at]
        at += HEAD.size + size
    return [entries[start:end] for start, end in zip(starts, [*starts[1:], at])]


def sample(build: Path, level: int) -> bytes:
    """Returns a few lives at that level, which together store every kind of row that all seeds store."""
    entries, chosen = b"", []
    for case, seeds in SEEDS.items():
        with tempfile.NamedTemporaryFile() as file:
            variables = {"TEST_CASE": case, "SEEDS": seeds, "ENTRIES": file.name, "ENTRIES_LEVEL": str(level)}
            subprocess.run([build / "tests/test_random_all"], env=os.environ | variables, capture_output=True, check=True)
            entries += file.read()
    (kinds, differences), lives = replay(build, entries), lives_in(entries)
    assert not differences, differences[:10]
    missing = set().union(*kinds.values())
    while missing:
        chosen.append(max(kinds, key=lambda life: len(kinds[life] & missing)))
        missing -= kinds[chosen[-1]]
    return b"".join(lives[life - 1] for life in chosen)


def stored(release: Path) -> bytes:
    return lzma.decompress((release / "entries.xz").read_bytes())
