"""Digests, certificates, required authentication, and the policies on the ZooKeeper port."""

import contextlib
import socket
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.access import ADMIN, ask, make_token
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority, client_context
from tests.support.rate_limits import burst, times_limited
from tests.zookeeper import wire
from tests.zookeeper.client import PATIENCE_S, Client, connect_frame
from tests.zookeeper.servers import ZooKeeperNode
from tests.zookeeper.wire import ALL, PING, WHO_AM_I, Error, auth, create, get_data, set_data

Start = Callable[..., ZooKeeperNode]
CREATOR = [(ALL, "auth", "")]


def event_paths(client: Client) -> list[str]:
    client.call(wire.sync())
    return [event.path for event in client.events]


def test_a_digest_applies_in_order_and_until_the_disconnect(node: ZooKeeperNode, client: Client, root: str) -> None:
    client.call(wire.set_acl(root, [(ALL, "digest", wire.digest_id("ann:a:b"))]))
    replies = client.pipeline([auth("ann:wrong"), get_data(root), auth("ann:a:b"), get_data(root)])
    assert [reply.error for reply in replies] == [Error.OK, Error.NO_AUTH, Error.OK, Error.OK]
    with node.reattach(client) as again:
        assert again.call(WHO_AM_I) == [("ip", "127.0.0.1")] and again.reply(get_data(root)).error == Error.NO_AUTH


@pytest.mark.parametrize("requests", [[auth("", "super")], [auth("ann", "sasl")], [auth("CN=ann", "x509")], [wire.sasl(b"")],
                                      [auth(f"ann:{number}") for number in range(64)]])
def test_a_failed_authentication_ends_the_connection(client: Client, requests: list[wire.Request]) -> None:
    client.send(*requests, get_data("/"))
    assert [reply[0] for reply in client.wait_closed()] == [Error.OK] * (len(requests) - 1) + [Error.AUTH_FAILED]


def test_events_need_the_permission_to_read(own_node: Start) -> None:
    node = own_node("--zookeeper-superuser", "digest:" + wire.digest_id("root:secret"))
    with node.session() as owner, node.session() as other, node.session() as superuser:
        for client, credential in (owner, "ann:secret"), (other, "root:wrong"), (superuser, "root:secret"):
            client.pipeline([auth(credential), wire.add_watch("/", recursive=True)])
        owner.pipeline([create("/private", acl=CREATOR), create("/public")])
        assert event_paths(owner) == event_paths(superuser) == ["/private", "/public"] and event_paths(other) == ["/public"]
        superuser.call(get_data("/private"))


def test_policies_apply_to_requests_and_events(own_node: Start, tmp_path: Path) -> None:
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    token = make_token(node, "app", ("/znodes/a", "read use"), ("/znodes/b", "read"))
    with node.session() as admin, node.session() as app, node.session() as anonymous:
        admin.pipeline([auth(f"any:{ADMIN}"), create("/a"), create("/b"), create("/c", acl=[(ALL, "ip", "192.0.2.1")])])
        app.pipeline([auth(f"app:{token}"), auth("app:coordd_replaced"), auth("app:ordinary")])
        requests = [set_data("/a", b""), get_data("/b"), set_data("/b", b""), get_data("/c"), wire.add_watch("/", recursive=True)]
        for client, allowed in (admin, 5), (app, 2), (anonymous, 0):
            assert [reply.error for reply in client.pipeline(requests)] == [Error.OK] * allowed + [Error.NO_AUTH] * (5 - allowed)
        for client in app, anonymous:
            client.call(wire.set_watches(0, data=["/c", "/missing"], recursive=["/"]))
        writes = [set_data(path, b"") for path in ("/a", "/b", "/c", "/")]
        admin.pipeline(writes)
        assert (event_paths(admin), event_paths(app), event_paths(anonymous)) == (["/a", "/a", "/b", "/c", "/"], ["/a", "/b"], [])

        assert ask(node, ADMIN, "PUT", "/v1/auth/policies/app", {"rules": [{"path": "/znodes/b", "may": ["read"]}]})[0] == 200
        admin.pipeline(writes)
        assert app.receive()[1] == "/b"
        assert ask(node, ADMIN, "DELETE", "/v1/auth/tokens/app")[0] == 204
        admin.pipeline(writes)
        assert app.wait_closed() == []
    assert token not in node.log_text()


