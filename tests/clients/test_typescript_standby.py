"""The standby thread of the TypeScript library keeps grants while the event loop is blocked for longer than their TTL."""

import os
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.clients.driver import environment, eventually, missing_tools
from tests.clients.drivers import register_typescript as typescript
from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import Node
from tests.support.npm import npm_install

pytestmark = [pytest.mark.timing, pytest.mark.skipif(bool(missing_tools("typescript")), reason=missing_tools("typescript"))]

Start = Callable[..., subprocess.Popen[str]]
SCRIPT = "typescript_standby.mjs"
PRELOAD = 'if (!require("node:worker_threads").isMainThread) throw new Error("the preload ran in a thread");'
JEST_TEST = """
test("a blocked test keeps its lock", async () => {
  jest.useFakeTimers({ now: 0 });
  const { Coordd } = require("coordd");
  await new Coordd().withLock("jest", { ttl: 4000 }, () => {
    jest.advanceTimersByTime(3600000);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5000);
  });
  process.stdout.write("passed\\n");
}, 120000);
"""


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with Node(tmp_path / "node") as running:
        yield running


@pytest.fixture
def start(tmp_path: Path, node: Node) -> Iterator[Start]:
    """A function that starts Node.js in a project with the library and the script."""
    shutil.copy(Path(__file__).with_name(SCRIPT), typescript.project(tmp_path))
    processes: list[subprocess.Popen[str]] = []

    def start_process(*arguments: str, **variables: str) -> subprocess.Popen[str]:
        variables.setdefault("COORDD_ENDPOINTS", f"http://127.0.0.1:{node.port}")
        processes.append(subprocess.Popen(["node", *arguments], cwd=tmp_path, env=environment(**variables), text=True,
                                          stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        return processes[-1]

    yield start_process
    for process in processes:
        with process:
            process.kill()


def expect_success(*processes: subprocess.Popen[str]) -> None:
    for process in processes:
        output, errors = process.communicate(timeout=120)
        assert (process.returncode, output, errors) == (0, "passed\n", ""), f"{process.args!r}: {errors}"


def test_a_blocked_program_keeps_its_grants_and_learns_what_happened(start: Start) -> None:
    names = "allKinds", "lateResponse", "unsentResult", "lossAndYield", "boundedReports", "slowNode", "ownClock"
    expect_success(*(start(SCRIPT, name) for name in names))


def test_grants_that_must_end_do_and_the_loss_reports_why(start: Start, node: Node, tmp_path: Path) -> None:
    flags = start("--help").communicate()[0]
    permission = ["--permission" if " --permission " in flags else "--experimental-permission", "--allow-fs-read=*"]
    permission += ["--allow-net"] if "--allow-net " in flags else []
    forbidden = start(*permission, "--no-warnings", SCRIPT, "forbiddenThread")
    names = "stopped", "endedGrants", "terminatedThread", "stalledLeader", "limitedStall"
    stopped, *others = (start(SCRIPT, name) for name in names)
    eventually((tmp_path / "holding").exists, "the program holds its lock")
    eventually(lambda: not node.request("GET", "/v1/locks/stopped")[2]["holders"], "the lock expires")
    stopped.send_signal(signal.SIGCONT)
    expect_success(stopped, forbidden, *others)


def test_it_works_in_a_bundle_in_jest_and_with_preloads(start: Start, tmp_path: Path) -> None:
    jest = npm_install("jest@30.5.2") / "node_modules" / ".bin" / "jest"
    esbuild = npm_install("esbuild@0.25.10") / "node_modules" / ".bin" / "esbuild"
    subprocess.run([esbuild, SCRIPT, "--bundle", "--minify", "--platform=node", "--outfile=bundle.cjs"], cwd=tmp_path, check=True)
    (tmp_path / "preload.cjs").write_text(PRELOAD)
    (tmp_path / "standby.test.cjs").write_text(JEST_TEST)
    tests = start(str(jest), "--detectOpenHandles", "--transform={}", TMPDIR=str(tmp_path))
    expect_success(start("bundle.cjs", "firstGrant"),
                   start("--require=./preload.cjs", SCRIPT, "firstGrant", NODE_OPTIONS="--import=./preload.cjs"))
    output, errors = tests.communicate(timeout=120)
    assert (tests.returncode, output) == (0, "passed\n") and "open handle" not in errors, errors


def test_it_reaches_a_host_name_over_tls_while_the_thread_pool_is_full(start: Start, tmp_path: Path) -> None:
    authority, (plain, secure) = Authority(tmp_path, "ca"), free_ports(2)
    cert, key = authority.certificate("n1", names="DNS:localhost")
    token = tmp_path / "token"
    token.write_text("an-admin-token-that-is-long-enough-0123456789")
    token.chmod(0o600)
    os.mkfifo(tmp_path / "fifo")
    with Node(tmp_path / "secure", "--listen", f"http://127.0.0.1:{plain},127.0.0.1:{secure}", "--tls-cert", str(cert),
              "--tls-key", str(key), "--admin-token-file", str(shutil.copy(token, tmp_path / "admin"))):
        expect_success(start(SCRIPT, "fullPoolAndDeletedCredentials", COORDD_ENDPOINTS=f"https://localhost:{secure}",
                             COORDD_CA=str(authority.ca), COORDD_TOKEN_FILE=str(token)))
