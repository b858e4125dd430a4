"""The console in Chromium, against a cluster of three nodes. The cases are the exported functions of the modules in MODULES."""

import contextlib
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.authority import Authority
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.issuer import Issuer
from tests.support.node import LISTENING, WAITING, Node, binary, until
from tests.support.npm import npm_install
from tests.support.small_disk import fill, small_disk  # noqa: F401
from tests.zookeeper.client import Client
from tests.zookeeper.wire import Mode, create

HERE = Path(__file__).resolve().parent
# The last case of the last module restarts nodes.
MODULES = ("questions.js", "incidents.js", "actions.js", "races.js", "text.js", "appearance.js", "rights.js", "manual.js",
           "identities.js", "messages.js", "waits.js", "dialogs.js", "everyday.js", "failures.js")
ADMIN_TOKEN = "the-admin-token-of-the-console-tests"


def cases():
    for module in MODULES:
        for name in re.findall(r"^export async function (\w+)", (HERE / module).read_text(), re.M):
            yield pytest.param(module, name, id=name, marks=[pytest.mark.campaign] if name.startswith("campaign") else [])


class Stage(contextlib.ExitStack):
    """A dedicated node for the incident of one case."""

    def __init__(self, directory, disk):
        super().__init__()
        self.directory, self.disk = directory, disk

    def start(self, *flags):
        etcd_port, self.zookeeper_port = free_ports(2)
        etcd = f"127.0.0.1:{etcd_port}"
        flags += ("--zookeeper-listen", f"127.0.0.1:{self.zookeeper_port}", "--zookeeper-timeout-max", "10m")
        self.node = self.enter_context(Node(self.directory, "--etcd-listen", etcd, *flags, data=self.disk and self.disk / "data"))
        return {"base": f"http://127.0.0.1:{self.node.port}", "etcd": f"http://{etcd}"}

    def start_with_tls(self) -> dict[str, object]:
        """Also returns a JWT, and the settings of an issuer that gives it the policy `viewer`."""
        certificate, key = Authority(self.directory, "ca").certificate("node", names="IP:127.0.0.1")
        (self.directory / "admin.token").write_text(ADMIN_TOKEN)
        flags = "--tls-cert", str(certificate), "--tls-key", str(key), "--admin-token-file", "admin.token"
        node, issuer = self.enter_context(Node(self.directory, *flags)), Issuer(self.directory)
        return {"base": f"https://127.0.0.1:{node.port}", "issuer": issuer.settings("viewer"), "jwt": issuer.sign()}

    def start_without_init(self) -> str:
        port, peer_port = free_ports(2)
        (self.directory / "secret").write_text("the-secret-of-a-cluster-that-is-never-created")
        (self.directory / "admin.token").write_text(ADMIN_TOKEN)
        node = Node(self.directory, "--listen", f"127.0.0.1:{port}", "--name", "n1", "--peer-listen", f"127.0.0.1:{peer_port}",
                    "--initial-cluster", f"n1=127.0.0.1:{peer_port}", "--cluster-secret-file", "secret",
                    "--admin-token-file", "admin.token")
        self.callback(node.launch().kill9)
        until(lambda: WAITING in node.log_text() and LISTENING.search(node.log_text()), "the node waits")
        return f"http://127.0.0.1:{port}"

    def hold_znode(self, parent: str, name: str, data: str) -> None:
        client = self.enter_context(Client(self.zookeeper_port, 600_000))
        client.call(create(parent))
        client.call(create(f"{parent}/{name}", data.encode(), mode=Mode.EPHEMERAL))

    def nest_locks(self, endpoint: str, outer: str, inner: str) -> None:
        lock = [binary(), "lock", "--endpoints", endpoint, "--ttl", "10m"]
        command = [*lock, outer, "--", *lock, inner, "--", "true"]
        environment = os.environ | {"COORDD_ACCESS_TOKEN": ADMIN_TOKEN}
        self.callback(self.enter_context(subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL)).terminate)

    def fill_disk(self):
        fill(self.disk)


class Driver:
    def __init__(self, process, cluster, empty_node):
        self.process, self.cluster = process, cluster
        self.settings = {"nodes": {name: f"http://127.0.0.1:{port}" for name, port in cluster.http().items()},
                         "emptyNode": f"http://127.0.0.1:{empty_node.port}", "token": ADMIN_TOKEN}
        self.receive()

    def receive(self):
        line = self.process.stdout.readline()
        assert line, "driver.js has exited"
        return json.loads(line)

    def send(self, message):
        print(json.dumps(message, default=lambda _: None), file=self.process.stdin, flush=True)

    def run(self, module, name, stage=None):
        self.send({"module": (HERE / module).as_uri(), "name": name, **self.settings})
        while "method" in (message := self.receive()):
            self.send(getattr(stage if "stage" in message else self.cluster, message["method"])(*message["args"]))
        if message["failure"]:
            pytest.fail(message["failure"], pytrace=False)


@pytest.fixture(scope="module")
def driver(tmp_path_factory):
    # The headless shell is Chromium without its own user interface, which would cost more CPU time than the console.
    chromium = shutil.which("chromium-headless-shell") or shutil.which("chromium") or pytest.skip("Chromium is not installed")
    packages = npm_install("playwright-core@1.66.1", "axe-core@4.14.1")
    directory = tmp_path_factory.mktemp("console")
    token_file = directory / "admin.token"
    token_file.write_text(ADMIN_TOKEN)
    token_file.chmod(0o600)
    command = ["node", HERE / "driver.js", packages, chromium]
    with (Cluster(directory, 3, "--admin-token-file", str(token_file), *STEADY) as cluster,
          Node(directory / "empty") as empty_node,
          subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as process):
        driver = Driver(process, cluster, empty_node)
        driver.run("data.js", "fill")
        yield driver


@pytest.mark.parametrize("module, name", cases())
def test_case(driver, module, name, tmp_path, request):
    with Stage(tmp_path, request.getfixturevalue("small_disk") if "FullDisk" in name else None) as stage:
        driver.run(module, name, stage)
