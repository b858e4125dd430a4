"""Records and replays log entries, each with the digest of the rows after it."""

import lzma
import os
import re
import struct
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from tests.released.tree import HERE, releases
from tests.support.cache import CACHE

HEAD = struct.Struct("<5Q")  # tests/unit/engine/entries_kept.h
PLAIN, CROSSED = "replicas_agree_whatever_comes", "operations_survive_all_surroundings"  # The cases of test_random_all.c.
SEEDS = {PLAIN: 100, CROSSED: 400}
REPLAY = "tests/released/replay"


class Entry(NamedTuple):
    number: int  # The log index.
    term: int
    time_ms: int
    digest: int
    payload: bytes


Life = list[Entry]  # The first entry is a header, as entries_kept.h describes.


def lives_in(data: bytes) -> list[Life]:
    lives: list[Life] = []
    at = 0
    while at < len(data):
        number, term, time_ms, digest, size = HEAD.unpack_from(data, at)
        at += HEAD.size + size
        if not number:
            lives.append([])
        lives[-1].append(Entry(number, term, time_ms, digest, data[at - size:at]))
    return lives


def encoded(lives: Iterable[Life]) -> bytes:
    return b"".join(HEAD.pack(*entry[:4], len(entry.payload)) + entry.payload for life in lives for entry in life)


def stored(path: Path) -> list[Life]:
    return lives_in(lzma.decompress(path.read_bytes()))


def last_level(life: Life) -> int:
    return life[0].digest or life[0].term


def run(program: Path, lives: list[Life], *mode: str, **variables: str) -> subprocess.CompletedProcess[bytes]:
    """`program` is built from replay.c."""
    return subprocess.run([program, "/dev/stdin", *mode], input=encoded(lives), env=os.environ | variables,
                          capture_output=True, check=False)


def differences(program: Path, lives: list[Life], **variables: str) -> list[str]:
    """Names the first entry of each life after which the program has other rows."""
    done = run(program, lives, **variables)
    found = re.findall(r"^life .*", done.stdout.decode(), re.M)
    return found or ([f"replay failed with status {done.returncode}: {done.stderr.decode()}"] if done.returncode else [])


def kinds_of_rows(program: Path, lives: list[Life]) -> dict[int, set[int]]:
    """Returns the kinds that each life stores, by its position in the list."""
    done, kinds = run(program, lives, "kinds"), defaultdict(set)
    assert not done.returncode, differences(program, lives)
    for life, kind in re.findall(rb"^(\d+) (\d+)$", done.stdout, re.M):
        kinds[int(life) - 1].add(int(kind))
    return kinds


def released_replay(level: int, directory: Path) -> Path | None:
    """Builds replay.c with the library of that level's release. Returns None unless released.sh has built that library."""
    release, program = CACHE / "released" / releases()[level - 1], directory / f"replay-{level}"
    if not (release / "build/liblib.a").exists():
        return None
    if not program.exists():
        subprocess.run([os.environ.get("CC", "cc"), "-std=c11", "-O1", "-D_GNU_SOURCE", "-Ilib", "-I.", HERE / "replay.c",
                        "tests/support/rows_memory.c", "build/liblib.a", "-lsodium", "-lunistring", "-o", program],
                       cwd=release, check=True)
    return program


def recorded(command: list[str | Path], level: int, **variables: str) -> list[Life]:
    """Returns the lives that a test writes with entries_kept.h."""
    with tempfile.NamedTemporaryFile() as file:
        variables |= {"ENTRIES": file.name, "ENTRIES_LEVEL": str(level)}
        done = subprocess.run(command, env=os.environ | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert not done.returncode, done.stdout[-2000:].decode(errors="replace")
        return lives_in(file.read())


def random_lives(build: Path, level: int, seeds: dict[str, int], **variables: str) -> list[Life]:
    return [life for case, count in seeds.items()
            for life in recorded([build / "tests/test_random_all"], level, TEST_CASE=case, SEEDS=f"1 {count}", **variables)]


def sample(build: Path, level: int) -> list[Life]:
    """Returns a few random lives at that level, which together store every kind of row that all seeds store."""
    lives, chosen = random_lives(build, level, SEEDS), []
    kinds = kinds_of_rows(build / REPLAY, lives)
    missing = set().union(*kinds.values())
    while missing:
        chosen.append(max(kinds, key=lambda life: len(kinds[life] & missing)))
        missing -= kinds[chosen[-1]]
    return [lives[life] for life in chosen]
