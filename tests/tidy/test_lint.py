"""Each linter on the new files of the tree, and on a sample that it must complain of."""

import json
import os
from pathlib import Path

import pytest

import lint
import lint_toolchains as toolchains
from tests.support.go import ETCD_MODULE
from tests.support.toolchains import directory_of

TOP = Path(__file__).resolve().parents[2]
BUILD = os.environ.get("TEST_BUILD", str(TOP / "build"))
LINTERS = lint.LINTERS + toolchains.LINTERS
HEADER = "static inline int same(int a)\n{\n    return a == a;\n}\n"
BROKEN = [
    (lint.unknown_files, "deploy/y.rb", "puts 1\n"),
    (lint.unknown_files, "deploy/y.conf", "#!/usr/bin/perl\n"),
    (lint.clang_tidy, "lib/y.c", "int y(int *x);\nint y(int *x)\n{\n    x = 0;\n    return *x;\n}\n"),
    (lint.clang_tidy, "lib/y.h", HEADER),
    (lint.shellcheck, "deploy/y.sh", "#!/bin/sh\nrm $1\n"),
    (lint.shellcheck, "deploy/y.bash", "rm $1\n"),
    (lint.shellcheck, "deploy/preinst", "#!/bin/sh\nrm $1\n"),
    (lint.flake8, "deploy/y.py", "import os\n"),
    (lint.flake8, "deploy/y", "#!/usr/bin/env python3\nimport os\n"),
    (lint.mypy, "deploy/y.py", 'y: int = "text"\n'),
    (lint.mypy, "deploy/y.pyi", "y: Unknown\n"),
    (lint.mypy_adapters, "api/clients/python/coordd/celery/y.py", "from celery import states\ny: int = states.SUCCESS\n"),
    (toolchains.javac, "deploy/Y.java", "class Y { int y = 1 / 0; }\n"),
    (toolchains.checkstyle, "deploy/Y.java", "import java.util.List;\nclass Y {}\n"),
    (lint.cmake_lint, "deploy/y.cmake", "break()\n"),
    (lint.cmake_lint, "deploy/CMakeLists.txt", "break()\n"),
    (toolchains.gofmt, "deploy/y.go", "package  y\n"),
    (toolchains.go_vet, "deploy/y.go", "package y\n\nfunc Y(y int) { y = y }\n"),
    (toolchains.eslint, "deploy/y.mjs", "const unused = 1;\n"),
    (toolchains.eslint, "deploy/y.ts", "export let y: any;\n"),
    (toolchains.eslint, "api/console/y.js", "export const same = (a, b) => a == b;\n"),
    (toolchains.actionlint, ".github/workflows/y.yml", "on: push\n"),
]


def complaints_about(files, linter, top):
    for name, text in (files | {".clang-tidy": (TOP / ".clang-tidy").read_text()}).items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)
    return linter(top, top)


@pytest.mark.parametrize("linter", LINTERS, ids=lambda linter: linter.__name__)
def test_new_files_pass(linter):
    complaints = linter(TOP, BUILD)
    if complaints:
        pytest.fail("\n".join(complaints), pytrace=False)


@pytest.mark.campaign
def test_the_program_for_the_library_of_etcd_passes():
    for name in toolchains.ETCD_PROGRAMS:
        assert not toolchains.vet(ETCD_MODULE, TOP / name)
    for source in (TOP / toolchains.RIVALS).glob("*.go"):
        assert not toolchains.vet(source.parent, source, directory_of("go", "newest") / "go")


@pytest.mark.parametrize("linter, name, text", BROKEN, ids=[f"{linter.__name__}-{name}" for linter, name, _ in BROKEN])
def test_a_broken_file_does_not(tmp_path, linter, name, text):
    complaints = complaints_about({name: text}, linter, tmp_path)
    assert complaints and name in complaints[0], complaints


def test_a_file_that_has_passed_is_analyzed_again_after_an_indirect_header_changes(tmp_path):
    files = {"lib/x.c": '#include "x.h"\n', "lib/x.h": '#include "y.h"\n', "lib/y.h": "int y(void);\n"}
    assert not complaints_about(files, lint.clang_tidy, tmp_path)
    for _ in range(2):
        assert complaints_about({"lib/y.h": HEADER}, lint.clang_tidy, tmp_path)


@pytest.mark.parametrize("second_flag, count", [("-DSTARTED", 0), ("", 1)])
def test_each_build_of_a_file_is_analyzed_separately(tmp_path, second_flag, count):
    source = ("#include <stdarg.h>\n#include <stdio.h>\nvoid y(const char *format, ...)\n{\n    va_list list;\n"
              "#ifdef STARTED\n    va_start(list, format);\n#endif\n    vprintf(format, list);\n    va_end(list);\n}\n")
    units = [{"directory": str(tmp_path), "file": f"{tmp_path}/lib/y.c", "command": f"cc {flag} -o {output} -c lib/y.c"}
             for flag, output in (("-DSTARTED", "1.o"), (second_flag, "2.o"))]
    complaints = complaints_about({"lib/y.c": source, "compile_commands.json": json.dumps(units)}, lint.clang_tidy, tmp_path)
    assert ["uninitialized va_list" in line for line in complaints] == [True] * count, complaints


@pytest.mark.parametrize("changed, reported", [("deploy/y.sh\ndeleted.sh\n", ["shellcheck deploy/y.sh"]), ("\n", [])])
def test_the_check_of_a_change_reads_only_its_files(tmp_path, monkeypatch, changed, reported):
    monkeypatch.setenv("TEST_CHANGED", str(tmp_path / "changed.txt"))
    files = dict.fromkeys(("deploy/x.sh", "deploy/y.sh"), "#!/bin/sh\nrm $1\n") | {"changed.txt": changed}
    assert [line.partition(":")[0] for line in complaints_about(files, lint.shellcheck, tmp_path)] == reported


def test_every_linter_and_every_suffix_has_a_broken_sample():
    assert {linter for linter, _, _ in BROKEN} == set(LINTERS)
    assert {Path(name).suffix for _, name, _ in BROKEN} >= set(lint.LANGUAGES)


@pytest.mark.parametrize("exempt, count", [(set(), 1), ({"lib/x.c", "lib/y.c"}, 1), ({"lib/y.h"}, 0)])
def test_an_included_header_is_reported_once_unless_it_is_exempt(tmp_path, monkeypatch, exempt, count):
    monkeypatch.setattr(lint, "exempt", lambda: exempt)
    files = {"lib/y.h": HEADER, "lib/x.c": '#include "y.h"\n', "lib/y.c": '#include "y.h"\n'}
    if "lib/x.c" in exempt:
        files["lib/x.c"] += HEADER.replace("same", "exempt")
    complaints = complaints_about(files, lint.clang_tidy, tmp_path)
    assert ["lib/y.h" in line and "misc-redundant-expression" in line for line in complaints] == [True] * count, complaints
