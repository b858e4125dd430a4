"""How the TypeScript library reads responses, and how it keeps its grants without or with the standby thread."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.clients.driver import environment, missing_tools
from tests.clients.drivers import register_typescript as typescript
from tests.support.node import Node

pytestmark = pytest.mark.skipif(bool(missing_tools("typescript")), reason=missing_tools("typescript"))


def run(directory: Path, name: str) -> None:
    script = shutil.copy(Path(__file__).with_name(name), typescript.project(directory))
    with Node(directory / "node") as node:
        subprocess.run(["node", script], timeout=240, check=True,
                       env=environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}"))


def test_echoes_keepalives_and_warnings(tmp_path: Path) -> None:
    run(tmp_path, "typescript_responses.mjs")


@pytest.mark.timing
def test_3000_grants_need_no_standby_thread(tmp_path: Path) -> None:
    run(tmp_path, "typescript_many_grants.mjs")
