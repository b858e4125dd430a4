"""Runs the Kubernetes commands of api/guide/access.md against a real kube-apiserver and etcd on loopback."""

import json
import os
import re
import shlex
import shutil
import ssl
import subprocess
import urllib.request
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.etcd.programs.kubernetes import PACKAGES
from tests.etcd.programs.program import from_conda
from tests.support.cluster import free_ports
from tests.support.issuer import Issuer, openssl
from tests.support.node import TOP, Node, binary, until

pytestmark = [pytest.mark.campaign, pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed")]

ADMIN, KUBERNETES_ADMIN = "an-admin-token-for-tests", "a-kubernetes-admin-token"
REGISTER, LOCK, ROTATE = re.findall(r"(?ms)^```bash\n(.*?)^```$", (TOP / "api" / "guide" / "access.md").read_text())


@contextmanager
def running(directory, *command):
    with open(directory / f"{command[0]}.log", "ab") as log:
        process = subprocess.Popen(command, cwd=directory, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


class Kubernetes:
    def __init__(self, directory, stack):
        self.directory, self.certificate = directory, directory / "certificates" / "apiserver.crt"
        self.port, client_port, peer_port = free_ports(3)
        self.etcd, peer = f"http://127.0.0.1:{client_port}", f"http://127.0.0.1:{peer_port}"
        (directory / "tokens.csv").write_text(f"{KUBERNETES_ADMIN},admin,1,system:masters\n")
        stack.enter_context(running(directory, "etcd", "--listen-client-urls", self.etcd, "--advertise-client-urls", self.etcd,
                                    "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                                    "--initial-cluster", f"default={peer}"))

    @contextmanager
    def serving(self, signing_key, *other_keys):
        public = b"".join(openssl("pkey", "-in", key, "-pubout") for key in (signing_key, *other_keys))
        (self.directory / "public.pem").write_bytes(public)
        with running(self.directory, "kube-apiserver", f"--etcd-servers={self.etcd}", "--bind-address=127.0.0.1",
                     "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--secure-port={self.port}",
                     "--cert-dir=certificates", "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
                     "--service-cluster-ip-range=10.0.0.0/24", f"--service-account-signing-key-file={signing_key}",
                     "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
                     "--service-account-key-file=public.pem") as process:
            def ready():
                assert process.poll() is None, (self.directory / "kube-apiserver.log").read_text()[-3000:]
                try:
                    return self.request("/readyz")
                except OSError:
                    return False

            until(ready, "kube-apiserver is ready", 600, 0.5)
            yield

    def request(self, path, body=None):
        context = ssl.create_default_context(cafile=self.certificate)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # The API server's self-signed CA fails the strict checks.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        request = urllib.request.Request(f"https://127.0.0.1:{self.port}{path}", body and json.dumps(body).encode(),
                                         {"Authorization": f"Bearer {KUBERNETES_ADMIN}", "Content-Type": "application/json"})
        with opener.open(request, timeout=60) as response:
            return response.read()

    def token(self, account, *audiences):
        path = f"/api/v1/namespaces/ci/serviceaccounts/{account}/token"
        return json.loads(self.request(path, {"spec": {"audiences": audiences}}))["status"]["token"]


def run_guide(lines, kubernetes, node):
    """A shell function stands in for `kubectl get --raw PATH`."""
    script = f"""set -e -o pipefail
kubectl() {{ curl -fsS --cacert {shlex.quote(str(kubernetes.certificate))} -H 'Authorization: Bearer {KUBERNETES_ADMIN}' \\
    "https://127.0.0.1:{kubernetes.port}$3"; }}
""" + lines.replace("localhost:7400", f"127.0.0.1:{node.port}").replace("/var/run/secrets/coordd/", "")
    environment = {"PATH": f"{Path(binary()).parent}:{os.environ['PATH']}", "COORDD_ENDPOINTS": f"http://127.0.0.1:{node.port}"}
    done = subprocess.run(["bash", "-c", script], cwd=kubernetes.directory, env=environment, capture_output=True, text=True,
                          timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_a_service_account_takes_a_lock_and_keeps_it_through_a_key_rotation(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(from_conda(*PACKAGES)), prepend=os.pathsep)
    (tmp_path / "admin.token").write_text(ADMIN)
    (tmp_path / "build.sh").write_text("#!/bin/sh\necho built\n")
    (tmp_path / "build.sh").chmod(0o755)
    rsa, ecdsa = Issuer(tmp_path, "RS256").key, Issuer(tmp_path, "ES256").key
    with ExitStack() as stack, Node(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin.token")) as node:
        def ask(token, method, path, body=None):
            status, _, answer = node.request(method, path, body, {"Authorization": f"Bearer {token}"})
            return status, answer

        rules = [{"path": "/locks/ci-*", "may": ["read", "use"]}]
        assert ask(ADMIN, "PUT", "/v1/auth/policies/builds", {"rules": rules})[0] == 200
        kubernetes = Kubernetes(tmp_path, stack)
        with kubernetes.serving(rsa):
            kubernetes.request("/api/v1/namespaces", {"metadata": {"name": "ci"}})
            for account in ("builder", "other"):
                kubernetes.request("/api/v1/namespaces/ci/serviceaccounts", {"metadata": {"name": account}})
            assert '"algorithm":"RS256"' in run_guide(REGISTER, kubernetes, node)
            first = kubernetes.token("builder", "coordd")
            assert ask(first, "GET", "/v1/auth/me")[1]["identity"] == "jwt:k8s:system:serviceaccount:ci:builder"
            (tmp_path / "token").write_text(first)
            assert run_guide(LOCK, kubernetes, node) == "built\n"
            renew = f"/v1/locks/ci-1/renew?token={ask(first, 'POST', '/v1/locks/ci-1/acquire?ttl=1h')[1]['token']}"
            assert ask(kubernetes.token("other", "coordd"), "POST", "/v1/locks/ci-2/acquire")[0] == 403
            status, problem = ask(kubernetes.token("builder"), "GET", "/v1/auth/me")
            assert status == 401 and "audience" in problem["detail"]

        with kubernetes.serving(ecdsa, rsa):
            second = kubernetes.token("builder", "coordd")
            status, problem = ask(second, "POST", renew)
            assert status == 401 and "rotated" in problem["detail"]
            assert '"algorithm":"ES256"' in run_guide(ROTATE, kubernetes, node)
            assert ask(second, "POST", renew)[0] == ask(first, "POST", renew)[0] == 200
