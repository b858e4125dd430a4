"""Requests that wait: grants, deadlines, clients that go away, and the end of the node."""

import json
import selectors
import signal
import socket
import time

import pytest

from conftest import Raw, needs_files
from tests.support.node import read_answer, until


def acquire(client, name, query="ttl=10m"):
    status, _, grant = client.request("POST", f"/v1/locks/{name}/acquire?{query}")
    assert status == 201, grant
    return grant


def waiters(client, name):
    return client.request("GET", f"/v1/locks/{name}")[2]["waiters"]


def wait_for(client, name, owners):
    until(lambda: [w["owner"] for w in waiters(client, name)] == owners, f"{owners} wait for {name}")


def test_a_waiter_gets_the_lock(client, node, name):
    token = acquire(client, name)["token"]
    with node.client() as waiter:
        waiter.send("POST", f"/v1/locks/{name}/acquire?owner=second&wait=10m&ttl=20s")
        wait_for(client, name, ["second"])
        client.request("POST", f"/v1/locks/{name}/release?token={token}")
        status, headers, grant = read_answer(waiter.connection)
        assert status == 201 and grant["token"] > token and grant["owner"] == "second"
        assert int(headers["Coord-Token"]) == grant["token"] and grant["waited_ms"] >= 0
        assert 0 < grant["expires_in_ms"] <= 20000
        assert waiter.request("POST", f"/v1/locks/{name}/release?token={grant['token']}")[0] == 200


def test_waiters_are_served_in_order(client, node, name):
    token = acquire(client, name)["token"]
    clients = [node.client() for _ in range(5)]
    for i, each in enumerate(clients):
        each.send("POST", f"/v1/locks/{name}/acquire?owner={i}&wait=10m")
        wait_for(client, name, [str(k) for k in range(i + 1)])
    for i, each in enumerate(clients):
        client.request("POST", f"/v1/locks/{name}/release?token={token}")
        status, _, grant = read_answer(each.connection)
        assert (status, grant["owner"]) == (201, str(i)) and grant["token"] > token
        token = grant["token"]
        each.close()


def test_a_wait_ends_at_its_deadline(client, name):
    acquire(client, name)
    for wait, ms in (("0", 0), ("200ms", 200)):
        begin = time.monotonic()
        status, _, problem = client.request("POST", f"/v1/locks/{name}/acquire?wait={wait}")
        took_ms = (time.monotonic() - begin) * 1000
        assert (status, problem["code"]) == (423, "lock_held")
        assert took_ms >= ms
    assert waiters(client, name) == []


def gone(client, node, name, leave):
    """The client of the first waiter leaves: long before its wait is over its place is gone, and the second moves up."""
    token = acquire(client, name)["token"]
    first, second = Raw(node.port), Raw(node.port)
    first.request("POST", f"/v1/locks/{name}/acquire?owner=first&wait=10m")
    wait_for(client, name, ["first"])
    second.request("POST", f"/v1/locks/{name}/acquire?owner=second&wait=10m")
    wait_for(client, name, ["first", "second"])
    leave(first)
    until(lambda: [w["owner"] for w in waiters(client, name)] == ["second"], "the first waiter is dropped")
    client.request("POST", f"/v1/locks/{name}/release?token={token}")
    reply = second.reply()
    assert reply.status == 201 and json.loads(reply.body)["owner"] == "second"
    second.close()


def test_a_client_that_closes_while_it_waits(client, node, name):
    gone(client, node, name, Raw.close)


def test_a_client_that_resets_while_it_waits(client, node, name):
    gone(client, node, name, Raw.reset)


def test_a_client_that_stops_sending_while_it_waits(client, node, name):
    def half_close(first):
        first.socket.shutdown(1)
        assert first.reply().status == 504
        assert first.closed()
        first.close()

    gone(client, node, name, half_close)


def test_a_client_that_pipelined_and_closes_while_it_waits(client, node, name):
    def pipeline_and_close(first):
        first.request("GET", "/version")
        first.close()

    gone(client, node, name, pipeline_and_close)


def test_a_client_that_pipelined_and_stays_is_served(client, node, name):
    token = acquire(client, name)["token"]
    with Raw(node.port) as waiter:
        waiter.request("POST", f"/v1/locks/{name}/acquire?owner=patient&wait=10m")
        wait_for(client, name, ["patient"])
        waiter.request("GET", "/version")
        waiter.request("GET", f"/v1/locks/{name}")
        client.request("POST", f"/v1/locks/{name}/release?token={token}")
        assert waiter.reply().status == 201
        assert waiter.reply().status == 200
        assert json.loads(waiter.reply().body)["holders"][0]["owner"] == "patient"


