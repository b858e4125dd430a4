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
