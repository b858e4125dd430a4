"""Sessions, order, watches and four-letter words on a real node."""

import contextlib
import os
import re
import resource
import socket
import time
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

import pytest

from tests.support.access import ADMIN, ask
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority, client_context
from tests.support.clocks import SHIM, needs_clock_shim
from tests.support.cluster import free_ports
from tests.support.node import until
from tests.zookeeper import wire
from tests.zookeeper.client import PATIENCE_S, Client, Event
from tests.zookeeper.servers import Endpoint, ZooKeeperCluster, ZooKeeperNode
from tests.zookeeper.wire import CLOSE, PING, Change, Error, Mode, Watches, create, delete, encode, exists, get_data, set_data


def changes(client: Client) -> list[tuple[Change, str]]:
    client.call(wire.sync())
    events, client.events = client.events, []
    return [event[:2] for event in events]


def remaining_ms(node: ZooKeeperNode, client: Client) -> int:
    sessions = node.request("GET", "/v1/zookeeper/sessions")[2]["sessions"]
    return next(each["expires_in_ms"] for each in sessions if each["session"] == f"L{client.session_id:x}")


@pytest.mark.parametrize("wanted, granted", [(-1, 4000), (12_345, 12_345), (90_000, 40_000)])
def test_the_timeout_is_negotiated(node: ZooKeeperNode, wanted: int, granted: int) -> None:
    with node.session(timeout_ms=wanted) as client:
        assert client.timeout_ms == granted


def test_an_old_client_can_send_requests_right_behind_its_first_frame(node: ZooKeeperNode) -> None:
    with socket.create_connection(("127.0.0.1", node.zookeeper_port), timeout=PATIENCE_S) as connection:
        connection.sendall(encode(encode((0, wire.Long(2**62), 40_000, wire.Long(0), bytes(16)))) + encode(encode((7, CLOSE))))
        with connection.makefile("rb") as output:
            frames = wire.Reader(output.read())
    assert len(frames.buffer() or b"") == 36
    assert frames.unpack("iiqi")[1::2] == (7, 0)


def test_only_the_right_password_of_a_live_session_reattaches(node: ZooKeeperNode, client: Client) -> None:
    def is_expired(session_id: int, password: bytes | None) -> bool:
        with node.connect(session_id=session_id, password=password) as attempt:
            return attempt.timeout_ms == 0 and attempt.wait_closed() == []

    assert is_expired(client.session_id, bytes(16)) and is_expired(client.session_id, None)
    assert is_expired(0x100_0000_1234_0000, client.password) and is_expired(-5, client.password)
    client.call(CLOSE)
    assert client.wait_closed() == [] and is_expired(client.session_id, client.password)


def test_a_new_cluster_repeats_no_zxid_or_session(own_node: Callable[..., ZooKeeperNode]) -> None:
    with own_node().session() as old, own_node().session() as new:
        zxids = [each.reply(create("/a")).zxid for each in (old, new)]
        assert zxids[0] < zxids[1] < 2**53 and old.session_id < new.session_id


@needs_clock_shim
def test_the_negative_session_ids_of_a_cluster_from_2036_work(own_node: Callable[..., ZooKeeperNode], tmp_path: Path) -> None:
    (tmp_path / "ahead").write_text(str(int(datetime(2036, 1, 1).timestamp() - time.time())))
    node = own_node(environment={"SHIM_AHEAD": str(tmp_path / "ahead")}, preload=SHIM)
    with node.session() as first:
        assert first.session_id < 0 < first.reply(create("/a", mode=Mode.EPHEMERAL)).zxid < 2**53
    with node.reattach(first) as moved:
        assert moved.call(wire.get_ephemerals()) == ["/a"]


def test_a_silent_client_loses_its_session(own_node: Callable[..., ZooKeeperNode]) -> None:
    node = own_node("--zookeeper-timeout-min", "5s")
    with node.session() as watcher, node.session(timeout_ms=1) as silent:
        silent.call(create("/holder", mode=Mode.EPHEMERAL))
        assert silent.timeout_ms == 5000 and silent.wait_closed() == []
        until(lambda: watcher.reply(exists("/holder")).error == Error.NO_NODE, "the znode is deleted", pause_s=0.05)


