"""Coord-Echo and Coord-Keepalive, with which a client checks that a response is its own and that its wait is alive."""

import contextlib
import signal

import pytest
from conftest import Raw

from tests.support.crowd import CONNECTIONS, crowded
from tests.support.keepalives import ASK, begin, finish
from tests.support.node import Node, readable, until


@pytest.mark.parametrize("method, path, body", [
    ("GET", "/livez", None), ("GET", "/v1/kv/missing", None), ("GET", "/v1/nothing", None), ("PUT", "/v1/kv/echoed", "1"),
    ("POST", "/v1/batch", {"requests": [{"op": "kv.get", "key": "a"}]}), ("HEAD", "/v1/watch?prefix=/kv/", None)])
def test_only_its_own_response_repeats_an_echo(client, method, path, body):
    assert client.request(method, path, body, {"Coord-Echo": "x" * 63 + "~"})[1]["Coord-Echo"] == "x" * 63 + "~"
    assert "Coord-Echo" not in client.request(method, path, body)[1]


def test_a_request_that_is_not_read_does_not_get_the_previous_echo(raw):
    connection = raw()
    assert connection.request("GET", "/livez", ["Coord-Echo: first"]).reply().headers["coord-echo"] == "first"
    reply = connection.request("PUT", "/v1/kv/a", ["Content-Length: 999999999"]).reply()
    assert reply.status == 413 and "coord-echo" not in reply.headers


@pytest.mark.parametrize("headers", [["Coord-Echo:"], ["Coord-Echo: " + "x" * 65], ["Coord-Echo: a b"], ["Coord-Echo: ä"],
                                     ["Coord-Echo: a", "Coord-Echo: b"], ["Coord-Keepalive: 3s"]])
def test_invalid_values_are_rejected(raw, headers):
    reply = raw().request("GET", "/v1/kv/a", headers).reply()
    assert reply.status == 400 and headers[0].partition(":")[0].encode() in reply.body


def test_a_prompt_response_is_ordinary(client, name):
    status, headers, _ = client.request("POST", f"/v1/locks/{name}/acquire?wait=10m", headers=ASK)
    assert status == 201 and "Coord-Keepalive-Ms" not in headers


def test_every_end_of_a_wait_follows_its_keepalives(tmp_path):
    with Node(tmp_path) as node, contextlib.ExitStack() as stack:
        def send(method, path, headers=ASK):
            client = stack.enter_context(node.client())
            client.send(method, path, headers=headers)
            return client

        def waiters(name):
            return node.request("GET", f"/v1/locks/{name}")[2]["waiter_count"]

        for name in "granted", "late", "left", "stopped", "unasked":
            node.request("POST", f"/v1/locks/{name}/acquire?ttl=10m")
        revision = node.request("PUT", "/v1/kv/polled", "old")[1]["Coord-Revision"]
        unasked = send("POST", "/v1/locks/unasked/acquire?wait=10m", {"Coord-Keepalive": "false"})
        head = send("HEAD", f"/v1/kv/polled?since={revision}&wait=10m")
        clients = {name: send("POST", f"/v1/locks/{name}/acquire?wait=10m") for name in ("granted", "left", "stopped")}
        clients["late"] = send("POST", "/v1/locks/late/acquire?wait=7s")
        clients["poll"] = send("GET", f"/v1/kv/polled?since={revision}&wait=10m")
        outer = {name: begin(client) for name, client in clients.items()}
        assert outer["granted"].read(1) == b"\n"
        assert not readable(unasked.connection.sock) and not readable(head.connection.sock)

        node.request("POST", "/v1/locks/granted/break?assume_dead=true")
        status, headers, grant = finish(outer["granted"])
        assert (status, grant["name"], int(headers["Coord-Token"])) == (201, "granted", grant["token"])
        assert clients["granted"].request("POST", f"/v1/locks/granted/release?token={grant['token']}")[2]["released"]

        status, _, problem = finish(outer["late"])
        assert (status, problem["code"]) == (423, "lock_held")

        node.request("PUT", "/v1/kv/polled", "x" * 1_000_000)
        assert "x" * 1_000_000 in str(finish(outer["poll"])[2])

        outer["left"].close()
        clients["left"].close()
        until(lambda: not waiters("left"), "the client has left the queue")

        node.signal(signal.SIGTERM)
        assert finish(outer["stopped"])[2]["retryable"]
        assert node.wait_exit() == 0


def test_a_crowded_node_sends_fewer(tmp_path):
    with Node(tmp_path) as node, crowded(node), node.client() as client:
        client.send("POST", "/v1/queues/idle/claim?wait=10m", headers=ASK)
        assert int(begin(client).headers["Coord-Keepalive-Ms"]) >= 3000 + CONNECTIONS // 2


def test_a_node_whose_main_thread_hangs_sends_none(fake):
    edge = fake()
    probe, waiter = Raw(edge.port), Raw(edge.port)
    until(lambda: probe.request("GET", "/livez").reply().status == 503, "livez fails", pause_s=0.1)
    waiter.request("POST", "/v1/things/waiting/take?wait=10m", ["Coord-Keepalive: true"])
    edge.line("call waiting")
    assert probe.request("GET", "/v1/things/query").reply().status == 503  # This takes longer than the interval.
    assert not readable(waiter.socket)
    edge.tell("turn")
    assert waiter.reply(head_only=True).headers["coord-keepalive-ms"] == "3000"
