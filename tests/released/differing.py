"""Finds the test functions of the last release that today's tests do not repeat.

Helpers in other files are not compared, because nearly every test uses one that has changed since the release.
"""

import ast
import re
from collections import defaultdict
from pathlib import Path

from tests.support.node import TOP

# The examples and programs that a test file runs. If one has changed, all tests of that file differ.
# In a file without a row, a function that names a path in the repository always differs.
PROGRAMS = {
    "api/test_acquiring_examples.py": ("README.md", "api/guide/*.md", "deploy/**/*.md", "deploy/examples/*/*.sh"),
    "api/test_examples.py": ("deploy/examples/*/*.sh", "deploy/examples/*/*.py"),
    "api/test_guide.py": ("README.md", "api/guide/*.md"),
    "clients/test_conformance.py": ("tests/clients/drivers/**/*",),
    "clients/test_fixtures.py": ("api/guide/testing.md", "deploy/examples/programs/[Bb]illing*", "tests/clients/fixtures/*",
                                 "api/clients/go/coorddtest/*_test.go"),
    "clients/test_go.py": ("api/clients/go/**/*_test.go",),
    "clients/test_howto.py": ("api/guide/*.md", "deploy/examples/programs/*"),
    "clients/test_java.py": ("tests/clients/java/*", "api/clients/java/curator.md"),
    "clients/test_named_tasks.py": ("tests/clients/task_vectors.json",),
    "clients/test_python_apps.py": ("api/clients/python/README.md",),
    "clients/test_readmes.py": ("README.md", "api/clients/README.md", "api/clients/*/README.md"),
    "clients/test_sick_nodes.py": ("tests/etcd/programs/holder.go",),
    "clients/test_typescript.py": ("tests/clients/typescript_*.mjs",),
    "clients/test_typescript_package.py": ("api/clients/typescript/README.md",),
    "clients/test_typescript_standby.py": ("tests/clients/typescript_standby.mjs",),
}
NAMES_A_PATH = re.compile(r"\b(TOP|GUIDE|README)\b|\(__file__\)")
CODE_BLOCK = re.compile(rb"(?ms)^```.*?^```$")
VERSION = re.compile(rb"(?<![\d.])0\.\d+\.\d+(?!\.\d)")  # Installation lines name the current one.
EVERY_TEST = "pytestmark"


def used_names(code: ast.AST) -> set[str]:
    """A parameter or a string can name a fixture."""
    fields = {ast.Name: "id", ast.arg: "arg", ast.Constant: "value"}
    return {str(getattr(node, fields[type(node)])) for node in ast.walk(code) if type(node) in fields}


def defined_names(statement: ast.stmt) -> set[str]:
    if isinstance(statement, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
        return {EVERY_TEST if "autouse" in " ".join(map(ast.unparse, statement.decorator_list)) else statement.name}
    if isinstance(statement, ast.Assign):
        return set().union(*map(used_names, statement.targets))
    return {EVERY_TEST}


def definitions_in(path: Path) -> dict[str, list[ast.stmt]]:
    """Maps each global name to the statements that give it its value. Docstrings are removed."""
    module = ast.parse(path.read_bytes() if path.is_file() else "")
    for node in ast.walk(module):
        if isinstance(node, (ast.Module, ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)) and ast.get_docstring(node):
            del node.body[0]
    definitions = defaultdict(list)
    for statement in module.body:
        if isinstance(statement, (ast.Import, ast.ImportFrom)):
            for alias in statement.names:  # One line can import names for several tests.
                name = alias.asname or alias.name.partition(".")[0]
                definitions[name].append(type(statement)(**vars(statement) | {"names": [alias]}))
        else:
            for name in defined_names(statement):
                definitions[name].append(statement)
    return definitions


def code_of_tests(path: Path) -> dict[str, str]:
    """Maps each test to its code, followed by the definitions of the file that it uses directly or indirectly."""
    definitions = definitions_in(path)
    uses = {name: set().union(*map(used_names, statements)) for name, statements in definitions.items()}
    texts = {name: "\n".join(map(ast.unparse, statements)) for name, statements in definitions.items()}

    def code_of(test: str) -> str:
        reached, pending = set(), {test, EVERY_TEST}
        while pending := (pending & uses.keys()) - reached:
            reached |= pending
            pending = set().union(*(uses[name] for name in pending))
        return "\n".join(texts[name] for name in sorted(reached))

    return {name: code_of(name) for name in definitions if name.startswith(("test_", "Test"))}


def programs_in(path: Path) -> set[bytes]:
    if not path.is_file():
        return set()
    return set(CODE_BLOCK.findall(VERSION.sub(b"", path.read_bytes()))) if path.suffix == ".md" else {path.read_bytes()}


def differing(test: Path, release: Path, today: Path) -> dict[str, bool]:
    """Returns for each test in the release's file whether it differs."""
    patterns = PROGRAMS.get(str(test.relative_to("tests")), ())
    has_other_programs = any(programs_in(path) - programs_in(today / path.relative_to(release))
                             for pattern in patterns for path in release.glob(pattern))
    current = code_of_tests(today / test)
    return {name: has_other_programs or code != current.get(name) or bool(not patterns and NAMES_A_PATH.search(code))
            for name, code in code_of_tests(release / test).items()}


def select(extent: str, tests: list[Path], release: Path) -> dict[Path, list[str]]:
    """Returns the arguments for pytest by file. `extent` is "all" or "differing"."""
    assert tests and extent in ("all", "differing"), (extent, tests)
    if extent == "all":
        return {test: [str(test)] for test in tests}
    verdicts = {test: differing(test, release, TOP) for test in tests}
    cases = {test: [f"{test}::{name}" for name, differs in verdicts[test].items() if differs] for test in tests}
    print(f"{sum(map(len, cases.values()))} of {sum(map(len, verdicts.values()))} test functions may differ from today's.")
    return {test: names for test, names in cases.items() if names}
