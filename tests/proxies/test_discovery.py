"""The service of deploy/examples/discovery, with the default settings of a group.

nginx is reloaded by `coordd watch`, and HAProxy queries `coordd dns` as the guide describes.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

from tests.proxies.conftest import GUIDE, need
from tests.proxies.proxy import PATH, Proxy
from tests.support.client import keeper_of
from tests.support.cluster import Cluster, free_ports
from tests.support.dns import Dns, endpoints
from tests.support.node import BROKEN, TOP, Client, binary, until
from tests.support.proxy import Proxy as Network

EXAMPLE = TOP / "deploy" / "examples" / "discovery"
GROUP = "/v1/groups/web"
TTL_S = 15


def fetch(proxy):
    """Returns the name of the instance that responded, or None."""
    with contextlib.suppress(*BROKEN), Client(proxy.port) as client:
        status, _, body = client.request("GET", "/")
        return body.strip() if status == 200 else None


class Site(contextlib.ExitStack):
    def open(self, directory, nodes):
        need("nginx", "haproxy")
        self.directory, self.node, self.node_ports = directory, nodes[0], [node.port for node in nodes]
        self.wrappers, self.ports = {}, {}
        self.dns = self.enter_context(Dns(directory, self.node_ports))
        servers = directory / "web.servers"
        servers.write_text("server 127.0.0.1:9 down;\n")
        text = (EXAMPLE / "site.conf").read_text().replace("/etc/nginx/web.servers", str(servers))
        nginx = self.enter_context(Proxy("nginx", directory / "nginx", text.replace("8080", "127.0.0.1:PORT")))
        self.spawn("watch", "/groups/web", *endpoints(*self.node_ports), "--", "sh", EXAMPLE / "reload.sh", "web", servers,
                   "-p", nginx.directory, "-c", nginx.conf, "-e", "stderr")
        text = re.search(r"(?s)```haproxy\n(.*?)```", (GUIDE / "groups.md").read_text())[1].replace("7453", str(self.dns.port))
        text += "frontend front\n bind 127.0.0.1:PORT\n default_backend web\n"
        self.proxies = nginx, self.enter_context(Proxy("haproxy", directory / "haproxy", text))

    def spawn(self, *arguments):
        process = subprocess.Popen([binary(), *map(str, arguments)], env=os.environ | {"PATH": f"{Path(binary()).parent}:{PATH}"})
        self.callback(process.wait, 60)
        self.callback(process.terminate)
        return process

    def start(self, name, version="v1", through=None):
        """The service listens only after `allow` has been called for its name."""
        self.ports[name], = free_ports(1)
        address, gate = f"127.0.0.1:{self.ports[name]}", self.directory / name
        script = 'echo $$ >"$0.pid"; until [ -e "$0" ]; do sleep 0.2; done; exec "$@"'
        self.wrappers[name] = self.spawn(
            "member", "web", name, "--address", address, "--version", version, "--check-http", f"http://{address}/health",
            "--drain-for", "3s", *endpoints(*(through or self.node_ports)), "--",
            "sh", "-c", script, gate, sys.executable, EXAMPLE / "service.py", "127.0.0.1", self.ports[name], name)
        keeper_of(self.wrappers[name])  # It has joined.

    def allow(self, names):
        for name in names:
            (self.directory / name).touch()

    def stop(self, name):
        self.wrappers[name].terminate()
        assert self.wrappers[name].wait(60) == 0 and self.get(f"/members/{name}")["state"] == "left"

    def get(self, path):
        return self.node.request("GET", GROUP + path)[2]

    def names_in(self, text):
        return {name for name, port in self.ports.items() if re.search(rf"[: ]{port}\b", str(text))}

    def views(self, online=True):
        """Yields the name of each view, and the instances that get traffic according to it."""
        if online:
            for view in "/members?serving=true", "/members?eligible=true":
                yield view, {member["id"] for member in self.get(view)["members"]}
            yield "export", self.names_in(self.get("/nginx"))
            yield "pick", {self.get("/pick?policy=round_robin").get("id") for _ in range(15)}
        yield "DNS", self.names_in(self.dns.dig("web.group", "SRV").data())
        for proxy in self.proxies:
            yield proxy.name, {fetch(proxy) for _ in range(15)}

    def expect(self, names, limit_s=45):
        """The default limit is shorter than a probation."""
        try:
            until(lambda: all(seen == set(names) for _, seen in self.views()), f"all views have {names}", limit_s, 0.3)
        except AssertionError as error:
            raise AssertionError(f"{error}: {dict(self.views())}") from None

    def labels(self, label):
        items = [item["labels"] for item in self.get("/http_sd")]
        return {item["__meta_coordd_member"]: item[f"__meta_coordd_{label}"] for item in items}

    @contextlib.contextmanager
    def losing_no_request(self):
        results, done = [], threading.Event()

        def send():
            while not done.wait(0.05):
                results.extend((proxy.name, fetch(proxy)) for proxy in self.proxies)

        thread = threading.Thread(target=send)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        print(len(results), "requests")
        assert results and not [proxy for proxy, instance in results if not instance]


def test_both_proxies_follow_the_group(node, tmp_path):
    with Site() as site:
        site.open(tmp_path, [node])
        site.allow("ab")
        for name in "ab":
            site.start(name)
        site.expect("ab", 120)
        node.request("POST", f"{GROUP}/members/a/drain")
        site.expect("b", 120)


def scale_up(site):
    for name in "cde":
        site.start(name)
    site.expect("ab")
    assert site.labels("health") == dict.fromkeys("ab", "pass") | dict.fromkeys("cde", "fail")
    site.allow("cde")
    site.expect("abcde")


def deploy(site, network):
    for name in "abcde":
        site.stop(name)
        site.start(name, "v2", network.ports.values() if name in "ab" else None)
        site.expect("abcde")
    assert site.labels("version") == dict.fromkeys("abcde", "v2") and not site.get("/history")["all"]["failures"]


def crash(site):
    os.kill(int((site.directory / "e.pid").read_text()), signal.SIGKILL)
    site.expect("abcd")
    assert site.labels("state")["e"] == "failed" and site.get("/history")["all"]["failures"] == 1
    site.node.request("DELETE", f"{GROUP}/members/e?force=true")
    assert "e" not in site.labels("state")


def outage(site, cluster):
    cluster.kill9(*cluster.nodes)
    time.sleep(TTL_S + 3)  # The length of the outage is the fault.
    assert all(seen == set("abcd") for _, seen in site.views(online=False))
    cluster.start()
    site.expect("abcd")


def partition(site, network):
    site.node.request("POST", f"{GROUP}/members/b/drain")
    for name in network.names:
        network.both("?", name, hold=True)
    until(lambda: [site.labels("state")[name] for name in "ab"] == ["failed"] * 2, "both have failed", pause_s=0.3)
    site.expect("cd")
    network.heal()
    until(lambda: site.labels("state")["b"] == "draining", "the drained member has rejoined", pause_s=0.3)
    site.expect("acd")


def maintenance(site):
    site.node.request("POST", f"{GROUP}/members/c/drain?sticky=true")
    site.stop("c")
    site.start("c", "v2")
    until(lambda: site.labels("health")["c"] == "pass", "the restarted member is healthy", pause_s=0.3)
    site.expect("ad")
    for name in "bc":
        site.node.request("POST", f"{GROUP}/members/{name}/drain?undo=true")
    site.expect("abcd")


@pytest.mark.campaign
def test_a_service_through_changes_and_failures(tmp_path):
    with Cluster(tmp_path) as cluster, Network(cluster.http()) as network, Site() as site:
        site.open(tmp_path, list(cluster.nodes.values()))
        site.allow("ab")
        for name in "ab":
            site.start(name)
        site.expect("ab")
        assert site.get("")["config"]["ttl_ms"] == TTL_S * 1000
        with site.losing_no_request():
            scale_up(site)
            deploy(site, network)
        crash(site)
        with site.losing_no_request():
            outage(site, cluster)
            partition(site, network)
            maintenance(site)
