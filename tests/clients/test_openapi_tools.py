"""Widely used OpenAPI tools accept the specification, and a client that they generate works."""

import json
import os
import secrets
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.clients import generators
from tests.support.node import Node
from tests.support.npm import npm_install

OFFLINE = {"REDOCLY_TELEMETRY": "off", "REDOCLY_SUPPRESS_UPDATE_NOTICE": "true"}
SECRET = secrets.token_hex(24)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    directory = tmp_path_factory.mktemp("node")
    (directory / "token").write_text(SECRET)
    (directory / "token").chmod(0o600)
    with Node(directory, "--admin-token-file", "token") as started:
        yield started


@pytest.fixture
def project(node, tmp_path):
    (tmp_path / "openapi.json").write_text(json.dumps(node.request("GET", "/v1/openapi.json")[2]))
    return tmp_path


def run(directory, *command):
    done = subprocess.run(command, cwd=directory, env=os.environ | OFFLINE, capture_output=True, text=True, timeout=500,
                          check=False)
    assert done.returncode == 0, (done.stdout + done.stderr)[-8000:]
    return done.stdout


def test_redocly_finds_no_error_and_no_invalid_example(project):
    redocly = npm_install("@redocly/cli@2.83.0") / "node_modules/.bin/redocly"
    options = ["--extends=recommended", "--format=json", "--max-problems=10000"]
    report = json.loads(run(project, redocly, "lint", *options, "openapi.json"))
    assert report["totals"]["errors"] == 0
    assert not [problem for problem in report["problems"] if "example" in problem["ruleId"]]


def test_a_generated_typescript_client_compiles_and_works(node, project):
    modules = npm_install("openapi-typescript@7.13.0", "openapi-fetch@0.17.0", "typescript@5.9.3") / "node_modules"
    (project / "node_modules").symlink_to(modules)
    (project / "package.json").write_text('{"type": "module"}')
    shutil.copy(Path(__file__).with_name("openapi_client.ts"), project)
    run(project, modules / ".bin/openapi-typescript", "openapi.json", "--output", "coordd.ts")
    options = ["--strict", "--target", "es2022", "--module", "nodenext", "--skipLibCheck"]
    run(project, modules / ".bin/tsc", *options, "openapi_client.ts")
    run(project, "node", "openapi_client.js", f"http://127.0.0.1:{node.port}", SECRET)


@pytest.mark.campaign
@pytest.mark.parametrize("language", ["python", "php", "rust"])
def test_a_client_that_is_generated_from_the_simple_form_works(node, tmp_path, language):
    def call(method, path, body=None):
        status, _, answer = node.request(method, path, body, {"Authorization": f"Bearer {SECRET}"})
        assert status < 300, answer
        return answer

    call("PUT", f"/v1/kv/{language}/a", "blue")
    call("PUT", f"/v1/kv/{language}/b", b"\xff")
    (tmp_path / "openapi.json").write_text(json.dumps(call("GET", "/v1/openapi.json?form=simple")))
    program = getattr(generators, language)(tmp_path)
    lines = run(tmp_path, *program, f"http://127.0.0.1:{node.port}", SECRET, language).splitlines()
    token = call("GET", f"/v1/locks/{language}")["token"]
    assert lines == [str(token), f"lock_held {language}", "blue", f"{language}/a blue /w=="]
    assert call("GET", f"/v1/kv?prefix={language}")["keys"][0]["value"] == "written"
    task, = call("GET", f"/v1/queues/{language}/tasks?state=done")["tasks"]
    assert call("GET", f"/v1/queues/{language}/tasks/{task['id']}")["result"] == 21
