"""Each library acts on its choice of a node. choice_vectors.txt checks the choice itself."""

import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.clients.driver import LONG, eventually
from tests.clients.relay import HANG, PASS, WITHHOLD, Relay, Tunnel, first, response, shut
from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import Node


@pytest.fixture(scope="module")
def stray(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with Node(tmp_path_factory.mktemp("stray")) as node:
        yield node


def relays(t: Any) -> list[Any]:
    return [t.relay(node=name) for name in ("n1", "n2", "n3")]


def connect(t: Any, *nodes: Any, **options: Any) -> Any:
    return t.client([node.url for node in nodes], **options)


def kill(*nodes: Any) -> None:
    for node in nodes:
        node.kill()


def expect_report(t: Any, url: str) -> None:
    def reported() -> bool:
        return any(url.removeprefix("http://") in line and "different cluster" in line
                   for line in t.driver.log.read_text().splitlines())

    eventually(reported, f"{t.name} reports the foreign endpoint")


@pytest.mark.timing
def test_a_new_client_passes_a_silent_node_within_a_second(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        t.c.do("enqueue", queue=f"{t.name}-warm", payload=1)
        silent, healthy = t.relay(lambda _: WITHHOLD), t.relay(node="n2")
        connect(t, silent, healthy).do("enqueue", queue=t.name, payload=1)
        assert healthy.matching("/tasks")[0].at - silent.requests[0].at < 1, t.name
        assert silent.matching("/tasks")[0].executed and t.api("GET", "queues/{}")["ready"] == 1, t.name

    def without_a_connection(t: Any, scheme: str, do: str, event: str, **options: Any) -> None:
        """With HTTP, the full backlog drops the client's SYN. With HTTPS, the handshake gets no response."""
        listener = t.stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
        if scheme == "http":
            t.stack.enter_context(socket.create_connection(listener.getsockname()))
        command = t.client([f"{scheme}://127.0.0.1:{listener.getsockname()[1]}", *t.urls]).send(do, **options)
        start = time.monotonic()
        assert command.next(event)["at"] - start < 3, (t.name, scheme, do)

    everyone(lambda t: without_a_connection(t, "http", "lock", "granted", name=t.name, ttl=LONG),
             lambda t: without_a_connection(t, "https", "put", "done", key=t.name, value=""),
             lambda t: without_a_connection(t, "http", "watch", "batch", path="/kv/absent", initial=True))


@pytest.mark.timing
def test_a_wait_leaves_a_silent_node_as_soon_as_another_has_recovered(everyone: Any) -> None:
    """By then, the wait has begun its own probe of the silent node, which would fail after 9 s."""

    @everyone
    def _(t: Any) -> None:
        silent, start = t.relay(lambda _: HANG), time.monotonic()
        recovering = t.relay(lambda _: 1.2 if time.monotonic() < start + 3.5 else PASS, node="n2")
        assert connect(t, silent, recovering).send("lead", name=t.name, ttl=LONG).next("granted")["at"] - start < 8, t.name


def test_retry_after_does_not_delay_the_first_attempt_at_another_node(everyone: Any) -> None:
    def rejecting(t: Any, code: str) -> Any:
        return t.relay(lambda _: response(503, code, True, "Coord-Node: n1\r\nRetry-After: 1000\r\n"))

    def all_are_full(t: Any) -> None:
        nodes = [rejecting(t, "overloaded") for _ in range(2)]
        connect(t, *nodes).send("put", key=t.name, value="").error("unavailable")
        assert [len(node.requests) for node in nodes] == [1, 1], t.name

    everyone(lambda t: connect(t, rejecting(t, "overloaded"), rejecting(t, "starting"), t.relay()).do("get", key=t.name),
             lambda t: connect(t, rejecting(t, "overloaded"), t.relay()).do("burst", queue=t.name, count=50), all_are_full)


@pytest.mark.timing
def test_a_distant_first_node_keeps_its_client(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        distant, near = t.relay(lambda _: 0.65), t.relay(node="n2")
        client = connect(t, distant, near)
        eventually(lambda: client.do("put", key=t.name, value="") and len(distant.matching("/kv/")) > 1, f"{t.name} returns")
        for _ in range(2):
            client.do("get", key="later")
        assert not near.matching("later"), t.name


@pytest.mark.timing
def test_a_slow_renewal_counts_from_its_own_sending(everyone: Any) -> None:
    ttl = 9

    def slow_nodes(t: Any, count: int) -> None:
        nodes = relays(t)[:count]
        held = connect(t, *nodes).hold(name=t.name, ttl=ttl)
        for node in nodes:
            node.rule = lambda _: HANG
        nodes[0].rule = lambda request: ttl / 4 if nodes[0].matching("renew")[:1] == [request] else HANG
        lost = held.next("lost")["at"]
        slow, second, *_ = sorted(request.at for node in nodes for request in node.matching("renew"))
        assert second - slow < ttl / 4 and all(node.matching("renew") for node in nodes), t.name
        assert abs(lost - slow - ttl * 3 / 4) < ttl / 12, t.name

    everyone(lambda t: slow_nodes(t, 1), lambda t: slow_nodes(t, 3))


@pytest.mark.timing
def test_slow_renewals_do_not_wait_for_each_other(everyone: Any) -> None:
    """A holder has the time for two responses in a row, but not for three."""
    ttl, delay = 15, 3.0

    def slow_relay(t: Any) -> Any:
        return t.relay(lambda request: delay if request.renews else PASS)

    def survives(t: Any, holder: Any, relay: Any) -> None:
        def renews_repeatedly() -> bool:
            sent = [each.at for each in relay.requests if each.renews]
            return bool(sent) and sent[-1] - sent[0] > ttl * 0.6

        eventually(lambda: holder.seen("lost") or renews_repeatedly(), f"{t.name} renews repeatedly")
        assert not holder.seen("lost"), f"{t.name}: {[round(each.at - relay.requests[0].at, 1) for each in relay.requests]}"

    def a_set_of_locks(t: Any) -> None:
        held = connect(t, relay := slow_relay(t)).hold(names=[f"{t.name}-{each}" for each in range(5)], ttl=ttl)
        survives(t, held, relay)
        t.api("POST", "locks/{}-3/break")
        held.error("lost")

    def many_tasks(t: Any) -> None:
        for _ in range(50):
            t.api("POST", "queues/{}/tasks", {"payload": {"do": "hold"}})
        survives(t, connect(t, relay := slow_relay(t)).send("work", queue=t.name, concurrency=50, ttl=ttl), relay)

    everyone(a_set_of_locks, many_tasks)


@pytest.mark.timing
def test_a_renewal_depends_on_no_handshake_and_no_wait(everyone: Any, tmp_path: Path) -> None:
    def stay_connected(*tunnels: Tunnel) -> bool:
        """A tunnel cannot read the requests, but the connection of an ordinary probe does not last a second."""
        before = [each.open_connections() for each in tunnels]
        time.sleep(1)
        return all(before) and before == [each.open_connections() for each in tunnels]

    def handshake(t: Any, first_delay: float) -> None:
        dying, second = (t.stack.enter_context(Tunnel(secure)) for _ in range(2))
        client = t.client([each.url.replace("http", "https") for each in (dying, second)], ca=authority.ca)
        client.created.result()
        dying.opens_at = time.monotonic() + first_delay  # After a delay, the client leaves this node and may then return.
        held = client.hold(name=t.name, ttl=6)
        time.sleep(2.5)
        eventually(lambda: stay_connected(dying, second), f"{t.name} has its second connection")
        assert time.monotonic() < held.granted["at"] + 7, t.name
        shut(second.listener)
        kill(dying)
        time.sleep(6)
        held.tell("check").result()

    def wait(t: Any) -> None:
        nodes = t.relay(first(response(503, "no_leader", True), "awaited")), t.relay(node="n2")
        client = connect(t, *nodes)
        client.hold(name=t.name, ttl=12)
        client.hold(name=f"{t.name}-awaited", ttl=LONG)
        eventually(lambda: any(each.matching("renew") for each in nodes), f"{t.name} renews")
        assert nodes[1].matching("awaited") and not nodes[1].matching("renew"), t.name

    authority, (plain, secure) = Authority(tmp_path, "ca"), free_ports(2)
    cert, key = map(str, authority.certificate("n1", names="IP:127.0.0.1"))
    with Node(tmp_path / "node", "--listen", f"http://127.0.0.1:{plain},https://127.0.0.1:{secure}", "--tls-cert", cert,
              "--tls-key", key):
        everyone(lambda t: handshake(t, 0), lambda t: handshake(t, 1.5), wait)


def test_a_client_belongs_to_one_cluster(everyone: Any, stray: Node) -> None:
    url = f"http://127.0.0.1:{stray.port}"

    def skips_the_stray_even_in_an_outage(t: Any) -> None:
        nodes, foreign = relays(t), t.stack.enter_context(Relay(stray.port))
        client = connect(t, nodes[0], foreign, *nodes[1:])
        held = client.hold(name=t.name, ttl=LONG)
        kill(nodes[0])
        client.do("put", key=t.name, value="", fence=held.id)
        expect_report(t, foreign.url)
        client.do("get", key=t.name)
        restored = threading.Event()
        for node in nodes:
            node.rule = lambda _: PASS if restored.is_set() else response(502, "bad_gateway", headers="")
        writing = client.send("put", key=f"{t.name}-outage", value="")
        eventually(lambda: len(nodes[2].matching("outage")) > 2 or foreign.matching("outage"), f"{t.name} retries")
        restored.set()
        writing.result()
        assert not foreign.matching("outage"), t.name
        held.finish().result()

    def writes_nothing_at_an_unknown_stray(t: Any) -> None:
        client = t.client([(dying := t.relay()).url, url, *t.urls[1:]])
        client.do("get", key=t.name)
        kill(dying)
        client.do("burst", queue=t.name, count=20)
        assert t.api("GET", "queues/{}")["ready"] == 20, t.name

    def leader(t: Any) -> None:
        term = t.client([url, *t.urls]).hold("lead", name=t.name, ttl=LONG)
        term.next("lost")
        term.next("granted")
        assert t.api("GET", "elections/{}")["leader"], t.name
        expect_report(t, url)

    def member(t: Any) -> None:
        t.api("PUT", "groups/{}", {})
        t.client([url, *t.urls]).hold("member", group=t.name, member="m", ttl=LONG)
        eventually(lambda: t.api("GET", "groups/{}")["alive"], f"{t.name} joins the cluster")

    def worker(t: Any) -> None:
        t.api("POST", "queues/{}/tasks", {"payload": {"do": "complete", "result": 1}})
        t.client([url, *t.urls]).send("work", queue=t.name, ttl=LONG).next("task")

    def watch(t: Any) -> None:
        t.api("PUT", "kv/{}", "1")
        watching = t.client([url, *t.urls]).send("watch", path=f"/kv/{t.name}", initial=True)
        assert not watching.next("batch")["events"] and watching.next("batch")["events"], t.name

    def adopts_a_replacement(t: Any) -> None:
        nodes = relays(t)
        client = connect(t, *nodes)
        held = client.hold(name=t.name, ttl=LONG)
        kill(*nodes[1:])
        nodes[0].port = stray.port
        nodes[0].disconnect()
        client.do("put", key=t.name, value="")
        assert stray.request("GET", f"/v1/kv/{t.name}")[0] == 200, t.name
        held.error("lost")

    everyone(skips_the_stray_even_in_an_outage, writes_nothing_at_an_unknown_stray, leader, member, worker, watch,
             adopts_a_replacement)