def test_an_event_does_not_wait_for_a_ping(node: ZooKeeperNode, client: Client, root: str) -> None:
    """The Rust client pings only after two thirds of its timeout."""
    with node.session(timeout_ms=15_000) as silent:
        silent.pipeline([exists(root, watch=True), PING])
        until(lambda: remaining_ms(node, silent) < 9_500, "a third of the timeout has passed", pause_s=0.2)
        client.call(set_data(root, b""))
        assert silent.next_event().path == root


def test_pings_keep_their_place_among_the_replies(client: Client, root: str) -> None:
    """The Rust client matches replies by position."""
    requests = [PING, get_data(root), set_data(root, b""), PING, set_data(root, b"")] * 50 + [PING] * 2000
    assert [reply.xid < 0 for reply in client.pipeline(requests, len(requests))] == [each == PING for each in requests]


def test_the_timeout_counts_from_the_last_request(node: ZooKeeperNode, client: Client) -> None:
    until(lambda: remaining_ms(node, client) < 39_000, "a second has passed", pause_s=0.1)
    sent = time.monotonic()
    client.call(exists("/"))
    client.disconnect()
    until(lambda: remaining_ms(node, client) + (time.monotonic() - sent) * 1000 > 39_900, "the session is renewed", 30, 0.1)


def test_a_pipeline_takes_effect_in_order(client: Client, root: str) -> None:
    values = [b"%d" % number * (30_000 if number % 100 == 50 else 1) for number in range(600)]
    replies = client.pipeline([request for value in values for request in (set_data(root, value), get_data(root))])
    assert [reply.value[0] for reply in replies[1::2]] == values
    assert [reply.zxid for reply in replies] == sorted(reply.zxid for reply in replies)


def test_an_event_follows_its_watch_and_precedes_its_change(client: Client, root: str) -> None:
    client.send(*[get_data(root, watch=True), set_data(root, b"1"), set_data(root, b"2")] * 200)
    assert [isinstance(client.receive(), Event) for _ in range(800)] == [False, True, False, False] * 200


def test_each_kind_of_watch(client: Client, root: str) -> None:
    child = f"{root}/child"
    writes = [create(child), set_data(child, None), delete(child)]
    client.pipeline([get_data(child, watch=True), wire.get_children(child, watch=True), *writes])
    assert changes(client) == []
    client.pipeline([exists(child, watch=True), wire.get_children(root, watch=True), *writes])
    assert changes(client) == [(Change.CREATED, child), (Change.CHILDREN, root)]
    client.pipeline([wire.add_watch(root), *writes, wire.remove_watches(root, Watches.PERSISTENT)])
    assert changes(client) == [(Change.CHILDREN, root)] * 2
    client.pipeline([wire.add_watch(root, recursive=True), exists(child, watch=True), *writes])
    assert changes(client) == [(Change.CREATED, child), (Change.DATA, child), (Change.DELETED, child)]
    kinds = [kind for kind in Watches if not client.reply(wire.check_watches(root, kind)).error]
    assert kinds == [Watches.ANY, Watches.RECURSIVE]


def test_restored_watches_report_what_they_missed(node: ZooKeeperNode, client: Client, root: str) -> None:
    same, changed, deleted, created = (f"{root}/{name}" for name in "abcd")
    absent = [f"{root}/{number}" for number in range(3000)]
    seen = client.pipeline([create(same), create(changed), create(deleted)])[-1].zxid
    client.pipeline([set_data(changed, b""), delete(deleted), create(created)])
    with node.reattach(client) as again:
        again.call(wire.set_watches(seen, [same, changed, deleted], [created, *absent], [root, same], persistent=[changed]))
        assert changes(again) == [(Change.DATA, changed), (Change.DELETED, deleted), (Change.CREATED, created),
                                  (Change.CHILDREN, root)]
        again.pipeline([set_data(same, b""), set_data(changed, b""), create(absent[-1]), delete(created)])
        assert changes(again) == [(Change.DATA, same), (Change.DATA, changed), (Change.CREATED, absent[-1])]


