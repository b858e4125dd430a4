"""When a node dies or is partitioned, its session expires, and the cluster releases what the node's clients held or awaited.

A session lasts ten seconds, so each test covers several primitives with a single expiry.
"""

import json
import uuid

from tests.cluster.conftest import PACE, hold
from tests.support.cluster import Cluster
from tests.support.node import until
from tests.support.stream import BROWSER, Stream


def look(node, path):
    return node.request("GET", f"/v1/{path}")[2]


def send(node, path, headers=None):
    """Sends a request that will wait, and returns the client from which the response can be read."""
    client = node.client(timeout_s=120)
    client.send("POST", f"/v1/{path}", headers=headers)
    return client


def wait_for_lock(node, name, query, position, headers=None):
    client = send(node, f"locks/{name}/acquire?ttl=10m&wait=10m&{query}", headers)
    until(lambda: look(node, f"locks/{name}")["waiter_count"] == position, f"{name} has {position} waiters")
    return client


def read_grant(client):
    with client:
        response = client.connection.getresponse()
        grant = json.loads(response.read())
    assert response.status == 201, grant
    return grant


def hold_by_connection(node, name):
    return Stream(node.port, f"/v1/locks/{name}/hold?owner=me", method="POST", form="ndjson", timeout_s=120)


def test_the_waits_and_holds_of_a_dead_node_end(cluster):
    names = cluster.roles()
    leader, victim, other = (cluster[name] for name in names)
    tokens = {name: hold(cluster, names[0], name) for name in ("queued", "keyed")}
    key = {"Idempotency-Key": "k"}

    # The victim has a waiter in front of another waiter, a wait with an idempotency key, a hold and a waiting claim.
    lost = [wait_for_lock(victim, "queued", "owner=gone", 1), wait_for_lock(victim, "keyed", "owner=me", 1, key),
            send(victim, "queues/q/claim?worker=dead&wait=5m")]
    until(lambda: look(leader, "queues/q").get("waiting_claims") == 1, "the claim waits")
    second_waiter = wait_for_lock(leader, "queued", "owner=kept", 2)
    keyed_path = "/v1/locks/keyed/acquire?ttl=10m&wait=10m&owner=me"
    status, _, problem = cluster.ask(names[2], "POST", keyed_path, timeout_s=60, headers=key)
    assert (status, problem["code"]) == (409, "duplicate_in_flight")
    with hold_by_connection(victim, "held") as stream:
        held_token = stream.event()["data"]["token"]
        next_holder = wait_for_lock(leader, "held", "owner=next", 1)
        victim.kill9()
        assert not stream.rest()[1]

    assert read_grant(next_holder)["token"] > held_token
    ended = look(leader, "locks/held")["history"][0]
    assert (ended["token"], ended["reason"]) == (held_token, "expired")

    until(lambda: [waiter["owner"] for waiter in look(leader, "locks/queued")["waiters"]] == ["kept"], "the first waiter left")
    assert leader.request("POST", f"/v1/locks/queued/release?token={tokens['queued']}")[0] == 200
    assert read_grant(second_waiter)["owner"] == "kept"

    # The idempotency key is free again, so a retry at another node waits, gets the lock and is replayed afterwards.
    until(lambda: look(leader, "locks/keyed")["waiter_count"] == 0, "the wait with the key has ended")
    retry = wait_for_lock(other, "keyed", "owner=me", 1, key)
    assert leader.request("POST", f"/v1/locks/keyed/release?token={tokens['keyed']}")[0] == 200
    grant = read_grant(retry)
    assert grant["owner"] == "me"
    status, headers, replay = leader.request("POST", keyed_path, headers=key)
    assert (status, headers.get("Idempotency-Replayed"), replay["token"]) == (201, "true", grant["token"])

    until(lambda: look(leader, "queues/q")["waiting_claims"] == 0, "the claim has ended")
    task = leader.request("POST", "/v1/queues/q/tasks", {"payload": 1})[2]
    claimed = other.request("POST", "/v1/queues/q/claim?worker=alive")[2]["tasks"]
    assert [each["id"] for each in claimed] == [task["id"]]
    for client in lost:
        client.close()


def test_a_partitioned_node_ends_its_holds_and_watches(tmp_path):
    with Cluster(tmp_path, 3, *PACE, proxied=True) as cluster:
        leader, name, other = cluster.roles()
        victim = cluster[name]
        with hold_by_connection(victim, "a") as held, Stream(victim.port, "/v1/watch", "ndjson", timeout_s=120) as watch:
            token = held.event()["data"]["token"]
            watch.any()
            next_holder = wait_for_lock(cluster[other], "a", "owner=next", 1)
            cluster.proxy.split([name], [leader, other])
            events, clean = held.rest()
            assert clean and events[-1]["type"] == "lost" and "partitioned" in events[-1]["detail"], events
            assert read_grant(next_holder)["token"] > token
            events, clean = watch.rest()
            assert clean and events[-1]["type"] == "end" and "no leader" in events[-1]["detail"], events

        with Stream(victim.port, "/v1/watch", "ndjson") as rejected:
            status, problem = rejected.refusal()
        assert (status, problem["code"]) == (503, "no_leader")
        for headers in ({}, BROWSER):
            with Stream(victim.port, "/v1/watch", headers=headers) as reader:
                assert reader.put_off() == problem["title"]

        cluster.proxy.heal()
        cluster.wait_ready()

        def holds_again():
            """The node may be ready before it has replaced its expired session. Until then, it responds with 503."""
            with hold_by_connection(victim, uuid.uuid4().hex) as held:
                return held.head()[0] != 503 and held.event()

        assert until(holds_again, "the node accepts holds again", pause_s=0.02)["type"] == "held"
        with Stream(victim.port, "/v1/watch") as watch:
            assert watch.any()["type"] == "bookmark"
