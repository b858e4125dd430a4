"""The commands of api/guide/secured-cluster.md secure a Compose cluster that is in use."""

import os
import ssl

import pytest

from tests.cluster.machines import examples
from tests.deploy.conftest import PORTS, PROJECT, Compose, docker, https, inspect, run
from tests.support.node import TOP, until
from tests.support.prometheus import all_up, prometheus_image  # noqa: F401


@pytest.mark.campaign
@pytest.mark.usefixtures("prometheus_image")
def test_tls_and_access_control(tmp_path, monkeypatch):
    compose, secrets = Compose(), tmp_path / "coordd-secrets"
    monkeypatch.setenv("SECRETS_DIR", str(secrets))

    def status(name, who, path):
        return https(secrets, "localhost", PORTS[name], who, "GET", path)[0]

    try:
        compose.up()
        generated = compose.admin["Authorization"]
        token = compose.request("n1", "POST", "/v1/locks/kept/acquire?ttl=1h")[2]["token"]
        compose.files.append(TOP / "deploy" / "docker-compose.secure.yml")
        commands = examples("secured-cluster.md", "Compose")[0].match["script"]
        commands = commands.replace("$HOME", str(tmp_path)).replace("up -d", "up -d --no-build")
        commands = commands.replace("docker compose", f"{os.environ.get('COMPOSE', 'docker-compose')} -p {PROJECT}")
        commands = commands.replace("curl ", "curl --fail --retry 30 ")
        run("bash", "-euc", commands, cwd=TOP)

        for name in PORTS:
            assert inspect(compose.container(name), ".State.Health.Status") == "healthy"
            until(lambda name=name: status(name, "admin", f"/v1/locks/kept/check?token={token}") == 200, "the lock is held")
            until(lambda name=name: status(name, None, "/metrics") == 401, "the metrics are protected")
            assert status(name, None, "/v1/locks") == 401 and compose.ask(name, "GET", "/v1/locks")[0] == 400
        with pytest.raises(AssertionError, match="401"):
            run("curl", "-fsS", "--cacert", str(secrets / "clients.pem"), "-H", f"Authorization: {generated}",
                "https://localhost:7400/v1/locks")
        assert docker("exec", compose.container("n1"), "ls", "/etc/coordd").split() == [
            "admin-token", "clients.pem", "cluster-secret", "peer.key", "peer.pem", "peers.pem", "tls.key", "tls.pem"]

        compose("--profile", "monitoring", "up", "-d", "--no-build", "prometheus")
        until(all_up, "Prometheus scrapes all nodes", 120, 0.2)

        # The same commands renew the certificates, and no node restarts.
        started = [inspect(compose.container(name), ".State.StartedAt") for name in PORTS]
        run("bash", "-euc", commands, cwd=TOP)
        for name, port in PORTS.items():
            renewed = (secrets / name / "tls.pem").read_text(encoding="ascii")
            until(lambda port=port, renewed=renewed: ssl.get_server_certificate(("127.0.0.1", port)) == renewed,
                  f"{name} presents its new certificate", 120, 0.2)
        assert [inspect(compose.container(name), ".State.StartedAt") for name in PORTS] == started
    finally:
        compose("--profile", "monitoring", "down", "-v")
