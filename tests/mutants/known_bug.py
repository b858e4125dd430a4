"""Reads the patch of a known bug, and applies it in memory. README.md describes the format."""

import re
from dataclasses import dataclass
from pathlib import Path

TEST_FORMS = {"unit": r"test_\w+ \w+", "script": r"\w+/\w+\.script", "sim": r"[1-9]\d*", "handoffs": r"[1-9]\d*",
              "largest": r"[1-9]\d*", "availability": r"[1-9]\d*", "links": r"[1-9]\d*", "crash": r"[1-9]\d*",
              "tasks": r"[1-9]\d*", "pytest": r"\w+\.\w+(\.timing)? test_\w+"}
TEST_USAGE = ("`unit PROGRAM CASE`, `script AREA/NAME.script`, `sim SEED`, `handoffs SEED`, `largest SEED`, "
              "`availability SEED`, `links SEED`, `tasks SEED`, `crash SEED` or `pytest TEST CASE`")


class Failure(Exception):
    """A problem with one known bug. The runner reports it and continues with the next bug."""


@dataclass(frozen=True)
class Test:
    """A test that catches a bug, as a Caught-by line names it."""

    kind: str
    arguments: tuple[str, ...]

    def __str__(self) -> str:
        return " ".join((self.kind, *self.arguments))


@dataclass
class KnownBug:
    tests: list[Test]
    tier: str
    sources: dict[str, str]  # The patched text of each affected file, by its path.


def parse_test(top: Path, text: str) -> Test:
    kind, *arguments = text.split() or [""]
    if kind not in TEST_FORMS or not re.fullmatch(TEST_FORMS[kind], " ".join(arguments)):
        raise Failure(f"`Caught-by: {text}` is invalid; write {TEST_USAGE}")
    if kind == "script" and not (top / "tests/script" / arguments[0]).is_file():
        raise Failure(f"tests/script/{arguments[0]} does not exist")
    if kind == "unit":
        program, case = arguments
        if not any(re.search(rf"\b{case}\b", path.read_text("utf-8")) for path in top.glob(f"tests/unit/*/{program}.c")):
            raise Failure(f"no unit test program {program} has the case {case}")
    if kind == "pytest" and not arguments[0].startswith("released."):  # The cases of a release are in the git history.
        path = top / "tests" / f"{arguments[0].removesuffix('.timing').replace('.', '/test_')}.py"
        if not path.is_file() or f"def {arguments[1]}(" not in path.read_text("utf-8"):
            raise Failure(f"no test {arguments[0]} has the case {arguments[1]}")
    return Test(kind, tuple(arguments))


def parse_head(top: Path, head: str) -> tuple[list[Test], str]:
    description, _, fields = head.strip().partition("\n\n")
    if not description.endswith(".") or "Caught-by:" in description:
        raise Failure("the head must begin with sentences that describe the bug, followed by an empty line")
    tests, tier = [], "campaign"
    for line in fields.splitlines():
        if line.startswith("Caught-by:"):
            tests.append(parse_test(top, line.removeprefix("Caught-by:").strip()))
        elif line.strip() == "Tier: full":
            tier = "full"
        else:
            raise Failure(f"expected `Caught-by: TEST` or `Tier: full`, but found `{line}`")
    if not tests:
        raise Failure("the head has no Caught-by line")
    if tier == "full" and any(test.kind not in ("unit", "script") for test in tests):
        raise Failure("a bug with `Tier: full` may name only unit tests and scripts, which are fast and need no seed")
    return tests, tier


def comparable(line: str) -> str:
    """Lines are compared without their indentation and their trailing comment."""
    return re.sub(r"(?<=\S)\s+/\*.*\*/$", "", line).strip()


def apply_hunk(path: str, lines: list[str], hunk: list[str]) -> None:
    """The hunk's line numbers are ignored. Its old lines must occur exactly once, so it cannot land in the wrong place."""
    if invalid := [line for line in hunk if line[:1] not in " +-"]:
        raise Failure(f"`{invalid[0]}` is not a line of a unified diff")
    old = [comparable(line[1:]) for line in hunk if not line.startswith("+")]
    if not old:
        raise Failure(f"a hunk for {path} only adds lines; give it a line of context")
    present = [comparable(line) for line in lines]
    places = [start for start in range(len(present)) if present[start:start + len(old)] == old]
    if len(places) != 1:
        problem = f"matches {len(places)} places; give it more context" if places else "no longer applies"
        raise Failure(f"the hunk for {path} that begins with `{old[0]}` {problem}")
    lines[places[0]:places[0] + len(old)] = [line[1:] for line in hunk if not line.startswith("-")]


def load(top: Path, patch: Path) -> KnownBug:
    text = re.sub(r"^(diff --git|index \w+\.\.).*\n|[ \t]+$", "", patch.read_text("utf-8-sig"), flags=re.M)
    head, *files = re.split(r"^--- a/.*\n\+\+\+ b/(\S+).*\n", text, flags=re.M)
    tests, tier = parse_head(top, head)
    sources: dict[str, str] = {}
    for path, diff in zip(files[::2], files[1::2]):
        if not (top / path).is_file():
            raise Failure(f"{path} does not exist")
        if path.endswith(".h") or not (path.endswith(".c") or all(test.kind == "pytest" for test in tests)):
            raise Failure(f"the tests of this patch would not see a change to {path}; change a .c file")
        original = sources.get(path, (top / path).read_text("utf-8")).splitlines()
        lines = list(original)
        for hunk in re.split(r"^@@ .*\n", diff, flags=re.M)[1:]:
            apply_hunk(path, lines, hunk.rstrip("\n").splitlines())
        if lines == original:
            raise Failure(f"the patch does not change {path}")
        sources[path] = "\n".join(lines) + "\n"
    if not sources:
        raise Failure("the head is not followed by a unified diff")
    return KnownBug(tests, tier, sources)
