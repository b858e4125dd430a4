"""Runs a pytest case as CI does, but in a copy of the sources in which some files are replaced."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from known_bug import Failure, Test
from relink import Relinker
from tests.count import cases
from tests.runner.catalog import configured

TOP = Path(__file__).resolve().parents[2]


def copy_sources(tree: Path, sources: dict[str, str]) -> None:
    def ignored(folder: str, names: list[str]) -> list[str]:
        prefixes = (".git", "build", "coordd-data") if Path(folder) == TOP else "node_modules"
        return [name for name in names if name.startswith(prefixes)]

    shutil.copytree(TOP, tree, symlinks=True, ignore=ignored, dirs_exist_ok=True)
    (tree / ".git").symlink_to(TOP / ".git")
    for path, text in sources.items():
        (tree / path).write_text(text, "utf-8")


def run(relinker: Relinker, test: Test, sources: dict[str, str]) -> tuple[bool, str]:
    """Returns whether the case passed, and its output."""
    name, case = test.arguments
    found = next((each for each in configured(relinker.build) if each.name == name and "campaign" not in each.labels), None)
    if not found:
        raise Failure(f"CI has no test {name}")
    variables = dict(each.split("=", 1) for each in found.properties["ENVIRONMENT"])
    if in_c := {path: text for path, text in sources.items() if path.endswith(".c")}:
        variables["TEST_COORDD"] = str(relinker.link("coordd", "coordd", in_c, [], []))
    with tempfile.TemporaryDirectory() as tree:
        copy_sources(Path(tree), sources)
        command = [word.replace(f"{TOP}/tests/", f"{tree}/tests/") for word in found.command]
        done = subprocess.run([*command, "-k", case], cwd=tree, env=os.environ | variables | {"PYTHONPATH": tree},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    if done.returncode and not cases(done.stdout)["failed"]:
        raise Failure(f"{name} did not run the case {case}:\n{done.stdout[-3000:]}")
    return done.returncode == 0, done.stdout
