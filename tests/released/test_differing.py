"""A test of the last release is omitted only if today's tests repeat it, or if it follows an agreed break."""

from pathlib import Path

import pytest

from tests.released.differing import PROGRAMS, differing, select
from tests.released.tree import deselections, removed
from tests.support.node import TOP

SOURCE = '''"""A docstring."""
from coordd import Held, Lost
LIMIT = 5
def helper(): return LIMIT
@pytest.fixture
def lock(): return helper()
@pytest.fixture(autouse=True)
def node(): start()
def test_a(lock):
    """A docstring."""
    assert Held  # A comment.
@pytest.mark.parametrize("n", [1, 2])
def test_b(n): assert Lost
'''
PAGE = "Some prose.\n```sh\nfirst 0.8.0\n```\n"


def names(tmp_path, test, old, new):
    for folder, files in ("old", old), ("new", new):
        for name, text in files.items():
            (tmp_path / folder / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / folder / name).write_text(text)
    return "".join(name[-1] for name, differs in differing(Path(test), tmp_path / "old", tmp_path / "new").items() if differs)


@pytest.mark.parametrize("before, after, expected", [
    ("A docstring", "Other words", ""), ("A comment", "Other words", ""), ("Held, Lost", "Held, Lost, New", ""),
    ("LIMIT = 5", "LIMIT = 5\ndef test_c(): pass", ""),
    ("assert Held", "assert not Held", "a"), ("LIMIT = 5", "LIMIT = 6", "a"), ("import Held", "import Taken as Held", "a"),
    ("[1, 2]", "[1]", "b"), ("def test_b", "def unused", "b"),
    ("start()", "start(flag)", "ab"), ("LIMIT = 5", "LIMIT = 5\npytestmark = pytest.mark.skip", "ab")])
def test_a_function_differs_if_code_that_it_uses_has_changed(tmp_path, before, after, expected):
    test = "tests/api/test_x.py"
    assert before in SOURCE and names(tmp_path, test, {test: SOURCE}, {test: SOURCE.replace(before, after)}) == expected


def test_all_functions_of_a_deleted_file_differ(tmp_path):
    assert names(tmp_path, "tests/api/test_x.py", {"tests/api/test_x.py": SOURCE}, {}) == "ab"


@pytest.mark.parametrize("file, page, expected", [
    ("guide", PAGE.replace("Some", "Other") + "```sh\nsecond\n```\n", ""), ("guide", PAGE.replace("first", "edited"), "ab"),
    ("guide", PAGE.replace("0.8", "0.9"), ""), ("unlisted", PAGE, "a")])
def test_a_function_differs_unless_its_examples_are_known_to_be_unchanged(tmp_path, file, page, expected):
    test = f"tests/api/test_{file}.py"
    files = {test: SOURCE.replace("5", "TOP / 'README.md'")}
    assert names(tmp_path, test, files | {"README.md": PAGE}, files | {"README.md": page}) == expected


def test_only_the_differing_functions_are_selected(tmp_path, monkeypatch):
    test = Path("tests/api/test_x.py")
    names(tmp_path, test, {test: SOURCE}, {test: SOURCE.replace("[1, 2]", "[1]")})
    monkeypatch.setattr("tests.released.differing.TOP", tmp_path / "new")
    assert select("differing", [test], tmp_path / "old") == {test: [f"{test}::test_b"]}
    assert select("all", [test], tmp_path / "old") == {test: [str(test)]}


def test_each_paragraph_of_removals_names_its_break(tmp_path):
    path = tmp_path / "removed.txt"
    path.write_text("Break: One goes.\na\nb\n\nBreak: Another goes.\nc\n")
    assert removed(path) == ["a", "b", "c"]
    path.write_text("Break: One goes.\na\n\nb\nc\n")
    with pytest.raises(SystemExit, match='"b" must be preceded by "Break: "'):
        removed(path)


def test_a_removal_deselects_exactly_one_function(tmp_path):
    test = "tests/api/test_x.py"
    names(tmp_path, test, {test: SOURCE + "def test_a_too(): pass\n"}, {})
    assert deselections(tmp_path / "old", ["coordd a --b", f"{test}::test_b[1]"]) == ["--deselect=api/test_x.py::test_b[1]"]
    for name in "test_a", "test_c", "":
        with pytest.raises(SystemExit, match="exactly one"):
            deselections(tmp_path / "old", [f"{test}::{name}"])


def test_the_table_names_existing_files():
    assert [each for test, patterns in PROGRAMS.items() for each in (f"tests/{test}", *patterns) if not any(TOP.glob(each))] == []