def test_one_request_restores_any_number_of_watches(node: ZooKeeperNode, client: Client, root: str) -> None:
    """The C and Node.js clients do not split this request, and ignore its reply."""
    paths = [f"{root}/{number:0100}" for number in range(40_000)]
    with node.reattach(client) as again:
        again.pipeline([wire.set_watches(client.zxid, exist=paths, children=[root]), PING, create(paths[0]), create(paths[-1])])
        assert changes(again) == [(Change.CREATED, paths[0]), (Change.CHILDREN, root), (Change.CREATED, paths[-1])]


def test_all_events_of_a_large_multi_precede_its_reply(client: Client, root: str) -> None:
    paths = [f"{root}/{number}" for number in range(3000)]
    client.call(wire.add_watch(root, recursive=True))
    client.call(wire.multi(*map(create, paths)))
    assert [event.path for event in client.events] == paths


def test_words_and_metrics(own_node: Callable[..., ZooKeeperNode]) -> None:
    node = own_node("--api-threads", "2", "--zookeeper-timeout-max", "90s")
    with node.session() as client:
        client.pipeline([create("/a", mode=Mode.EPHEMERAL), exists("/a", watch=True), exists("/b", watch=True)])
        client.call(set_data("/a", b""))
        client.call(PING)
        monitored = dict(line.split("\t") for line in node.word("mntr").splitlines())
        assert [monitored[f"zk_{name}"] for name in ("watch_count", "ephemerals_count", "num_alive_connections")] == ["1"] * 3
        for word in ("srvr", "stat"):
            assert f"Outstanding: 0\nZxid: {client.zxid:#x}\nMode: standalone\n" in node.word(word)
        metrics = node.request("GET", "/metrics")[2]
    for name in ("connections", "watches", "events_total", 'requests_total{type="exists",result="error"}'):
        assert f"coordd_zookeeper_{name} 1\n" in metrics
    assert (node.word("ruok\n"), node.word("isro")) == ("imok", "rw")
    assert re.search(rf"(?s)clientPort={node.zookeeper_port}\n.*maxSessionTimeout=90000\n", node.word("conf"))
    assert "zookeeper.version=3.9." in node.word("envi") and "not executed" in node.word("dump")
    with socket.create_connection(("127.0.0.1", node.zookeeper_port), timeout=PATIENCE_S) as half_closed:
        half_closed.sendall(b"mntr\n")
        half_closed.shutdown(socket.SHUT_WR)
        assert half_closed.recv(10) == b"zk_version"


def test_words_cover_the_connections_of_all_threads(own_node: Callable[..., ZooKeeperNode]) -> None:
    node = own_node("--api-threads", "4")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.session()) for _ in range(8)]
        for number, client in enumerate(clients):
            client.pipeline([exists(f"/{number}/{name}", watch=number < 5) for name in "ab"])
        assert node.word("wchs") == "5 connections watching 10 paths\nTotal watches:10\n"
        lines = [rf" /127.0.0.1:{each.socket.getsockname()[1]}\[1]\(queued=0,recved=3,sent=3,sid={each.session_id:#x},lop=EXIS,"
                 rf"est=\d{{13}},to=40000,lcxid=0x2,lzxid={each.zxid:#x},lresp=\d+,llat=\d+,minlat=\d+,avglat=\d+,maxlat=\d+\)\n"
                 for each in clients]
        assert re.fullmatch("".join(lines) + "\n", node.word("cons"))
        monitored = dict(line.split("\t") for line in node.word("mntr").splitlines())
        assert abs(int(monitored["zk_open_file_descriptor_count"]) - len(os.listdir(f"/proc/{node.pid}/fd"))) < len(clients)
        assert int(monitored["zk_max_file_descriptor_count"]) == resource.prlimit(node.pid, resource.RLIMIT_NOFILE)[0]
    until(lambda: node.word("cons") == "\n", "the connections have ended", pause_s=0.05)