TCP_REPAIR = 19  # of linux/tcp.h


@pytest.mark.campaign
def test_a_client_whose_machine_is_gone_is_noticed(client, node, name):
    """No packet tells of its end: the node has to ask."""
    acquire(client, name)
    connection = Raw(node.port).request("POST", f"/v1/locks/{name}/acquire?owner=gone&wait=10m")
    wait_for(client, name, ["gone"])
    try:
        connection.socket.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
    except PermissionError:
        pytest.skip("only root may close a connection in silence")
    connection.close()
    wait_for(client, name, [])


def test_many_waiters_vanish_at_once(client, node, name):
    token = acquire(client, name)["token"]
    crowd = [Raw(node.port) for _ in range(100)]
    for i, each in enumerate(crowd):
        each.request("POST", f"/v1/locks/{name}/acquire?owner={i}&wait=10m")
    until(lambda: client.request("GET", f"/v1/locks/{name}")[2]["waiter_count"] == 100, "100 wait")
    for i, each in enumerate(crowd):
        each.reset() if i % 2 else each.close()
    until(lambda: client.request("GET", f"/v1/locks/{name}")[2]["waiter_count"] == 0, "none waits")
    assert client.request("POST", f"/v1/locks/{name}/release?token={token}")[0] == 200
    assert client.request("GET", f"/v1/locks/{name}")[2]["holders"] == []


def so_many_wait(client, count):
    status, _, lock = client.request("GET", "/v1/locks/x")
    if status == 503:  # a slow machine is busy with those that come or leave
        assert lock["code"] == "overloaded"
        return False
    return lock["waiter_count"] == count


@pytest.mark.campaign
@needs_files(13000)
def test_429_too_many_wait_for_one_lock(own_node):
    """10,000 may. Their clients then leave all at once."""
    node = own_node("--connections-max", "12000")
    acquire(node, "x")
    request = ("POST", "/v1/locks/x/acquire?wait=10m")
    crowd = [Raw(node.port).request(*request) for _ in range(10000)]
    with node.client() as client, selectors.DefaultSelector() as answered:
        for each in crowd:
            answered.register(each.socket, selectors.EVENT_READ, each)

        def all_wait():
            for key, _ in answered.select(0):  # A slow node rejects a part of the burst, and those clients retry.
                assert json.loads(key.data.reply().body)["code"] == "overloaded"
                key.data.request(*request)
            return so_many_wait(client, 10000)

        until(all_wait, "10,000 wait", 180, 0.05)
        status, headers, problem = client.request(*request)
        assert (status, problem["code"], problem["retryable"]) == (429, "too_many_waiters", True)
        assert headers["Retry-After"] == "1"
        assert client.request("POST", "/v1/locks/x/acquire")[0] == 423, "who only tries is told as ever"
        for each in crowd:
            each.close()
        until(lambda: so_many_wait(client, 0), "none waits", 180, 0.05)


def test_waiters_are_told_when_the_node_stops(own_node):
    node = own_node()
    acquire(node, "x")
    crowd = [Raw(node.port) for _ in range(10)]
    idle = Raw(node.port)
    assert idle.request("GET", "/version").reply().status == 200
    for each in crowd:
        each.request("POST", "/v1/locks/x/acquire?wait=10m")
    until(lambda: node.request("GET", "/v1/locks/x")[2]["waiter_count"] == 10, "all wait")
    node.signal(signal.SIGTERM)
    for each in crowd:
        reply = each.reply()
        problem = json.loads(reply.body)
        assert (reply.status, problem["code"], problem["retryable"]) == (503, "shutting_down", True)
        assert reply.headers["retry-after"] == "1" and reply.headers["connection"] == "close"
        assert each.closed()
    assert idle.closed()
    assert node.wait_exit() == 0
    for each in crowd + [idle]:
        each.close()


def test_requests_meet_an_end_in_every_moment_of_stopping(own_node):
    """Whatever is under way when the node stops is answered or closed, and the node ends."""
    node = own_node()
    crowd = [Raw(node.port) for _ in range(40)]
    for i, each in enumerate(crowd):
        each.request("POST", f"/v1/locks/stop-{i}/acquire")
    node.signal(signal.SIGTERM)
    outcomes = set()
    for i, each in enumerate(crowd):
        try:
            while True:
                reply = each.reply()
                outcomes.add(reply.status)
                each.request("POST", f"/v1/locks/stop-{i}/acquire")
        except (EOFError, OSError):
            each.close()
    assert outcomes <= {200, 201, 423, 503, 504}, outcomes
    assert node.wait_exit() == 0
