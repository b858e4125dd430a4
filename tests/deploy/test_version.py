"""One command sets the version, and no other file has a copy that it would miss."""

import re
import runpy
import shutil
import subprocess
from types import SimpleNamespace

import pytest

from tests.support.node import TOP

tool = SimpleNamespace(**runpy.run_path(str(TOP / "deploy/release/version.py")))
RELEASES = "tests/released/versions.txt"
CURRENT = tool.current_version(TOP)


@pytest.fixture
def tree(tmp_path):
    for name in *tool.PLACES, tool.LEVEL, RELEASES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(TOP / name, tmp_path / name)
    return tmp_path


def texts(tree):
    return {name: (tree / name).read_text() for name in (*tool.PLACES, tool.LEVEL)}


def test_all_places_have_the_current_version_and_its_level(tree):
    tool.set_version(tree, CURRENT)
    assert texts(tree) == texts(TOP)


def test_no_other_file_names_a_package_of_the_current_version():
    command = ["git", "-c", "safe.directory=*", "-C", TOP, "grep", "-lP", tool.IN_A_NAME + re.escape(CURRENT), ":!*/pom.xml"]
    assert sorted(subprocess.check_output(command, text=True).splitlines()) == sorted(tool.PAGES)


def test_a_version_with_more_digits_replaces_the_current_one_and_nothing_else(tree):
    others = f"\nThis needs coordd {CURRENT} or later.\n      <version>{CURRENT}</version>\n"
    (tree / RELEASES).write_text("commit\n" * 99)
    with open(tree / "api/clients/java/pom.xml", "a") as file:
        file.write(others)
    before = texts(tree)
    tool.set_version(tree, "0.100.0")
    after = texts(tree)
    assert "#define COORDD_LEVEL 100\n" in after.pop(tool.LEVEL) and after["api/clients/java/pom.xml"].endswith(others)
    for name, text in after.items():
        assert "0.100.0" in text and text.replace("0.100.0", CURRENT) == before[name], name


@pytest.mark.parametrize("version", ["", "v0.10.0", "0.10", "0.010.0", "0.10.0-rc1", "1.10.0", "0.1.0", "0.8.9", "0.11.0"])
def test_a_version_that_cannot_follow_the_last_release_changes_nothing(tree, version):
    (tree / RELEASES).write_text("commit\n" * 9)
    with pytest.raises(ValueError, match="not a version|must begin with 0.9 or 0.10"):
        tool.set_version(tree, version)
    assert texts(tree) == texts(TOP)


def test_a_file_that_has_lost_the_version_stops_all_changes(tree):
    (tree / "deploy/README.md").write_text("No version.\n")
    before = texts(tree)
    with pytest.raises(ValueError, match="deploy/README.md"):
        tool.set_version(tree, CURRENT.rpartition(".")[0] + ".99")
    assert texts(tree) == before
