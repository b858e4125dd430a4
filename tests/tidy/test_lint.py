"""Each linter on the new files of the tree, and on a sample that it must complain of."""

import os
from pathlib import Path

import pytest

import lint

TOP = Path(__file__).resolve().parents[2]
BUILD = os.environ.get("TEST_BUILD", str(TOP / "build"))
BROKEN = {
    lint.clang_tidy: ("lib/y.c", "int y(int *x);\nint y(int *x)\n{\n    x = 0;\n    return *x;\n}\n"),
    lint.shellcheck: ("deploy/y.sh", "#!/bin/sh\nrm $1\n"),
    lint.flake8: ("deploy/y.py", "import os\n"),
    lint.mypy: ("deploy/y.py", 'y: int = "text"\n'),
}


@pytest.mark.parametrize("linter", lint.LINTERS, ids=lambda linter: linter.__name__)
def test_new_files_pass(linter):
    complaints = linter(TOP, BUILD)
    if complaints:
        pytest.fail("\n".join(complaints), pytrace=False)


@pytest.mark.parametrize("linter", lint.LINTERS, ids=lambda linter: linter.__name__)
def test_a_broken_file_does_not(tmp_path, linter):
    name, text = BROKEN[linter]
    (tmp_path / name).parent.mkdir()
    (tmp_path / name).write_text(text)
    (tmp_path / ".clang-tidy").write_text((TOP / ".clang-tidy").read_text())
    complaints = linter(tmp_path, tmp_path)
    assert complaints and name in complaints[0], complaints
