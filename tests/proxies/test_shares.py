"""Real proxies and resolvers give each member the share of its weight, also if its address is a host name."""

import re
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Iterator

import pytest

from tests.proxies.conftest import GUIDE, need
from tests.proxies.proxy import Proxy, program
from tests.support.cluster import free_ports
from tests.support.dns import DOMAIN, Dns
from tests.support.fake_servers import need_namespaces
from tests.support.node import Client, Node, binary, until

LOOKUPS = f"""
import socket, time
def first():
    return socket.getaddrinfo("web.group.{DOMAIN}.", 80, socket.AF_INET, socket.SOCK_STREAM)[0][4][0]
for _ in range(500):
    try:
        if first() == "127.9.0.3":
            break
    except OSError:
        pass
    time.sleep(0.2)
print(*(first() for _ in range(1000)))
"""


def join(node: Node, name: str, address: str, weight: int) -> None:
    assert node.request("PUT", f"/v1/groups/web/members/{name}", {"ttl": "1h", "address": address, "weight": weight})[0] < 300


@pytest.fixture
def ports(tmp_path: Path) -> Iterator[dict[str, int]]:
    """Two services, which respond with their names."""
    need("nginx", "haproxy")
    canary, = free_ports(1)
    site = f"server {{ listen 127.0.0.1:{canary}; return 200 canary; }} server {{ listen 127.0.0.1:PORT; return 200 stable; }}"
    with Proxy("nginx", tmp_path / "services", site) as services:
        yield {"stable": services.port, "canary": canary}


def shares(proxy: Proxy, requests: int) -> Counter[str]:
    with Client(proxy.port) as client:
        return Counter(client.request("GET", "/")[2] for _ in range(requests))


def test_haproxy(node: Node, ports: dict[str, int], tmp_path: Path) -> None:
    join(node, "stable", f"localhost:{ports['stable']}", 100)
    with Dns(tmp_path, [node.port], "--resolve-hosts") as dns:
        dns.expect("web.group", ["127.0.0.1"])
        site = re.findall(r"(?s)```haproxy\n(.*?)```", (GUIDE / "groups.md").read_text())[0].replace("7453", str(dns.port))
        site += "frontend front\n bind 127.0.0.1:PORT\n default_backend web\n"
        with Proxy("haproxy", tmp_path / "haproxy", site) as proxy:
            until(lambda: shares(proxy, 1)["stable"], "HAProxy has the first member", pause_s=0.2)
            for weight, expected in (1, range(1, 4)), (300, range(149, 155)):
                join(node, "canary", f"127.0.0.1:{ports['canary']}", weight)
                until(lambda: all(shares(proxy, 202)["canary"] in expected for _ in range(2)), f"weight {weight}", pause_s=1)


def test_nginx(node: Node, ports: dict[str, int], tmp_path: Path) -> None:
    for name, weight in ("stable", 100), ("canary", 1):
        join(node, name, f"127.0.0.1:{ports[name]}", weight)
    servers = node.request("GET", "/v1/groups/web/nginx")[2]
    site = f"upstream web {{ {servers} }} server {{ listen 127.0.0.1:PORT; location / {{ proxy_pass http://web; }} }}"
    with Proxy("nginx", tmp_path / "nginx", site) as proxy:
        assert shares(proxy, 202) == {"stable": 200, "canary": 2}


def test_glibc_through_dnsmasq(tmp_path: Path) -> None:
    """The network has only a loopback interface. Each bound is at least six standard deviations from the mean."""
    need("dnsmasq")
    need_namespaces("--net", "--mount", "--pid", "--fork")
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    (tmp_path / "hosts").write_text("127.9.0.3 c.web.test\n")
    forwarding = re.findall(r"`(server=.*?)`", (GUIDE / "groups.md").read_text())[0]
    script = f"""
        ip link set lo up && mount --bind resolv.conf /etc/resolv.conf && mount --bind hosts /etc/hosts || exit
        "$0" dns --single-address --resolve-hosts --endpoints "unix:$PWD/socket" &
        {program("dnsmasq")} --no-daemon --conf-file=/dev/null --no-resolv '--{forwarding}' &
        "$1" -c "$2" """
    with Node(tmp_path / "node", "--listen", f"127.0.0.1:0,unix:{tmp_path}/socket") as node:
        for host, weight in ("127.0.0.2", 10), ("127.1.0.2", 45), ("c.web.test", 45):
            join(node, host, host, weight)
        command = ["unshare", "--net", "--mount", "--pid", "--kill-child", "sh", "-c", script, binary(), sys.executable, LOOKUPS]
        counts = Counter(subprocess.check_output(command, cwd=tmp_path, text=True, timeout=300).split())
    assert 40 < counts["127.0.0.2"] < 165 and 350 < counts["127.1.0.2"] < 550 and 350 < counts["127.9.0.3"] < 550, counts
