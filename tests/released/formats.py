"""Describes the formats of a build, and compares them with those that a release has pinned in its formats.txt."""

import re
import subprocess
from pathlib import Path

from tests.support.node import TOP

RECORD_SYMBOL = re.compile(r"^(\w+) 0+20 [dr] ((?:\w+_)?record)(?:\.\d+)?$", re.M | re.I)  # A struct record has 32 bytes.
ROW_KIND = re.compile(r"^    (KEY_\w+) = (?:'\\?(.)'|(0x\w+)),", re.M)


def row_kinds(top: Path = TOP) -> dict[str, int]:
    found = ROW_KIND.findall((top / "lib/coord/store/key.h").read_text())
    return {name: ord(character) if character else int(number, 16) for name, character, number in found}


def describe(program: Path, level: int, top: Path = TOP) -> set[str]:
    """`program` is built from formats.c and the sources in `top`."""
    symbols = RECORD_SYMBOL.findall(subprocess.check_output(["nm", "--print-size", program], text=True))
    (base,) = [int(address, 16) for address, name in symbols if name == "level_raise_record"]
    output = subprocess.check_output([program, str(level), *(str(int(address, 16) - base) for address, _ in symbols)], text=True)
    return {*output.splitlines(), *(f"row {name} {number}" for name, number in row_kinds(top).items())}


def changes(pinned: set[str], current: set[str]) -> list[str]:
    """Both describe the released level. New facts are allowed, except for a rule that would change that level."""
    found = [f"added to a released level: {line}" for line in sorted(current - pinned) if line.startswith("rule ")]
    for line in sorted(pinned - current):
        successors = sorted(each for each in current - pinned if each.split()[:2] == line.split()[:2])
        if not (line.startswith("choices ") and any(each.startswith(f"{line} ") for each in successors)):
            found.append("\n".join([f"released: {line}", *(f"     now: {each}" for each in successors or ["(missing)"])]))
    return found
