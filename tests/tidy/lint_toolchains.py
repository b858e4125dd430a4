"""The linters that need Java, Go, Node.js or conda-forge. A test is skipped if one of the last three is missing."""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

import rules
from lint import EXEMPT, all_sources, run, sources, whole
from tests.clients.drivers.register_go import DRIVER
from tests.support import conda, java, maven
from tests.support.go import go
from tests.support.npm import npm_install

# typescript-eslint parses with the JavaScript API of TypeScript 5. The library's own compiler is newer and lacks that API.
ESLINT = "eslint@10.17.0", "typescript-eslint@8.77.0", "typescript@5.9.3"
# go vet must compile etcd's library for these programs, so only the campaign checks them.
ETCD_PROGRAMS = "tests/etcd/programs/recipes.go", "tests/etcd/programs/holder.go", "tests/etcd/programs/mutex.go"
RIVALS = "tests/bench/rivals"
# These need hundreds of jars, so only the campaign compiles them, also with warnings as errors.
ZOOKEEPER_PROGRAMS = "tests/zookeeper/programs/"


def gofmt(top, _):
    program = Path(go("env", "GOROOT", cwd=top).strip()) / "bin" / "gofmt"
    done = subprocess.run([program, "-l", *sources(top, "go")], cwd=top, input="", capture_output=True, text=True, check=False)
    return [f"{name}: run gofmt -w" for name in done.stdout.splitlines()] + done.stderr.splitlines()


def vet(directory, target, program=None):
    try:
        go("vet", target, cwd=directory, program=program)
    except AssertionError as failure:
        return [str(failure)]
    return []


def go_vet(top, _):
    """A file outside any module is a whole program. It is checked in the driver's module, where it can import the library."""
    targets = set()
    for name in set(sources(top, "go")) - set(ETCD_PROGRAMS):
        module = next((top / parent for parent in Path(name).parents if (top / parent / "go.mod").is_file()), None)
        targets.add((module, "./...") if module else (DRIVER, str(top / name)))
    return [line for target in sorted(targets - {(top / RIVALS, "./...")}) for line in vet(*target)]


def eslint(top, _):
    if not (names := sources(top, "javascript")):
        return []
    modules = npm_install(*ESLINT) / "node_modules"
    with tempfile.TemporaryDirectory() as copy:
        for name in names:  # ESLint looks for its plugins next to its configuration, and for files only below it.
            Path(copy, name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(top / name, Path(copy, name))
        shutil.copy(Path(__file__).with_name("eslint.config.mjs"), copy)
        Path(copy, "node_modules").symlink_to(modules)
        command = [modules / ".bin" / "eslint", "--config", "eslint.config.mjs", "--format", "json", *names]
        done = subprocess.run(command, cwd=copy, capture_output=True, text=True, check=False)
    assert done.returncode in (0, 1) and done.stdout, done.stderr
    return [f"{file['filePath'].removeprefix(f'{copy}/')}:{each.get('line')}: {each['message']}"
            for file in json.loads(done.stdout) for each in file["messages"]]


def actionlint(top, _):
    if not (names := sources(top, "workflow")):
        return []
    programs = conda.install("actionlint=1.7.12")
    if not programs:
        pytest.skip("this test needs micromamba to install actionlint")
    return run(top, [str(programs / "actionlint"), "-oneline", *names])


def javac(top, _):
    if not (names := whole([name for name in all_sources(top, "java") if not name.startswith(ZOOKEEPER_PROGRAMS)])):
        return []
    with tempfile.TemporaryDirectory() as classes:
        libraries = java.class_path(*java.JUNIT, *java.CURATOR, maven.spring_class_path())
        command = [*java.JAVAC, *libraries, "-Xstdout", "/dev/stdout", "-d", classes]
        return run(top, [*command, *names])


def checkstyle(top, _):
    names = sorted(set(sources(top, "java")) & set(rules.written(top)))
    return run(top, ["checkstyle", "-c", str(EXEMPT.with_name("checkstyle.xml")), *names]) if names else []


LINTERS = (javac, checkstyle, gofmt, go_vet, eslint, actionlint)
