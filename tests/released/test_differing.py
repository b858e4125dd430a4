"""A test of a release is omitted only if the next release, or else today's tests, repeat it."""

from contextlib import nullcontext
from pathlib import Path

import pytest

from tests.released import tree
from tests.released.differing import PROGRAMS, differing, select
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


def test_a_release_is_compared_with_the_next_one_and_the_last_with_today(tmp_path, monkeypatch):
    test = Path("tests/api/test_x.py")
    names(tmp_path, test, {test: SOURCE}, {test: SOURCE.replace("[1, 2]", "[1]")})
    monkeypatch.setattr(tree, "releases", lambda: ["old", "new"])
    monkeypatch.setattr(tree, "patched_tree", lambda commit: nullcontext(tmp_path / commit))
    assert select("differing", [test], "old", tmp_path / "old") == {test: [f"{test}::test_b"]}
    assert select("differing", [test], "new", tmp_path / "new") == {test: [f"{test}::test_a", f"{test}::test_b"]}


def test_the_table_names_existing_files():
    assert [each for test, patterns in PROGRAMS.items() for each in (f"tests/{test}", *patterns) if not any(TOP.glob(each))] == []
