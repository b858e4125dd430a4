"""Runs the scripts that test what only the TypeScript library has."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.clients.driver import environment, missing_tools
from tests.clients.drivers import register_typescript as typescript
from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import Node, binary

pytestmark = pytest.mark.skipif(bool(missing_tools("typescript")), reason=missing_tools("typescript"))


@pytest.mark.parametrize("name", ["typescript_cases.mjs", "typescript_tasks.mjs"])
def test_the_cases_pass_and_the_process_exits_by_itself(tmp_path, name):
    script = shutil.copy(Path(__file__).with_name(name), typescript.project(tmp_path, *typescript.INTEGRATIONS))
    with Node(tmp_path / "node") as node:
        done = subprocess.run(["node", script], cwd=tmp_path, capture_output=True, text=True, timeout=240, check=False,
                              env=environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}", COORD_BINARY=binary()))
    assert done.returncode == 0 and not done.stderr, done.stdout + done.stderr


def test_the_choice_of_a_node_follows_the_vectors(tmp_path):
    script = shutil.copy(Path(__file__).with_name("typescript_choice.mjs"), typescript.project(tmp_path))
    subprocess.run(["node", script, Path(__file__).with_name("choice_vectors.txt")], timeout=240, check=True)


def test_retries_and_waits_follow_the_vectors(tmp_path: Path) -> None:
    script = shutil.copy(Path(__file__).with_name("typescript_retry.mjs"), typescript.project(tmp_path))
    subprocess.run(["node", script, Path(__file__).with_name("retry_vectors.txt")], timeout=240, check=True)


def test_the_rules_for_a_crowd(tmp_path):
    script = shutil.copy(Path(__file__).with_name("typescript_crowd.mjs"), typescript.project(tmp_path))
    subprocess.run(["node", script], timeout=240, check=True)


def test_a_response_that_precedes_the_write_callback_keeps_its_connection(tmp_path):
    script = shutil.copy(Path(__file__).with_name("typescript_reuse.mjs"), typescript.project(tmp_path))
    authority, (plain, secure) = Authority(tmp_path, "ca"), free_ports(2)
    cert, key = map(str, authority.certificate("n1", names="IP:127.0.0.1"))
    url = f"https://127.0.0.1:{secure}"
    with Node(tmp_path / "node", "--listen", f"http://127.0.0.1:{plain},{url}", "--tls-cert", cert, "--tls-key", key):
        subprocess.run(["node", script], timeout=240, check=True,
                       env=environment(COORDD_ENDPOINTS=url, COORDD_CA=str(authority.ca)))


def test_the_library_compiles_in_strict_mode():
    assert json.loads((typescript.LIBRARY / "tsconfig.json").read_text())["compilerOptions"]["strict"]
    assert (typescript.package() / "dist" / "index.d.ts").is_file()