@pytest.mark.parametrize("read", [{"op": "znode.get", "name": "private"}, {"op": "usage.get", "path": "/queues/"}])
def test_a_transaction_reports_a_read_that_is_denied_while_it_runs(own_node: Start, tmp_path: Path, read: dict) -> None:
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    token = make_token(node, "app", ("/znodes/*", "read"), ("/kv/*", "use"))
    with node.session() as admin:
        admin.pipeline([auth(f"any:{ADMIN}"), create("/private", acl=CREATOR)])
    body = {"then": [read, {"op": "kv.put", "key": "a", "value": "1"}]}
    for headers in {}, {"Idempotency-Key": "once"}, {"Idempotency-Key": "once"}:
        status, _, response = ask(node, token, "POST", "/v1/txn", body, **headers)
        assert (status, response["results"][0]["code"]) == (200, "forbidden")


def test_required_authentication_needs_more_than_an_invented_digest(own_node: Start, tmp_path: Path) -> None:
    node = own_node("--zookeeper-require-auth", *admin_token_flags(tmp_path, ADMIN))
    for request in PING, get_data("/"):
        with node.session() as client:
            client.send(auth("ann:coordd_invented"), request, request)
            assert [reply[0] for reply in client.wait_closed()] == [Error.OK, Error.AUTH_REQUIRED]
    with node.session() as client:
        assert not any(reply.error for reply in client.pipeline([auth(f"ann:{ADMIN}"), PING, get_data("/")]))


def test_an_address_opens_sessions_at_a_limited_rate(own_node: Start, tmp_path: Path) -> None:
    node, began = own_node(*admin_token_flags(tmp_path, ADMIN)), time.monotonic()
    with contextlib.ExitStack() as stack:
        with burst(node):
            address = "127.0.0.1", node.zookeeper_port
            connections = [stack.enter_context(socket.create_connection(address, PATIENCE_S)) for _ in range(600)]
            for connection in connections:
                connection.sendall(connect_frame(40_000))
        assert all(connection.recv(1) for connection in connections)
    assert 0 < times_limited(node, "refusals_per_address") <= 400
    assert len(connections) <= 210 + 100 * (time.monotonic() - began)


def test_digest_passwords_are_checked_at_a_limited_rate(own_node: Start, tmp_path: Path) -> None:
    node, began = own_node(*admin_token_flags(tmp_path, ADMIN)), time.monotonic()
    with node.session() as client:
        attempts = 0
        while "authenticates too often" not in node.log_text():
            client.pipeline([auth("ann:not the admin token")] * 300)
            attempts += 300
            assert attempts <= 210 + 100 * (time.monotonic() - began)
        assert not any(reply.error for reply in client.pipeline([auth(f"ann:{ADMIN}"), get_data("/")]))


def test_a_certificate_is_an_identity_and_a_caller(own_node: Start, tmp_path: Path) -> None:
    authority = Authority(tmp_path, "ca")
    certificate, key = authority.certificate("node", names="IP:127.0.0.1")
    ann = authority.certificate("ann", subject="/C=DE/O=A, B=C/emailAddress=a@b/CN=ann")
    node = own_node("--listen", "http://127.0.0.1:0", "--tls-cert", str(certificate), "--tls-key", str(key),
                    "--tls-client-ca", str(authority.ca), "--zookeeper-require-auth", *admin_token_flags(tmp_path, ADMIN))
    policy = {"rules": [{"path": "/znodes/a", "may": ["read", "use"]}]}
    assert ask(node, ADMIN, "PUT", "/v1/auth/policies/cert:ann", policy)[0] == 200
    with node.session(tls=client_context(authority.ca, ann)) as client:
        client.call(create("/a", bytes(2**20), acl=CREATOR))
        assert client.call(wire.get_acl("/a"))[0] == [(ALL, "x509", r"CN=ann,1.2.840.113549.1.9.1=#1603614062,O=A\, B\=C,C=DE")]
        assert [len(reply.value[0]) for reply in client.pipeline([get_data("/a")] * 10)] == [2**20] * 10
        assert client.reply(create("/b")).error == Error.NO_AUTH
    with node.session(tls=client_context(authority.ca)) as client:
        assert client.reply(get_data("/a")).error == Error.AUTH_REQUIRED
    with pytest.raises(ConnectionError):
        node.connect()
