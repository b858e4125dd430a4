"""The commands of api/guide/secured-cluster.md and security.md set up a cluster with TLS, and rotate its credentials."""

import re

import pytest

from tests.cluster.machines import GUIDE, Machines
from tests.support.node import until

SETUP = ["1. Create the certificates and secrets", "2. Configure and start the nodes", "3. Check the cluster",
         "4. Give an application a token"]
ROTATION = ["Renew the certificates", "1. Accept the old and the new credentials", "2. Switch to the new credentials",
            "3. Remove the old credentials"]


def call_by_name(machines, ca="secrets", token="secrets"):
    return machines.run(f"""curl -s --noproxy '*' --connect-to ::10.0.0.1: https://coordd.example.com:7400/v1/auth/me \\
        --cacert {ca}/clients.pem -H "Authorization: Bearer $(cat {token}/admin-token)" || echo "exit $?" """)


def assert_no_certificate_warnings(machines):
    logs = "".join((machines.machine(number) / "log").read_text() for number in (1, 2, 3))
    assert "will reject" not in logs and "does not trust" not in logs


def test_the_page_secures_a_cluster(tmp_path):
    with Machines(tmp_path, 3) as machines:
        for heading in SETUP:
            machines.follow("secured-cluster.md", heading)
        assert '"identity":"admin"' in call_by_name(machines)
        assert_no_certificate_warnings(machines)
        # Python 3.13 verifies certificates as strictly as this.
        machines.run("openssl verify -x509_strict -CAfile secrets/clients.pem secrets/n1/tls.pem secrets/clients/*/client.pem")


def test_the_page_renews_expired_certificates(tmp_path):
    with Machines(tmp_path, 3) as machines:
        for heading in SETUP[:3]:
            machines.follow("secured-cluster.md", heading)
        machines.run("""coordd put order paid
            for i in 1 2 3; do for pair in tls:clients peer:peers; do
                file=secrets/n$i/${pair%:*} ca=secrets/${pair#*:}
                openssl x509 -x509toreq -in $file.pem -key $file.key -copy_extensions copy | openssl x509 -req -days -1 \\
                    -copy_extensions copy -CA $ca.pem -CAkey $ca.key -out machines/10.0.0.$i/etc/${pair%:*}.pem
            done; ssh root@10.0.0.$i systemctl restart coordd; done""")
        until(lambda: "exit 60" in call_by_name(machines), "the certificate is rejected", pause_s=0.05)
        machines.follow("security.md", "Renew expired certificates")
        assert "paid" in machines.run("coordd get order")


@pytest.mark.campaign
def test_the_page_rotates_all_credentials(tmp_path):
    with Machines(tmp_path, 3) as machines:
        machines.follow("upgrade.md", "Restart without downtime")
        for heading in SETUP:
            machines.follow("secured-cluster.md", heading)
        for heading in ROTATION:
            machines.follow("security.md", heading)
        assert '"identity":"admin"' in call_by_name(machines)
        assert "unauthenticated" in call_by_name(machines, token="old")
        assert "exit 60" in call_by_name(machines, ca="old")
        assert_no_certificate_warnings(machines)


@pytest.mark.campaign
def test_the_page_rotates_only_the_cluster_secret(tmp_path):
    keep_the_others = re.search(r"`(mkdir -m 700 new .*?)`", (GUIDE / "security.md").read_text())[1]
    with Machines(tmp_path, 3) as machines:
        for heading in SETUP:
            machines.follow("secured-cluster.md", heading)
        machines.follow("upgrade.md", "Restart without downtime")
        machines.run(keep_the_others)
        for heading in ROTATION:
            machines.follow("security.md", heading)
        assert '"identity":"admin"' in call_by_name(machines, ca="old", token="old")
        assert (machines.machine(1) / "etc" / "cluster-secret").read_text() != (tmp_path / "old" / "cluster-secret").read_text()
