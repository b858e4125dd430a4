"""The examples of the manual and of the README print what the pages show. guide_examples.py explains how they run."""

import os
import re
import subprocess

import pytest

from tests.api.guide_examples import EXAMPLE, run_page, skipped_examples
from tests.support.node import TOP

GUIDE = TOP / "api" / "guide"
FOLDERS = ".github", "api", "coordd", "deploy", "lib", "storage", "tests"
PAGES = {str(page.relative_to(GUIDE).with_suffix("")): page.read_text() for page in sorted(GUIDE.rglob("*.md"))}
PAGES["project-README"] = (TOP / "README.md").read_text()
PAGES["shell-worker"] = (TOP / "deploy/examples/shell-worker/README.md").read_text()


@pytest.mark.parametrize("page", [pytest.param(page, marks=[pytest.mark.timing] if "<!-- timing -->" in text else [])
                                  for page, text in PAGES.items() if EXAMPLE.search(text)])
def test_the_examples_print_what_the_page_shows(tmp_path, page):
    wrong = [str(example) for example in run_page(PAGES[page], tmp_path) if not example.is_right()]
    assert not wrong, "".join(wrong)


def test_no_page_has_an_example_that_the_runner_would_skip():
    assert not {page: lines for page, text in PAGES.items() if (lines := skipped_examples(text))}


@pytest.mark.parametrize("text", [
    "1. Run:\n\n   ```sh\n   true\n   ```\n", "```shell\ntrue\n```\n", "``` sh\ntrue\n```\n", "```sh \ntrue\n```\n",
    "~~~sh\ntrue\n~~~\n", "```sh\ntrue\n```", "Run:\n\n    curl localhost\n", "```\ncoordd status\n```\n"])
def test_a_skipped_example_is_detected(text):
    assert skipped_examples("```sh\ntrue\n```\n" + text)


@pytest.mark.parametrize("script, problem", [
    ("exit 0", "did not run"), ("echo localhost:740$i", "port"), ("port=7401", "port"), ("false", "status 1")])
def test_the_runner_rejects_a_page_that_it_cannot_check(tmp_path, script, problem):
    with pytest.raises(AssertionError, match=problem):
        run_page(f"<!-- starts its own nodes -->\n```sh\n{script}\n```\n```sh\ntrue\n```\n", tmp_path)


def test_all_pages_are_listed():
    listed = set(re.findall(r"\]\(([\w-]+)\.md\)", PAGES["README"]))
    assert listed == {page.stem for page in GUIDE.glob("*.md")} - {"README"}


@pytest.mark.parametrize("patterns, limit", [
    (["README.md"], 1000), (["api/guide/*.md", "deploy/*.md"], 46000),
    (["*.md", *(f"{name}/**/*.md" for name in FOLDERS)], 136000)], ids=["README", "manual", "all"])
def test_the_pages_stay_short(patterns: list[str], limit: int) -> None:
    """The examples count too. Only the generated reference does not, so moving text to another page does not help."""
    pages = [page for pattern in patterns for page in TOP.glob(pattern)
             if page.parent != GUIDE / "reference" and "node_modules" not in page.parts]
    words = int(subprocess.check_output(["wc", "-w"], input=b"\n".join(page.read_bytes() for page in pages),
                                        env=os.environ | {"LC_ALL": "C.UTF-8"}))
    assert 0 < words <= limit, "remove a topic that no reader acts on, instead of compressing sentences"


def test_only_one_page_has_the_commands_of_a_rolling_restart():
    pages = [page for page, text in PAGES.items() if "call cluster.can_stop" in text and not page.startswith("reference/")]
    assert pages == ["upgrade"]


def test_the_tutorial_continues_with_the_node_of_the_quickstart() -> None:
    assert "```bash\nbash deploy/quickstart.sh\n" in PAGES["start"] and "<!-- starts its own nodes -->" not in PAGES["start"]


def test_each_guarantee_names_checks_that_exist():
    promises = re.search(r"(?ms)^## Promises$(.*?)^## ", PAGES["guarantees"])[1].split("\n### ")[1:]
    assert len(promises) >= 10
    for promise in promises:
        block = re.search(r"(?ms)^```bash\n(.+?)^```", promise)
        assert block, f"this promise has no check: {promise}"
        for command in block[1].splitlines():
            if test := re.fullmatch(r"check ([\w./]+\.py)::(\w+)", command):
                assert f"\ndef {test[2]}(" in (TOP / "tests" / "cluster" / test[1]).read_text(), command
            elif unit := re.fullmatch(r"build/tests/(test_\w+)", command):
                assert list(TOP.glob(f"tests/unit/*/{unit[1]}.c")), command
            else:
                folder, program = re.fullmatch(r"build/(tests/\w+)/(\w+)[ \d]*", command).groups()
                assert re.search(rf"add_executable\({program}\s", (TOP / folder / "CMakeLists.txt").read_text()), command
