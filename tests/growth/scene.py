"""Reads the files in scenes/, whose format scenes/README.md describes."""

import re
import shlex
from dataclasses import dataclass
from pathlib import Path

SCENES = {path.stem: path for path in sorted((Path(__file__).parent / "scenes").glob("*.txt"))}
EXCUSED: dict[str, tuple[str, ...]] = {"": (), "grows": ("rows", "instructions"), "loops": ("instructions",)}
UNMEASURED = ("do", "fill", "park", "let", "file", "unpark")


@dataclass(frozen=True)
class Step:
    """One line of a scene."""

    text: str
    words: tuple[str, ...]
    excused: tuple[str, ...]  # the units of work that may outgrow its answer

    @property
    def is_measured(self) -> bool:
        """The other steps prepare the node."""
        return self.words[0] not in UNMEASURED

    def covers(self) -> set[str]:
        """Returns the operation or command, and each of its arguments with and without the value."""
        if self.words[0] == "coordd":
            return {" ".join(self.words[:2])}
        name, *arguments = self.words[1:] if self.words[0].isdigit() else self.words
        return {name} | {f"{name} {form}" for each in arguments for form in (each, each.partition("=")[0])}


def steps_of(name: str) -> list[Step]:
    """Parses a scene."""
    lines = re.findall(r"(?m)^([^#\n]+)(?:# (\w+): .+|#.*)?$", SCENES[name].read_text())
    return [Step(text.strip(), tuple(shlex.split(text)), EXCUSED[mark]) for text, mark in lines]
