"""The commands of deploy/secure.md secure a Compose cluster that is in use."""

import os

import pytest

from tests.deploy.conftest import PORTS, PROJECT, Compose, docker, https, inspect, run, secure_commands
from tests.deploy.test_monitoring import all_up, prometheus_image  # noqa: F401 (a fixture)
from tests.support.node import TOP, until


@pytest.mark.campaign
@pytest.mark.usefixtures("prometheus_image")
def test_tls_and_access_control(tmp_path, monkeypatch):
    compose, secrets = Compose(), tmp_path / "coordd-secrets"
    monkeypatch.setenv("SECRETS_DIR", str(secrets))

    def status(name, who, path):
        return https(secrets, "localhost", PORTS[name], who, "GET", path)[0]

    try:
        compose.up()
        token = compose.request("n1", "POST", "/v1/locks/kept/acquire?ttl=1h")[2]["token"]
        compose.files.append(TOP / "deploy" / "docker-compose.secure.yml")
        commands = secure_commands("Compose").replace("$HOME", str(tmp_path)).replace("up -d", "up -d --no-build")
        commands = commands.replace("docker compose", f"{os.environ.get('COMPOSE', 'docker-compose')} -p {PROJECT}")
        run("bash", "-euc", commands.replace("curl ", "curl --fail --retry 30 "), cwd=TOP)

        for name in PORTS:
            assert inspect(compose.container(name), ".State.Health.Status") == "healthy"
            until(lambda name=name: status(name, "admin", f"/v1/locks/kept/check?token={token}") == 200, "the lock is held")
            until(lambda name=name: status(name, None, "/metrics") == 401, "the metrics are protected")
            assert status(name, None, "/v1/locks") == 401 and compose.ask(name, "GET", "/v1/locks")[0] == 400
        assert docker("exec", compose.container("n1"), "ls", "/etc/coordd").split() == [
            "admin-token", "clients.pem", "cluster-secret", "peer.key", "peer.pem", "peers.pem", "tls.key", "tls.pem"]

        compose("--profile", "monitoring", "up", "-d", "--no-build", "prometheus")
        until(all_up, "Prometheus scrapes all nodes", 120, 0.2)
    finally:
        compose("--profile", "monitoring", "down", "-v")
