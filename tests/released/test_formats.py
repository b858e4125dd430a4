"""No released row or peer frame has changed. README.md says what to do if one of these tests fails."""

import os
import re
from pathlib import Path

import pytest

from tests.released import entries, formats
from tests.released.tree import HERE, releases
from tests.support.node import TOP
from tests.support.releases import SHIPPED_LEVEL

BUILD = Path(os.environ["TEST_BUILD"])
PROGRAM, REPLAY = BUILD / "tests/released/formats", BUILD / entries.REPLAY
FIRST_PINNED_LEVEL = 9  # Its fixtures also cover the earlier levels.
PINNED = {HERE / commit: level for level, commit in enumerate(releases(), 1) if level >= FIRST_PINNED_LEVEL}
# These pin the rows that no recorded entry stores.
UNIT_TESTS = "tests/unit/engine/test_released_rows.c", "tests/unit/storage/test_force_new_cluster.c"

each_release = pytest.mark.parametrize("release", PINNED, ids=lambda release: release.name)


def pinned(release):
    return set((release / "formats.txt").read_text().splitlines())


def lives_of(*directories):
    return [life for release in directories for life in entries.stored(release / "entries.xz")]


@each_release
def test_records_frames_and_numbers_are_unchanged(release):
    found = formats.changes(pinned(release), formats.describe(PROGRAM, PINNED[release]))
    assert not found, "\n".join(found)


def test_every_record_and_every_kind_of_row_is_described():
    sources = [*TOP.glob("lib/**/*.c"), TOP / "coordd/node/wire.c"]
    declared = {name for path in sources for name in re.findall(r'\bRECORD(?:_ALL)?\(\s*"(\w+)"', path.read_text())}
    described = {line.split()[1] for line in formats.describe(PROGRAM, SHIPPED_LEVEL) if line.startswith("record ")}
    assert len(declared) > 400 and not declared - described, "the name of each record's variable must end in _record"
    enumeration = re.search(r"enum key_kind \{(.*?)^\};", (TOP / "lib/coord/store/key.h").read_text(), re.S | re.M)[1]
    assert list(formats.row_kinds()) == re.findall(r"^    (KEY_\w+)", enumeration, re.M)


@each_release
def test_entries_store_the_same_rows(release):
    assert not entries.differences(REPLAY, lives_of(release))


def test_the_bytes_of_every_released_kind_of_row_are_pinned():
    replayed = set().union(*entries.kinds_of_rows(REPLAY, lives_of(*PINNED)).values())
    named = set(re.findall(r"\bKEY_\w+", "".join((TOP / name).read_text() for name in UNIT_TESTS)))
    rows = [line.split()[1:] for release in PINNED for line in pinned(release) if line.startswith("row ")]
    assert len(rows) > 100 and not [name for name, kind in rows if int(kind) not in replayed and name not in named]


def test_a_different_digest_is_reported():
    lives = lives_of(next(iter(PINNED)))
    lives[0][1] = lives[0][1]._replace(digest=lives[0][1].digest ^ 1)
    assert entries.differences(REPLAY, lives) == ["life 1, entry 2: lease.session"]


@pytest.mark.parametrize("now, is_allowed", [
    ("record r 1=a:uint; choices r.c x y; rule A 2", True),
    ("record r 1=a:uint; choices r.c x y z; rule A 2; record s 1=a:text; frame WIRE_NEW 99 s", True),
    ("record r 1=a:uint 2=b:text; choices r.c x y; rule A 2", False),
    ("record r 2=a:uint; choices r.c x y; rule A 2", False),
    ("choices r.c x y; rule A 2", False),
    ("record r 1=a:uint; choices r.c y x; rule A 2", False),
    ("record r 1=a:uint; choices r.c x yz; rule A 2", False),
    ("record r 1=a:uint; choices r.c x y; rule A 2; rule B 2", False)])
def test_only_additions_are_allowed(now, is_allowed):
    assert bool(formats.changes({"record r 1=a:uint", "choices r.c x y", "rule A 2"}, set(now.split("; ")))) != is_allowed