def test_only_the_list_of_clients_needs_the_right_to_the_metrics(own_node: Callable[..., ZooKeeperNode], tmp_path: Path) -> None:
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    with node.session():
        assert "not executed" in node.word("cons") and "127.0.0.1" not in node.word("stat")
        assert not any("not executed" in node.word(word) for word in "ruok isro envi conf srvr stat mntr wchs".split())
        ask(node, ADMIN, "PUT", "/v1/auth/policies/anonymous", {"rules": [{"path": "/metrics", "may": ["read"]}]})
        assert "127.0.0.1" in node.word("cons")


def test_a_session_moves_between_a_plain_and_a_tls_address(own_node: Callable[..., ZooKeeperNode], tmp_path: Path) -> None:
    authority, (port,) = Authority(tmp_path, "ca"), free_ports(1)
    certificate, key = authority.certificate("node", names="IP:127.0.0.1")
    node = own_node("--listen", "http://127.0.0.1:0", "--zookeeper-listen", f"http://127.0.0.1:{port}",
                    "--tls-cert", str(certificate), "--tls-key", str(key))
    plain = Endpoint()
    plain.zookeeper_port = port
    with node.session(tls=client_context(authority.ca)) as secure:
        secure.call(create("/a", mode=Mode.EPHEMERAL))
    with plain.reattach(secure) as moved:
        assert moved.call(wire.get_ephemerals()) == ["/a"]
    assert plain.word("conf").startswith(f"clientPort={port}\nsecureClientPort={node.zookeeper_port}\n")


@pytest.mark.parametrize("second, why", [("", "must be HOST:PORT"), ("unix:/a", "must be HOST:PORT"),
                                         ("https://127.0.0.1:0", "https://127.0.0.1:0 needs --tls-cert")])
def test_each_address_is_checked(tmp_path: Path, second: str, why: str) -> None:
    node = ZooKeeperNode(tmp_path, "--zookeeper-listen", f"127.0.0.1:0,{second}")
    node.launch()
    assert node.wait_exit() == 2 and f"--zookeeper-listen {why}" in node.log_text()


def test_a_session_survives_a_restart(own_node: Callable[..., ZooKeeperNode]) -> None:
    node = own_node()
    with node.session() as client:
        client.pipeline([create("/a", mode=Mode.EPHEMERAL), exists("/a", watch=True)])
        assert node.stop() == 0 and client.wait_closed() == []
    with node.start().reattach(client) as again:
        assert again.call(wire.get_ephemerals()) == ["/a"]


def test_a_former_connection_cannot_write(cluster: ZooKeeperCluster) -> None:
    first, second = cluster.followers()
    with cluster[first].session() as former:
        former.call(create("/a"))
        cluster.pause(first)
        former.send(set_data("/a", b"stale"))
        with cluster[second].reattach(former) as current:
            cluster.resume(first)
            assert former.wait_closed() == []
            with cluster[first].reattach(current) as last:
                assert current.wait_closed() == [] and last.call(get_data("/a"))[0] == b""


def test_a_follower_keeps_its_clients_until_it_has_no_quorum(cluster: ZooKeeperCluster) -> None:
    leader, (first, second) = cluster.wait_leader(), cluster.followers()
    until(lambda: "zk_synced_followers\t2\n" in cluster[leader].word("mntr") and "Mode: follower" in cluster[first].word("srvr"),
          "the words report the roles", pause_s=0.1)
    with cluster[first].session() as client:
        client.pipeline([create("/a", mode=Mode.EPHEMERAL), exists("/a", watch=True)])
        cluster.kill9(leader)
        cluster.wait_leader(but=leader)
        client.call(set_data("/a", b""))
        assert changes(client) == [(Change.DATA, "/a")]
        cluster.kill9(second)
        client.send(PING, set_data("/a", b"unknown"))
        assert client.wait_closed() == []
    until(lambda: "not currently serving" in cluster[first].word("srvr"), "the node reports it", pause_s=0.1)
