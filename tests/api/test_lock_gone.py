"""Clients that go while a lock is on its way to them: it goes to somebody who is there."""

import socket

import pytest

from conftest import Raw
from tests.support.node import until
from tests.support.statuses import acquire, lease, problem


def look(client, name):
    return client.request("GET", f"/v1/locks/{name}")[2]


def waits(client, name, count):
    until(lambda: look(client, name)["waiter_count"] == count, f"{count} wait for {name}")


def release(client, grant):
    status, _, answer = client.request("POST", f"/v1/locks/{grant['name']}/release?token={grant['token']}")
    assert status == 200 and answer["released"]


def ask(node, name, query):
    return Raw(node.port).request("POST", f"/v1/locks/{name}/acquire?{query}")


def test_a_lease_that_lives_on_is_granted_nothing_for_a_client_that_left(client, node, name):
    held, mine = acquire(client, name), lease(client)
    gone = ask(node, name, f"lease={mine}&wait=5m")
    waits(client, name, 1)
    gone.socket.close()
    waits(client, name, 0)
    release(client, held)
    acquire(client, name, "owner=other")


def test_several_at_once_keep_nothing_for_a_client_that_left(client, node, name):
    free, mine = f"{name}-free", lease(client)
    acquire(client, name)
    gone = Raw(node.port).request("POST", f"/v1/locks/acquire?names={free},{name}&lease={mine}&wait=5m")
    waits(client, free, 1)
    gone.socket.close()
    waits(client, free, 0)
    acquire(client, free)


def test_who_comes_back_stands_where_it_stood(client, node, name):
    held, mine = acquire(client, name), lease(client)
    gone = ask(node, name, f"lease={mine}&wait=5m&owner=first")
    waits(client, name, 1)
    ask(node, name, "wait=5m&owner=second")
    waits(client, name, 2)
    gone.socket.close()
    waits(client, name, 1)
    back = ask(node, name, f"lease={mine}&wait=5m&owner=first")
    waits(client, name, 2)
    assert [waiter["owner"] for waiter in look(client, name)["waiters"]] == ["first", "second"]
    release(client, held)
    assert back.reply().status == 201


def test_a_node_that_died_leaves_no_waits(own_node):
    node = own_node()
    with node.client() as client:
        mine, held = lease(client, "1h"), acquire(client, "a", "ttl=1h")
        ask(node, "a", f"lease={mine}&wait=5m")
        ask(node, "a", "ttl=1h&wait=5m")
        waits(client, "a", 2)
    node.kill9()
    node.start()
    with node.client() as client:
        waits(client, "a", 0)
        release(client, held)
        acquire(client, "a", "owner=alive")


def test_a_connection_that_is_cut_counts_as_a_loss(client, node, name):
    stream = Raw(node.port).request("POST", f"/v1/locks/{name}/hold?delay=1m")
    until(lambda: look(client, name)["holders"], "it is held")
    stream.socket.close()
    until(lambda: look(client, name)["history"], "it is over")
    assert look(client, name)["history"][0]["reason"] == "client_gone"
    assert problem(client.request("POST", f"/v1/locks/{name}/acquire"), 423, "lock_held")["next_grant_in_ms"] > 0
    until(lambda: look(client, name)["delayed_ms"], "the delay follows the holder's deadline", pause_s=0.1)
    assert problem(client.request("POST", f"/v1/locks/{name}/acquire"), 423, "lock_held")["delayed_ms"] > 0


def test_what_was_granted_under_a_key_and_is_over(client, name):
    key = {"Idempotency-Key": f"key-{name}"}
    path = f"/v1/locks/{name}/acquire?ttl=10m"
    release(client, client.request("POST", path, headers=key)[2])
    acquire(client, name, "owner=next")
    problem(client.request("POST", path, headers=key), 410, "lease_over")


def test_a_refusal_under_a_key_is_tried_anew(client, name):
    key = {"Idempotency-Key": f"key-{name}"}
    held = acquire(client, name)
    problem(client.request("POST", f"/v1/locks/{name}/acquire", headers=key), 423, "lock_held")
    release(client, held)
    assert client.request("POST", f"/v1/locks/{name}/acquire", headers=key)[0] == 201


def test_a_client_that_closed_before_a_late_answer(fake):
    """It did not wait, and its connection ended in order: it counts as gone long before one that is there."""
    edge = fake()
    staying = Raw(edge.port).request("POST", "/v1/things/stays/take")
    edge.line("call stays")
    closed = Raw(edge.port).request("POST", "/v1/things/closed/take")
    edge.line("call closed")
    closed.socket.shutdown(socket.SHUT_WR)
    assert closed.reply().status == 504
    edge.tell("answer")
    assert staying.reply().status == 201
    edge.line("undelivered closed")


@pytest.mark.timing
def test_a_client_that_closed_only_its_sending_side_reads_a_quick_answer(node, name):
    half = ask(node, name, "ttl=10m")
    half.socket.shutdown(socket.SHUT_WR)
    assert half.reply().status == 201
    assert half.closed()
