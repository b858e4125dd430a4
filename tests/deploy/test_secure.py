"""secrets.sh, and the security settings of coordd.conf, with real nodes but without systemd or containers."""

import os
import re
import subprocess

import pytest

from tests.deploy.conftest import SECRETS_SH, https, run, secured_settings
from tests.support.cluster import free_ports
from tests.support.node import TOP, binary, until


def start(directory, name, port, peer_port, members):
    """Starts a node with the settings of the package. The node's directory replaces the credentials of systemd."""
    text = (TOP / "deploy" / "coordd.conf").read_text(encoding="utf-8")
    text = secured_settings(text, name, f"127.0.0.1:{port}", f"127.0.0.1:{peer_port}", members)
    settings = directory / f"{name}.conf"
    settings.write_text(text.replace("/run/credentials/coordd.service/coordd_", f"{directory}/secrets/{name}/"), encoding="utf-8")
    with open(directory / f"{name}.log", "ab") as log:
        return subprocess.Popen([binary(), "serve", "--config", settings, "--data-dir", directory / name], stderr=log)


def test_a_cluster_runs_with_the_files_and_the_settings(tmp_path):
    secrets, ports = tmp_path / "secrets", free_ports(4)
    run("bash", SECRETS_SH, str(secrets), "node", "n1,127.0.0.1,::1")
    run("bash", SECRETS_SH, str(secrets), "node", "n2")  # A later run uses the same CAs and secrets.
    run("bash", SECRETS_SH, str(secrets), "client", "prometheus")
    assert not [path for path in [secrets, *secrets.rglob("*")] if path.stat().st_mode & 0o077]
    with pytest.raises(AssertionError, match="verification failed"):
        run("openssl", "verify", "-CAfile", f"{secrets}/peers.pem", f"{secrets}/clients/prometheus/client.pem")

    members = f"n1=127.0.0.1:{ports[2]},n2=127.0.0.1:{ports[3]}"
    nodes = [start(tmp_path, name, ports[i], ports[i + 2], members) for i, name in enumerate(["n1", "n2"])]
    try:
        def status(who, method, path, body=None):
            return https(secrets, "127.0.0.1", ports[0], who, method, path, body)[0]

        run(binary(), "init", "--wait", "2m", "--endpoints", f"https://127.0.0.1:{ports[0]}", "--ca", f"{secrets}/clients.pem",
            "--token-file", f"{secrets}/admin-token")
        policy = {"rules": [{"path": "/metrics", "may": ["read"]}]}
        until(lambda: status("admin", "PUT", "/v1/auth/policies/cert:prometheus", policy) == 200, "the cluster serves", 120, 0.1)
        until(lambda: status(None, "GET", "/metrics") == 401, "the metrics are protected")
        assert (status(None, "GET", "/v1/locks"), status("prometheus", "GET", "/v1/locks")) == (401, 403)
        run(binary(), "health", "--live", env=os.environ | {"COORDD_LISTEN": f"127.0.0.1:{ports[0]}"})
        assert not re.findall("level=warn.*(?:secret|CA|token).*", (tmp_path / "n1.log").read_text(encoding="utf-8"))

        # A node that restarts without a quorum still serves its metrics to the scraper.
        for node in nodes:
            node.terminate()
            node.wait(60)
        nodes.append(start(tmp_path, "n1", ports[0], ports[2], members))
        until(lambda: status(None, "GET", "/metrics") == 401, "the node has restarted", 120, 0.1)
        assert status("prometheus", "GET", "/metrics") == 200
    finally:
        for node in nodes:
            node.kill()
            node.wait()


@pytest.mark.parametrize("words", [["node"], ["nodes", "n1"], ["node", "../n1"], ["node", "n1,a b"], ["node", "clients"],
                                   ["client", "a/CN=admin"]])
def test_bad_arguments_create_nothing(tmp_path, words):
    done = subprocess.run(["bash", SECRETS_SH, tmp_path / "secrets", *words], capture_output=True, text=True, check=False)
    assert done.returncode != 0 and "secrets.sh" in done.stderr and not list(tmp_path.iterdir())
