"""A cluster whose peer TLS a proxy terminates keeps working through an upgrade from 0.6, and reports the proxy."""

import subprocess
from contextlib import contextmanager

from tests.support.authority import Authority
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.node import until
from tests.support.releases import RELEASES, SHIPPED, SHIPPED_LEVEL, level, needs_released, run, swap

pytestmark = needs_released


class BehindProxy(Cluster):
    def __init__(self, directory):
        self.proxy_ports = dict(zip(("n1", "n2", "n3"), free_ports(3)))
        self.authority = Authority(directory, "nodes")
        cert, key = self.authority.certificate("all", names="DNS:n1,DNS:n2,DNS:n3")
        (directory / "proxy.pem").write_text(cert.read_text() + key.read_text())
        super().__init__(directory, 3, *STEADY, f"--peer-cert={cert}", f"--peer-key={key}", f"--peer-ca={self.authority.ca}")

    def address(self, name):
        return f"127.0.0.1:{self.proxy_ports[name]}"

    @contextmanager
    def haproxy(self, terminates_tls):
        tls = f"ssl crt proxy.pem ca-file '{self.authority.ca}' verify required" if terminates_tls else ""
        lines = ["global", "maxconn 100", "defaults", "retries 0", "timeout connect 1m", "timeout client 1m", "timeout server 1m"]
        for name, port in self.peer_ports.items():
            lines += [f"listen {name}", f"bind {self.address(name)} {tls}", f"server {name} 127.0.0.1:{port} {tls}"]
        (self.directory / "haproxy.cfg").write_text("\n".join(lines) + "\n")
        with subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", "haproxy.cfg"], cwd=self.directory) as process:
            try:
                yield
            finally:
                process.kill()

    def reports_the_proxy(self, name):
        problems = self.wait_view(name)["problems"]
        return any(each["code"] == "level_held" and each["member"] == name and "proxy" in each["detail"] for each in problems)


def test_the_level_waits_until_the_proxy_forwards_tcp(tmp_path):
    cluster = BehindProxy(tmp_path)
    with run(RELEASES[5], cluster.launch):
        with cluster.haproxy(terminates_tls=True):
            until(lambda: all(level(cluster, name) == 6 for name in cluster.nodes), "the cluster runs", pause_s=0.05)
            last, first, second = cluster.roles()
            swap(cluster, first, SHIPPED)
            for name in second, last:
                swap(cluster, name, SHIPPED)
                until(lambda: "a proxy terminates peer TLS" in cluster[name].log_text(), "the node warns", pause_s=0.05)
                until(lambda: cluster.reports_the_proxy(name), "the diagnosis names the proxy", pause_s=0.05)
            until(lambda: {each["level"] for each in cluster.wait_view()["members"]} == {6}, "all report level 6", pause_s=0.05)
            for name, node in cluster.nodes.items():
                assert node.request("PUT", f"/v1/kv/{name}", "x")[0] == 201
            assert cluster.wait_view()["level"] == 6

        with cluster.haproxy(terminates_tls=False):
            until(lambda: all("the cluster level has risen" in node.log_text() for node in cluster.nodes.values())
                  and level(cluster, last) == SHIPPED_LEVEL, "the level rises", pause_s=0.05)
            until(lambda: not cluster.reports_the_proxy(last), "the problem has ended", pause_s=0.05)

        with cluster.haproxy(terminates_tls=True):
            until(lambda: "a proxy terminates TLS between" in cluster[last].log_text(), "the link is rejected", pause_s=0.05)
            cluster.kill9(*cluster.nodes)
