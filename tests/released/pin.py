"""Records entries whose effect depends on a rule, with the digests of the released library, in rules/RULE.xz.

    /usr/bin/python3 -m tests.released.pin BUILD RULE [TEST [ARGUMENT]...]

The entries come from random lives, or else from TEST: a unit test of the engine, or script_run with a script.
Lives that the file already has are kept.
"""

import lzma
import re
import shlex
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.released import entries, formats
from tests.released.entries import Life
from tests.released.tree import HERE, releases
from tests.support.releases import SHIPPED_LEVEL

RULES = HERE / "rules"
EVERYWHERE = ""  # The place that stands for all calls of rule_holds together (forced_rule.c).
DIGESTS_MAX = 100  # Digests cannot be compressed, so a long life keeps only its last ones.
PARTS_MAX = 256


def rule_levels(build: Path) -> dict[str, int]:
    lines = [line.split() for line in formats.describe(build / "tests/released/formats", SHIPPED_LEVEL)]
    return {words[1]: int(words[2]) for words in lines if words[0] == "rule"}


def digests(program: Path, life: Life, **variables: str) -> list[tuple[int, int]]:
    """Returns the digest and the level after each entry, until an entry aborts the program or is unknown to it."""
    done = entries.run(program, [[entry._replace(digest=0) for entry in life]], "digests", **variables)
    return [(int(digest), int(level)) for digest, level in re.findall(rb"^digest (\d+) (\d+)$", done.stdout, re.M)]


@dataclass
class Rule:
    name: str
    replay: Path  # Today's program.

    def places(self, life: Life) -> list[str]:
        """Returns the places that ask for the rule below its level."""
        output = entries.run(self.replay, [life], FORCED_RULE=self.name, FORCED_PLACE="0").stdout.decode()
        found = re.findall(r"^place (\S+)$", output, re.M)
        return [EVERYWHERE, *found] if found else []

    def dependent_part(self, life: Life, place: str = EVERYWHERE) -> Life:
        """Returns the life up to the first entry that changes if the rule is forced there. It is empty if none does."""
        normal = digests(self.replay, life)
        forced = digests(self.replay, life, FORCED_RULE=self.name, **({"FORCED_PLACE": place} if place else {}))
        return next((life[:at + 2] for at, digest in enumerate(normal) if forced[at:at + 1] != [digest]), [])

    def minimized(self, life: Life, place: str) -> Life:
        size = len(life)
        while (size := size // 2) and len(life) <= size * PARTS_MAX:
            for end in range(len(life) - 1, 1, -size):
                if end < len(life):
                    life = self.dependent_part(life[:max(end - size, 1)] + life[end:], place) or life
        return life


def with_released_digests(replay: Path, life: Life, directory: Path) -> Life:
    """Returns an empty life if the release cannot apply all entries."""
    today = digests(replay, life)
    level = today[-1][1]
    if not (program := entries.released_replay(level, directory)):
        sys.exit(f"first build the release: ctest --test-dir BUILD -R cluster.released.{releases()[level - 1]}")
    released = digests(program, life)
    if released != today[:len(released)]:
        with tempfile.NamedTemporaryFile(suffix=".entries", delete=False) as file:
            file.write(entries.encoded([life]))
        sys.exit(f"the entries in {file.name} no longer do what they did at level {level}: a change lacks its rule")
    if released != today:
        return []
    kept = [level if level > life[0].term else 0]
    kept += [digest if len(released) - at <= DIGESTS_MAX else 0 for at, (digest, _) in enumerate(released)]
    return [entry._replace(digest=digest) for entry, digest in zip(life, kept, strict=True)]


def lives_of_test(build: Path, level: int, directory: Path, test: str, *arguments: str) -> list[Life]:
    """Links the test again with recorder.c, and runs it."""
    subprocess.run(["ninja", "-C", build, test, "recorder"], check=True)
    commands = subprocess.check_output(["ninja", "-C", build, "-t", "commands", test], text=True).splitlines()
    link = [word for word in shlex.split(commands[-1]) if word not in (":", "&&")]
    link[link.index("-o") + 1] = str(directory / test)
    subprocess.run([*link, "-Wl,--wrap=coord_apply", "tests/released/librecorder.a", "liblib.a"], cwd=build, check=True)
    return entries.recorded([directory / test, *arguments], level)


def extended(rule: Rule, chosen: list[Life], candidates: list[Life], directory: Path) -> list[Life]:
    """Adds a short life for the rule as a whole, and for each place, unless a chosen life already depends on it."""
    chosen, pinned = list(chosen), set()
    for life in sorted(candidates, key=len):
        for place in (place for place in rule.places(life) if place not in pinned):
            if not (part := rule.dependent_part(life, place)):
                continue
            if any(rule.dependent_part(each, place) for each in chosen):
                pinned.add(place)
            elif short := with_released_digests(rule.replay, rule.minimized(part, place), directory):
                chosen.append(short)
                pinned.add(place)
    return chosen


def main(build: Path, name: str, *test: str) -> str | int:
    subprocess.run(["ninja", "-C", build, "replay", "formats", *(() if test else ["test_random_all"])], check=True)
    if not (level := rule_levels(build).get(name)):
        return f"LEVEL_RULES has no rule {name}"
    rule, path = Rule(name, build / entries.REPLAY), RULES / f"{name}.xz"
    with tempfile.TemporaryDirectory() as directory:
        candidates = (lives_of_test(build, level - 1, Path(directory), *test) if test else
                      entries.random_lives(build, level - 1, entries.SEEDS))
        lives = extended(rule, entries.stored(path) if path.exists() else [], candidates, Path(directory))
    if not any(map(rule.dependent_part, lives)):
        return f"the rows of none of these {len(candidates)} lives depend on {name}; see tests/released/README.md#pin-a-rule"
    path.write_bytes(lzma.compress(entries.encoded(lives)))
    print(f"{path}: {len(lives)} lives, {sum(map(len, lives)) - len(lives)} entries")
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve(), *sys.argv[2:]) if len(sys.argv) > 2 else __doc__)
