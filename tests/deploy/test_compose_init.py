"""Compose creates a cluster at its first start, and never after the nodes have lost their volumes."""

import re
import shutil

import pytest

from tests.deploy.conftest import IMAGE, PORTS, PROGRAMS, PROJECT, SECRETS_SH, Compose, code_blocks, docker, https, run
from tests.deploy.released_files import released_deploy
from tests.support.node import TOP, until
from tests.support.releases import LAST_RELEASE, needs_released

pytestmark = pytest.mark.campaign


class Deployment(Compose):
    """Compose with one of its three sets of files."""

    def __init__(self, variant, secrets):
        super().__init__()
        self.variant, self.secrets = variant, secrets
        self.use(TOP / "deploy")

    def use(self, deploy):
        self.files = [deploy / "docker-compose.yml"]
        if self.variant != "plain":
            self.files.append(deploy / f"docker-compose.{self.variant}.yml")

    def status(self, name, method="GET"):
        """Returns the status of a request for the test's key."""
        if self.variant == "secure":
            return https(self.secrets, "localhost", PORTS[name], "admin", method, "/v1/kv/kept")[0]
        return self.ask(name, method, "/v1/kv/kept")[0]

    def expect(self, status):
        for name in PORTS:
            until(lambda name=name: self.status(name) == status, f"{name} returns {status}", 120, 0.2)

    def start(self, *names):
        self("up", "-d", "--no-build", *names)

    def lose(self, *names):
        self("rm", "-s", "-f", *names)
        docker("volume", "rm", *(f"{PROJECT}_{name}" for name in names))

    def expect_no_cluster(self):
        """The service init returns only after a cluster serves, unless it has done nothing."""
        assert docker("wait", self.container("init")) == "0"
        for name in PORTS:
            until(lambda name=name: "waits for its cluster" in str(self.ask(name, "GET", "/readyz")[2]), f"{name} waits", 60, 0.2)


@pytest.fixture
def deployment(engine, variant, tmp_path, monkeypatch):
    secrets = tmp_path / "secrets"
    run("bash", SECRETS_SH, str(secrets), "node", *PORTS)
    run("bash", SECRETS_SH, str(secrets), "client", "prometheus")
    monkeypatch.setenv("SECRETS_DIR", str(secrets))
    yield Deployment(variant, secrets)
    Deployment(variant, secrets)("down", "-v")


@pytest.fixture(scope="module")
def released_image(engine, tmp_path_factory):
    """The test's build of the last release links the libraries of this machine."""
    directory = tmp_path_factory.mktemp("image")
    for path in LAST_RELEASE, *re.findall(r"=> (\S+/lib(?!c\.|m\.)\S+)", run("ldd", LAST_RELEASE)):
        shutil.copy(path, directory)
    (directory / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY coordd /usr/bin/\nCOPY lib* /opt/\nENV LD_LIBRARY_PATH=/opt\n")
    docker("build", "-q", "-t", "coordd:released", str(directory))
    yield "coordd:released"
    docker("rmi", "coordd:released")


@pytest.mark.parametrize("variant, version", [("plain", 1), ("secure", 2), ("zookeeper", 2)])
def test_only_a_first_start_or_the_operator_creates_a_cluster(deployment, version, monkeypatch):
    if version == 2 and (PROGRAMS / "docker-compose").exists():
        monkeypatch.setenv("COMPOSE", str(PROGRAMS / "docker-compose"))
    deployment.start()
    assert deployment.status("n3", "PUT") in (200, 201)
    deployment("down")
    deployment.start()
    deployment.expect(200)
    deployment.lose("n1")
    deployment.start()
    deployment.expect(200)

    deployment.lose(*PORTS)
    pytest.raises(AssertionError, deployment.start).match("is unhealthy")
    deployment.expect_no_cluster()
    deployment("restart")
    deployment.expect_no_cluster()
    assert "Created cluster" in deployment("run", "--rm", "-T", "init", "coordd init")
    deployment.expect(404)

    assert deployment.status("n1", "PUT") in (200, 201)
    deployment("down", "-v")
    deployment.start()
    assert deployment.status("n1") == 404


@pytest.mark.parametrize("variant", ["plain"])
def test_a_first_start_of_only_the_nodes_leaves_no_permission_behind(deployment):
    deployment.start(*PORTS)
    assert docker("wait", deployment.container("init")) == "0"
    deployment.expect(404)
    deployment.lose(*PORTS)
    deployment.start(*PORTS)
    deployment.expect_no_cluster()


@pytest.mark.parametrize("variant", ["plain"])
def test_a_node_returns_after_its_data_was_moved_away(deployment):
    commands = code_blocks("README.md", "Containers")[1].replace("docker compose", f"docker-compose -p {PROJECT}")
    deployment.start()
    deployment.status("n1", "PUT")
    for count in 1, 2:
        run("bash", "-euc", commands, cwd=TOP)
        deployment.expect(200)
        assert len(docker("exec", deployment.container("n3"), "sh", "-c", "ls -d .before-*/log").split()) == count


@needs_released
@pytest.mark.parametrize("variant", ["plain", "secure"])
def test_an_upgrade_keeps_the_cluster_and_creates_none(deployment, released_image, tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("COORDD_IMAGE", released_image)
        deployment.use(released_deploy(tmp_path))
        deployment.start()
    assert deployment.status("n1", "PUT") in (200, 201)
    deployment.use(TOP / "deploy")
    for name in PORTS:
        deployment.start("--no-deps", name)
        deployment.expect(200)

    deployment.lose(*PORTS)  # The services secret and init of the new files have not run yet.
    deployment.start(*PORTS)
    deployment.expect_no_cluster()
    if deployment.variant == "secure":  # The operator forgets the second file.
        forgetful = Deployment("plain", None)
        forgetful.start(*PORTS)
        forgetful.expect_no_cluster()
