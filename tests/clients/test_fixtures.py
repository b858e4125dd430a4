"""The test fixtures of all libraries: their own cases, and the manual's examples with each kind of server."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.clients.driver import LANGUAGES, LIMIT_S, environment, eventually, missing_tools
from tests.clients.drivers import register_go, register_java, register_python, register_typescript
from tests.clients.relay import Relay
from tests.support import java, pip
from tests.support.go import go
from tests.support.manual_programs import source_of
from tests.support.node import Node, binary
from tests.support.sandbox import Sandbox

CASES = Path(__file__).with_name("fixtures")
FREEZEGUN = "freezegun==1.5.5", "python-dateutil==2.9.0.post0", "six==1.17.0"
VITEST = "vitest@3.2.4", "vite@6.4.1"


def pytest_command(file, *folders):
    path = ":".join(map(str, (register_python.LIBRARY, *folders)))
    return ["env", f"PYTHONPATH={path}", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", sys.executable, "-B", "-m", "pytest", "-v",
            "-p", "coordd._pytest_plugin", "-p", "no:cacheprovider", "-o", "log_cli=true", file]


def build_cases(language, directory):
    if language == "python":
        return pytest_command(shutil.copy(CASES / "python_cases.py", directory), pip.folder_with(*FREEZEGUN))
    if language == "typescript":
        shutil.copy(CASES / "typescript.test.mjs", register_typescript.project(directory, *VITEST))
        (directory / "node_modules/coordd").unlink()  # Vitest would transform a linked package, but not an installed one.
        shutil.copytree(register_typescript.package(), directory / "node_modules/coordd",
                        ignore=shutil.ignore_patterns("node_modules"))
        return ["node_modules/.bin/vitest", "run", f"--testTimeout={LIMIT_S}000", f"--hookTimeout={LIMIT_S}000"]
    if language == "go":
        go("test", "-c", "-vet=off", "-o", directory / "cases", "./coorddtest", cwd=register_go.LIBRARY)
        return [directory / "cases", "-test.v"]
    java.javac(directory, [CASES / "FixtureTest.java"], java.library(), *java.JUNIT)
    return java.junit("coordd.testing", directory)


def build_example(language, directory):
    source = source_of("test", LANGUAGES[language].FENCE)
    if language == "python":
        (directory / "test_example.py").write_text(source)
        return pytest_command(directory / "test_example.py")
    if language == "go":
        (directory / "go.mod").write_text(
            f'module example\ngo 1.21\nrequire coordd v0.0.0\nreplace coordd => "{register_go.LIBRARY}"\n')
        (directory / "example_test.go").write_text(source)
        go("test", "-c", "-vet=off", "-o", "example", cwd=directory)
        return [directory / "example", "-test.v"]
    return {"typescript": register_typescript, "java": register_java}[language].examples(directory, [source])[0]


@contextlib.contextmanager
def started(command, directory, **variables):
    """Yields a function that waits for the end and returns the exit status and the output, and the file with the output."""
    log = directory / "output"
    variables = environment(COORD_BINARY=binary(), COORDD_ENDPOINTS=f"unix:{directory}/absent") | variables
    with open(log, "w") as output, subprocess.Popen(command, cwd=directory, stdout=output, stderr=output, env=variables) as child:
        try:
            yield lambda: (child.wait(4 * LIMIT_S), log.read_text()), log
        finally:
            child.kill()


def run(command, directory, **variables):
    with started(command, directory, **variables) as (finish, _):
        return finish()


@pytest.fixture(scope="module")
def examples(tmp_path_factory):
    directories = {name: tmp_path_factory.mktemp(name) for name in LANGUAGES if not missing_tools(name)}
    return {name: (build_example(name, directory), directory) for name, directory in directories.items()}


@pytest.fixture(params=LANGUAGES)
def language(request):
    if reason := missing_tools(request.param):
        pytest.skip(reason)
    return request.param


def test_the_cases_pass(language, tmp_path):
    (tmp_path / "cases").mkdir()
    command = build_cases(language, tmp_path / "cases")
    with Sandbox(tmp_path / "sandbox") as sandbox:
        status, output = run(command, tmp_path / "cases", COORDD_SANDBOX_URL=f"http://localhost:{sandbox.port}")
    assert status == 0 and "--- SKIP" not in output, output


def test_the_example_passes_with_a_local_program_and_leaves_no_data(language, examples, tmp_path):
    status, output = run(*examples[language], TMPDIR=str(tmp_path), JAVA_TOOL_OPTIONS=f"-Djava.io.tmpdir={tmp_path}")
    assert status == 0 and not list(tmp_path.iterdir()), output


def test_a_killed_run_leaves_no_sandbox(language, examples, tmp_path):
    def has_exited(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return ") Z " in Path(f"/proc/{pid}/stat").read_text()
        return True

    wrapper, pids = tmp_path / "coordd", tmp_path / "pids"  # It hides the log, so the fixture keeps waiting for its node.
    wrapper.write_text(f'#!/bin/sh\necho $PPID $$ >"{pids}"\nexec "{binary()}" "$@" 9>&2 2>/dev/null\n')
    wrapper.chmod(0o755)
    with started(*examples[language], COORD_BINARY=str(wrapper), TMPDIR=str(tmp_path),
                 JAVA_TOOL_OPTIONS=f"-Djava.io.tmpdir={tmp_path}"):
        eventually(lambda: any("coordd-sandbox-" in path for path, _, _ in os.walk(tmp_path)), "the sandbox has data")
        test_run, sandbox = map(int, pids.read_text().split())
        os.kill(test_run, signal.SIGKILL)
        try:
            eventually(lambda: has_exited(sandbox), "the sandbox exits")
        finally:
            if not has_exited(sandbox):
                os.kill(sandbox, signal.SIGKILL)
    assert not list(tmp_path.rglob("coordd-sandbox-*"))


def test_a_program_that_rejects_the_sandbox_fails_with_its_message(language, examples, tmp_path):
    rejecting = tmp_path / "coordd"
    rejecting.write_text(f'#!/bin/sh\necho "no such command: $1" >&2\necho "$1" >>"{tmp_path}/commands"\nexit 2\n')
    rejecting.chmod(0o755)
    status, output = run(*examples[language], COORD_BINARY=str(rejecting))
    assert status and "no such command: sandbox" in output, output
    assert set((tmp_path / "commands").read_text().split()) == {"sandbox"}


def test_a_node_that_is_not_a_sandbox_gets_no_write(language, examples, tmp_path):
    with Node(tmp_path) as node, Relay(node.port) as relay:
        status, output = run(*examples[language], COORDD_SANDBOX_URL=relay.url)
    assert status and "which is not a sandbox" in output, output
    assert {request.method for request in relay.requests} == {"GET"}


def test_all_languages_take_turns_at_one_sandbox(examples, tmp_path):
    with Sandbox(tmp_path) as sandbox, contextlib.ExitStack() as stack:
        sandbox.control("reset?owner=alice")
        sandbox.control("reserve?owner=alice&for=1h")
        variables = {"COORDD_SANDBOX_URL": f"http://localhost:{sandbox.port}", "COORD_BINARY": "absent"}
        runs = [stack.enter_context(started(*example, **variables)) for example in examples.values()]
        for _, log in runs:
            eventually(lambda: re.search("waiting for the sandbox.*alice", log.read_text()), f"{log} reports the wait")
        sandbox.control("reserve?owner=alice&for=0")
        for finish, _ in runs:
            status, output = finish()
            assert status == 0, output
