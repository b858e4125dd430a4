"""Certificates between nodes instead of a secret: who has none of the cluster's, or another node's, stays outside."""

import shutil

import pytest

from tests.cluster.conftest import PACE, Load, acquire
from tests.support.authority import Authority
from tests.support.cluster import STEADY, Cluster
from tests.support.node import until

pytestmark = pytest.mark.skipif(not shutil.which("openssl"), reason="no openssl to make certificates")


def certified(cluster, name, authority, ca=None, of=None):
    certificate, key = authority.certificate(of or name)
    node = cluster.make(name, "--initial-cluster", ",".join(f"{n}={cluster.address(n)}" for n in cluster.founders),
                        "--peer-cert", str(certificate), "--peer-key", str(key), "--peer-ca", str(ca or authority.ca))
    place = node.flags.index("--cluster-secret-file")
    del node.flags[place:place + 2]
    return node


def test_certificates(tmp_path):
    ours, theirs = Authority(tmp_path, "ours"), Authority(tmp_path, "theirs")
    cluster = Cluster(tmp_path, 3, *PACE, proxied=True)
    for name in cluster.founders:
        certified(cluster, name, ours)
    with cluster:
        with Load(cluster, seed=41) as load:
            load.goes_on(10)
            for a in cluster.nodes:
                for b in cluster.nodes:
                    if a != b:
                        cluster.proxy.set(a, b, flip=1)
            load.goes_on(10)
            cluster.proxy.kill("n1", "n2")
            load.goes_on(10)
        _, victim, other = cluster.roles()
        for authority, ca, of in ((theirs, None, None), (theirs, ours.ca, None), (ours, None, other)):
            cluster.stop(victim)
            certified(cluster, victim, authority, ca, of)
            cluster.launch(victim)
            until(lambda: cluster[victim].process.poll() is not None or cluster.ask(victim, "GET", "/readyz")[0] == 503, "it stays outside")
            status, _, answer = cluster.ask(victim, "POST", "/v1/locks/a/acquire?ttl=1s", timeout_s=10)
            assert status in (0, 503), answer
            until(lambda: "certificate" in cluster[victim].log_text() + cluster[other].log_text(), "a log names the certificate")
            assert acquire(cluster, other, "b", ttl="500ms", wait="50s")[0] == 201
            if cluster[victim].process.poll() is not None:
                cluster.launch(victim)
        cluster.kill9(victim)
        certified(cluster, victim, ours)
        cluster.restart(victim)
        assert acquire(cluster, victim, "a", ttl="1s", wait="50s")[0] == 201


@pytest.mark.parametrize("client_ca", ["issuing", "root"])
def test_a_client_certificate_cannot_join_although_one_ca_issues_all(tmp_path, client_ca):
    """The manual of the released versions sets a cluster up like this. Real nodes must still join and replace members."""
    ca = Authority(tmp_path, "issuing", Authority(tmp_path, "root"))
    (tmp_path / "admin").write_text("an-admin-token-for-tests")
    admin = {"Authorization": "Bearer an-admin-token-for-tests"}
    cluster = Cluster(tmp_path, 1, *STEADY, "--admin-token-file", str(tmp_path / "admin"))

    def launch(name, *flags, **options):
        cert, key = map(str, ca.certificate(name, **options))
        node = cluster.make(name, *(flags or ["--join", cluster.address("n1")]), "--tls-cert", cert, "--tls-key", key,
                            "--tls-client-ca", str(tmp_path / client_ca / "ca.pem"),
                            "--peer-cert", cert, "--peer-key", key, "--peer-ca", str(ca.ca))
        place = node.flags.index("--cluster-secret-file")
        del node.flags[place:place + 2]
        node.flags[node.flags.index("--listen") + 1] = f"http://127.0.0.1:{node.port}"
        return node.launch()

    def voters():
        members = cluster["n1"].request("GET", "/v1/cluster", headers=admin)[2]["members"]
        return sorted(member["name"] for member in members if member["healthy"] and member["role"] != "learner")

    launch("n1", "--initial-cluster", f"n1={cluster.address('n1')}")
    with cluster:
        cluster.wait_ready()
        assert "a client certificate may be able to join" in cluster["n1"].log_text()

        def put_policy(name, path, verb):
            body = {"rules": [{"path": path, "may": [verb]}]}
            assert cluster["n1"].request("PUT", f"/v1/auth/policies/cert:{name}", body, admin)[0] == 200

        put_policy("builder", "/locks/*", "use")
        put_policy("n3", "/cluster", "operate")
        assert cluster["n1"].request("PUT", "/v1/auth/policies/cert:revoked", {"rules": []}, admin)[0] == 200
        for client in launch("builder"), launch("revoked"):
            until(lambda: "a client certificate cannot join" in client.log_text(), "the client is rejected", pause_s=0.02)
            client.kill9()
        launch("n2")
        launch("n3")
        until(lambda: voters() == ["n1", "n2", "n3"], "the nodes have joined", pause_s=0.05)

        put_policy("n2", "/locks/*", "use")
        cluster.kill9("n2")
        shutil.rmtree(cluster["n2"].data)
        launch("n2")
        cluster.wait_ready("n2")
        until(lambda: voters() == ["n1", "n2", "n3"], "the new n2 has replaced the old one", pause_s=0.05)
