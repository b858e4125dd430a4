"""The compose cluster of deploy/docker-compose.yml on the engine that `docker` reaches, as a project of its own name."""

import http.client
import json
import os
import re
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

from tests.cluster.conftest import Load
from tests.deploy.github import hub, registry  # noqa: F401 (fixtures)
from tests.support.installed_library import takes_a_lock  # noqa: F401 (a fixture)
from tests.support.node import BROKEN, TOP, Client, Patient, until

PORTS = {"n1": 7400, "n2": 7410, "n3": 7420}
PROJECT = "coordd-test"
IMAGE = "coordd"
TREES = Path(os.environ.get("TEST_MACHINES") or "/nowhere")  # what run.sh has prepared
PROGRAMS = TREES / "programs" / "bin"
SECRETS_SH = str(TOP / "deploy" / "secrets.sh")


def run(*command, check=True, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert not check or done.returncode == 0, f"{' '.join(command)}: {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def docker(*words, **options):
    return run("docker", *words, **options)


def inspect(what, form):
    """What `docker inspect` tells of an object, as JSON."""
    return json.loads(docker("inspect", "-f", "{{json %s}}" % form, what))


def https(secrets, host, port, who, method, path, body=None, name=None):
    """Returns the status and text of a response, or status 0. `who` is "admin", a client of secrets.sh, or None.

    `name` is the name to expect in the server's certificate (default: `host`).
    """
    context = ssl.create_default_context(cafile=secrets / "clients.pem")
    context.verify_flags |= ssl.VERIFY_X509_STRICT  # the default since Python 3.13
    headers = {}
    if who == "admin":
        headers["Authorization"] = "Bearer " + (secrets / "admin-token").read_text(encoding="ascii").strip()
    elif who:
        context.load_cert_chain(secrets / "clients" / who / "client.pem", secrets / "clients" / who / "client.key")
    connection = http.client.HTTPSConnection(host, port, timeout=30, context=context)
    try:
        connection.sock = context.wrap_socket(socket.create_connection((host, port), 30), server_hostname=name or host)
        connection.request(method, path, body and json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)
    finally:
        connection.close()


def secured_settings(text, name, listen, peer_listen, members):
    """Edits the text of coordd.conf as its comments describe."""
    for key, value in {"listen": listen, "name": name, "peer-listen": peer_listen, "initial-cluster": members}.items():
        text = re.sub(f"^# {key} = .*", f"{key} = {value}", text, count=1, flags=re.M)
    return re.sub(r"^# (?=(tls-|peer-|admin-token-file|cluster-secret-file)\S* = )", "", text, flags=re.M)


def code_blocks(page, heading):
    """Returns the code blocks below a heading of a page in deploy/."""
    text = (TOP / "deploy" / page).read_text(encoding="utf-8")
    return text.split(f"\n## {heading}\n")[1].split("\n## ")[0].split("```\n")[1::2]


class Compose:
    """Keeps what a Cluster of tests/support keeps of processes, for containers."""

    def __init__(self):
        self.files = [TOP / "deploy" / "docker-compose.yml"]
        self.admin = {}  # The header with the admin token, after read_token.

    def __call__(self, *words):
        """docker-compose; COMPOSE may name another command, such as "docker compose"."""
        files = [word for file in self.files for word in ("-f", str(file))]
        return run(*os.environ.get("COMPOSE", "docker-compose").split(), "-p", PROJECT, *files, *words)

    def up(self, *names):
        self("up", "-d", "--no-build", *names)
        self.read_token()
        self.wait_healthy(*names)

    def read_token(self):
        """Reads the volume, which also works while the nodes are down. A cluster without access control has no token."""
        token = docker("run", "--rm", "--network=none", f"-v{PROJECT}_secret:/etc/coordd:ro", "--entrypoint=cat", IMAGE,
                       "/etc/coordd/admin-token", check=False)
        self.admin = {"Authorization": f"Bearer {token}"} if token else {}
        return token

    def container(self, name):
        return docker("ps", "-a", "-q", "--filter", f"label=com.docker.compose.project={PROJECT}",
                      "--filter", f"label=com.docker.compose.service={name}")

    def http(self, names=None):
        return {name: PORTS[name] for name in names or PORTS}

    def ask(self, name, method, path, timeout_s=5.0, anonymous=False):
        """(status, headers, answer), or (0, {}, None) when it does not answer."""
        try:
            with Client(PORTS[name], timeout_s=timeout_s) as client:
                return client.request(method, path, headers={} if anonymous else self.admin)
        except BROKEN:
            return 0, {}, None

    def request(self, name, method, path, body=None):
        """The answer that says what was done, however often leaders change meanwhile."""
        with Patient(PORTS[name], timeout_s=60.0) as client:
            return client.request(method, path, body, self.admin)

    def wait_healthy(self, *names, limit_s=180.0):
        """All are what the engine calls healthy, and members that vote."""
        def healthy(name):
            return inspect(self.container(name), ".State.Health.Status") == "healthy"

        for name in names or PORTS:
            try:
                until(lambda name=name: healthy(name), f"{name} is healthy", limit_s, 0.2)
            except AssertionError as error:
                raise AssertionError(f"{error}\n{self('logs', '--tail', '30')}") from None
        until(lambda: self.voters() == sorted(PORTS), "all vote", limit_s, 0.1)

    def voters(self):
        for name in PORTS:
            status, _, view = self.ask(name, "GET", "/v1/cluster")
            if status == 200:
                return sorted(m["name"] for m in view["members"] if m["healthy"] and m["role"] in ("leader", "follower"))
        return []

    def leader(self):
        return until(lambda: self.ask("n1", "GET", "/v1/cluster")[1].get("Coord-Leader"), "a leader", 120, 0.1)


@pytest.fixture(scope="session")
def engine():
    try:
        docker("version")
    except (AssertionError, OSError) as error:
        pytest.skip(f"no Docker engine answers: bash tests/deploy/run.sh starts one ({str(error).splitlines()[-1]})")
    docker("image", "inspect", IMAGE)


@pytest.fixture(scope="module")
def compose(engine):
    """Three healthy nodes; each test leaves them so. What comes after a module finds their ports free."""
    cluster = Compose()
    cluster("down", "-v")
    try:
        cluster.up()
        yield cluster
    finally:
        cluster("down", "-v")


@pytest.fixture(scope="module")
def load(compose):
    """Clients that fight for locks at all nodes until the last test has ended; then all that they were told is judged."""
    rules = [{"path": "/locks/h*", "may": ["read", "use"]}]
    assert compose.request("n1", "PUT", "/v1/auth/policies/anonymous", {"rules": rules})[0] == 200
    with Load(compose, count=3, think_s=0.05) as running:
        yield running
