"""The tests that CMake has configured in a build directory."""

import json
import re
import subprocess
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass
class Test:
    name: str
    command: list[str]  # It is empty if the program has not been built.
    properties: dict[str, Any]

    @property
    def labels(self) -> set[str]:
        return set(self.properties["LABELS"])


def configured(build: str | Path, *options: str) -> list[Test]:
    listing = subprocess.check_output(["ctest", "--test-dir", build, "--show-only=json-v1", *options])
    return [Test(test["name"], test.get("command", []), {each["name"]: each["value"] for each in test["properties"]})
            for test in json.loads(listing)["tests"]]


def files_by_test(build: str) -> dict[str, set[Path]]:
    """Returns the files that each test's command names, and the sources of its program without the libraries."""
    sources = defaultdict(list)
    for database in Path(build).glob("compile_commands.json"):
        for entry in json.loads(database.read_bytes()):
            sources[re.findall(r"CMakeFiles/([^/]+)\.dir/", entry["command"])[-1]].append(entry["file"])
    return {test.name: {Path(word).resolve() for word in test.command + sources[Path(test.command[0]).name]}
            for test in configured(build) if test.command}
