"""The README's three commands for containers build the image, start a cluster and acquire a lock."""

import json
import os
import re

import pytest

from tests.deploy.conftest import IMAGE, PROGRAMS, docker, run
from tests.support.node import TOP

FILE = "-f deploy/docker-compose.yml"


@pytest.fixture
def plugins(tmp_path, monkeypatch):
    """Installs `docker compose` as a plugin, as Docker's own packages do."""
    if not (PROGRAMS / "docker-compose").exists():
        pytest.skip("no newer docker-compose: tests/deploy/run.sh installs one if micromamba is available")
    (tmp_path / "cli-plugins").mkdir()
    for name in ("docker-compose", "docker-buildx"):
        (tmp_path / "cli-plugins" / name).symlink_to(PROGRAMS / name)
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))


@pytest.mark.campaign
@pytest.mark.skipif("TEST_COMMIT" not in os.environ, reason="needs the engine of tests/deploy/run.sh")
@pytest.mark.parametrize("command", ["docker compose", "docker-compose"])
def test_the_first_screen(engine, command, tmp_path, monkeypatch, request):
    if command == "docker compose":
        request.getfixturevalue("plugins")
    lines = re.search(r"^docker compose .*\n.*\ncurl .*$", (TOP / "README.md").read_text(encoding="utf-8"), re.M)[0]
    assert lines.startswith(f"docker compose {FILE} up -d ")
    # The build cannot download packages here, so it reuses the cached layers of the suite's own build.
    override = tmp_path / "build.yml"
    override.write_text(json.dumps({"services": {"secret": {"build": {"network": "host"}}}}), encoding="ascii")
    compose = f"{command} {FILE} -f {override}"
    monkeypatch.setenv("COMMIT", os.environ["TEST_COMMIT"])
    monkeypatch.setenv("DOCKER_BUILDKIT", "1")
    monkeypatch.setenv("COMPOSE_DOCKER_CLI_BUILD", "1")
    docker("tag", IMAGE, "kept")
    docker("rmi", IMAGE)
    try:
        answer = run("bash", "-euc", f"exec 2>&1; {lines.replace(f'docker compose {FILE}', compose)} -s", cwd=TOP)
        assert json.loads(answer.splitlines()[-1])["owner"] == "alice", answer
        assert "denied" not in answer and "lookup" not in answer, "it has tried to pull the image"
        assert docker("ps", "-q", "--filter", "name=^coordd[-_]n[123][-_]1$", "--filter", "health=healthy").count("\n") == 2
    finally:
        run("bash", "-euc", f"{compose} down -v", cwd=TOP)
        docker("tag", "kept", IMAGE)
        docker("rmi", "kept")
