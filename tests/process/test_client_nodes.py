"""The commands act on their choice of a node. tests/clients/choice_vectors.txt checks the choice itself."""

import json
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.clients.relay import HANG, PASS, WITHHOLD, Relay, Tunnel, shut
from tests.support.authority import Authority
from tests.support.client import alive, ended, pids
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.fake_servers import need_namespaces
from tests.support.node import Node, binary, until
from tests.support.wrappers import UNTIL_GO, enqueue, get

Start = Callable[..., subprocess.Popen[str]]
HOST = "nodes.test"
COMMAND = "--", "sh", "-c", UNTIL_GO


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("cluster"), 3, *STEADY, "--hosts", HOST) as running:
        yield running


def endpoints(*ports: int) -> str:
    return "--endpoints=" + ",".join(f"127.0.0.1:{port}" for port in ports)


def through(*relays: Relay) -> str:
    return "--endpoints=" + ",".join(each.url for each in relays)


@pytest.mark.timing
def test_status_shows_the_cluster_and_reports_a_stray_node(client: Start, cluster: Cluster, node: Node) -> None:
    ports = list(cluster.http().values())
    assert ended(client("status", endpoints(*ports)))[::2] == (0, "")
    for order in [node.port, *ports], [*ports, node.port]:
        code, printed, said = ended(client("status", "--json", endpoints(*order)))
        assert code == 0 and len(json.loads(printed)["members"]) == 3
        assert f":{node.port} belongs to a different cluster" in said and len(said.splitlines()) == 1


@pytest.mark.timing
def test_no_wrapper_stays_at_a_stray_node(client: Start, cluster: Cluster, node: Node) -> None:
    options, own = (endpoints(node.port, *cluster.http().values()), "--ttl=1h"), cluster["n1"]
    task = enqueue(own, payload="right")
    client("elect", "billing", *options, *COMMAND)
    client("member", "web", "a", *options, *COMMAND)
    assert ended(client("work", "jobs", "--tasks=1", *options, "--", "cat"), 30)[0] == 0 and get(own, task)["result"] == "right"
    until(lambda: own.request("GET", "/v1/groups/web")[2].get("alive"), "the member moves")
    until(lambda: own.request("GET", "/v1/elections/billing")[2].get("leader"), "the candidate leads")
    assert not node.request("GET", "/v1/elections/billing")[2].get("leader")


@pytest.mark.timing
def test_a_silent_node_costs_less_than_a_second_and_repeats_no_write(client: Start, node: Node) -> None:
    with Relay(node.port, lambda _: WITHHOLD) as silent, Relay(node.port) as healthy:
        assert ended(client("call", "counter.add", "a", through(silent, healthy)))[0] == 0
        assert healthy.matching("/add")[0].at - silent.requests[0].at < 1
        assert silent.requests[0].executed and get(node, "/v1/counters/a")["value"] == 1


@pytest.mark.timing
def test_a_name_can_have_a_silent_or_stray_address(client: Start, cluster: Cluster, tmp_path: Path) -> None:
    def run(command: str, *arguments: str) -> str:
        code, _, said = ended(client("-rm", "sh", "-c", 'mount --bind hosts /etc/hosts && exec "$@"', "sh", binary(), command,
                                     f"--endpoints={HOST}:{port}", *arguments, program="unshare"))
        assert code == 0, said
        return str(said)

    need_namespaces("-rm")
    (port,), addresses = free_ports(1), ["127.0.0.4", "127.0.0.5", "127.0.0.6"]
    (tmp_path / "hosts").write_text("".join(f"{address} {HOST}\n" for address in addresses))
    with Node(tmp_path / "stray", "--hosts", HOST) as stray, ExitStack() as stack:
        first, second, _ = (stack.enter_context(Relay(target, address=(address, port)))
                            for target, address in zip(cluster.http().values(), addresses, strict=True))
        first.rule = lambda _: WITHHOLD
        run("call", "counter.add", "named")
        assert second.matching("/add")[0].at - first.requests[0].at < 1
        assert get(cluster["n1"], "/v1/counters/named")["value"] == 1
        first.rule, first.port = lambda _: PASS, stray.port
        assert f"{addresses[0]} belongs to a different cluster" in run("status")
        run("lock", "named", "--", "true")
        assert get(cluster["n1"], "/v1/locks/named")["history"]


def test_a_wait_leaves_a_frozen_node(client: Start, node: Node) -> None:
    with Relay(node.port) as freezing, Relay(node.port) as healthy:
        freezing.rule = lambda _: HANG if freezing.matching("/acquire") else PASS
        assert ended(client("lock", "job", "--ttl=1h", through(freezing, healthy), "--", "true"), 60)[0] == 0


@pytest.mark.timing
def test_a_slow_renewal_counts_from_its_own_sending(client: Start, node: Node, tmp_path: Path) -> None:
    ttl = 6
    with Relay(node.port) as slow, Relay(node.port, lambda _: HANG) as silent:
        holder = client("lock", "job", f"--ttl={ttl}s", through(slow, silent), *COMMAND)
        pids(tmp_path, 1)
        slow.rule = lambda request: ttl / 4 if slow.matching("/renew")[:1] == [request] else HANG
        until(lambda: not alive(pids(tmp_path, 1)[0]), "the command is stopped")
        sent = slow.matching("/renew")[0].at
        assert abs(time.monotonic() - sent - ttl * 3 / 4) < ttl / 8
        assert silent.matching("/renew")[0].at - sent < ttl / 4 and ended(holder)[0] == 120


@pytest.mark.timing
def test_a_renewal_needs_no_handshake_after_its_node_has_died(client: Start, tmp_path: Path) -> None:
    authority, (plain, secure) = Authority(tmp_path, "ca"), free_ports(2)
    cert, key = map(str, authority.certificate("n1", names="IP:127.0.0.1"))
    options = "--listen", f"http://127.0.0.1:{plain},https://127.0.0.1:{secure}", "--tls-cert", cert, "--tls-key", key
    with Node(tmp_path / "secure", *options) as node, Tunnel(secure) as dying, Tunnel(secure) as second:
        node.port = plain
        holder = client("lock", "job", "--ttl=4s", through(dying, second).replace("http", "https"), "--ca", authority.ca,
                        *COMMAND)
        pids(tmp_path, 1)
        assert node.request("POST", "/v1/locks/job/acquire?wait=3s")[0] == 423
        shut(second.listener, dying.listener, *dying.connections)
        assert node.request("POST", "/v1/locks/job/acquire?wait=5s")[0] == 423
        (tmp_path / "go").touch()
        assert ended(holder) == (0, "", "")
