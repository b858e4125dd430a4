"""Runs the scripts of the last release against today's state machine.

    python3 -m tests.released.scripts SCRIPT_RUN
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from tests.released.promises import matches
from tests.released.tree import patched_tree
from tests.support.node import TOP

BLOCK = re.compile(r"^(> .*)\n((?:[^>#\n].*\n)*)", re.M)
ABSENT = re.compile(r'"(\w+)":"<absent>"')
OPAQUE = "revision", "cursor"  # Only their presence is promised.
DECODER = json.JSONDecoder(object_hook=lambda fields: {name: bool(value) if name in OPAQUE else value
                                                       for name, value in fields.items() if value != "<absent>"})


def promised_part(line: str) -> Any:
    """Omits the log index, the explanation of an error, and the number of records in which the state is stored."""
    if line.startswith("refused: "):
        return "refused"
    if re.fullmatch(r"\d+ rows", line):
        return "rows"
    head, opening, rest = re.fullmatch(r"(?:\d+ )?(.*?)(?: ([{(])(.*))?", line).groups()
    return head, DECODER.raw_decode(opening + rest)[0] if opening == "{" else {}


def promised_output(command: str, output: str) -> list[Any]:
    """Background work may take any number of entries."""
    lines = [promised_part(line) for line in output.split("\n")]
    return [line for line in lines if line != ("ok", {})] if command in ("> pulse", "> due") else lines


def differences(expected_script: str, actual_script: str) -> list[str]:
    found = []
    for (command, expected), (_, actual) in zip(BLOCK.findall(expected_script), BLOCK.findall(actual_script), strict=True):
        results = (promised_output(command, output) for output in (actual, expected))
        if actual != expected and not matches(*results, ABSENT.findall(expected)):
            found.append(f"{command}\nexpected:\n{expected}actual:\n{actual}")
    return found


def failures(script: Path, runner: str) -> list[str]:
    """The runner overwrites the script with the actual results, and exits with 1 if it has done so."""
    expected = script.read_text("latin-1")
    done = subprocess.run([runner, script], env=os.environ | {"REWRITE": "1"}, capture_output=True, encoding="latin-1")
    actual = script.read_text("latin-1")
    if done.returncode != int(actual != expected):
        return [f"the runner exited with {done.returncode}:\n{done.stderr}"]
    return differences(expected, actual)


def main(runner: str) -> bool:
    current = {script.read_bytes() for script in TOP.glob("tests/script/*/*.script")}
    with patched_tree() as tree:
        scripts = sorted(tree.glob("tests/script/*/*.script"))
        changed = [script for script in scripts if script.read_bytes() not in current]
        found = [f"{script.relative_to(tree)}: {failure}" for script in changed for failure in failures(script, runner)]
    print(*found, f"{len(changed)} of {len(scripts)} scripts differ from today's; {len(found)} commands failed.", sep="\n")
    return bool(found) or not scripts


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
