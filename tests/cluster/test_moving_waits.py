"""A retry with a higher Coord-Attempt takes over the wait of an earlier attempt, at any node."""

import json
from typing import Any

import pytest

from tests.support.cluster import Cluster
from tests.support.node import Client, Node, until


def send(node: Node, path: str, key: str, attempt: int, body: object = None, fence: str = "") -> Client:
    client: Client = node.client(timeout_s=120)
    headers = {"Idempotency-Key": key, "Coord-Attempt": str(attempt)} | ({"Coord-Fence": fence} if fence else {})
    client.send("POST", f"/v1/{path}", body and json.dumps(body), headers)
    return client


def receive(client: Client) -> Any:
    with client:
        return json.loads(client.connection.getresponse().read())


def post(node: Node, path: str, body: object = None) -> Any:
    status, _, result = node.request("POST", f"/v1/{path}", body and json.dumps(body))
    assert status < 300, result
    return result


def await_claims(node: Node, queue: str, count: int) -> None:
    until(lambda: node.request("GET", f"/v1/queues/{queue}")[2].get("waiting_claims") == count, f"{count} claims wait")


def last_entry(node: Node) -> int:
    return int(node.request("GET", "/v1/locks")[1]["Coord-Revision"])


def test_a_wait_moves_with_one_entry_and_survives_its_old_node(cluster: Cluster) -> None:
    count = 40
    names = cluster.roles()
    leader, old, new = (cluster[name] for name in names)
    first = []
    for number in range(count):
        first.append(send(old, "queues/q/claim?ttl=10m&wait=10m", f"k{number}", 1))
        await_claims(leader, "q", number + 1)
    unmoved = send(old, "queues/q/claim?ttl=10m&wait=10m", "unmoved", 1)
    await_claims(leader, "q", count + 1)

    before = last_entry(leader)
    retries = {number: send(new, "queues/q/claim?ttl=10m&wait=9m", f"k{number}", 2) for number in reversed(range(count))}
    assert [receive(client)["code"] for client in first] == ["duplicate_in_flight"] * count
    with unmoved:
        cluster.kill9(names[1])
    cluster.restart(names[1])  # Its new session ends the old one.
    await_claims(leader, "q", count)
    assert count <= last_entry(leader) - before < 2 * count  # The nodes add a few entries of their own.

    for number in range(count):
        post(leader, "queues/q/tasks", {"payload": number})
        assert [task["payload"] for task in receive(retries[number])["tasks"]] == [number]


def test_a_moved_request_reports_what_it_did_before_its_wait(shared: Cluster) -> None:
    leader, old, new = (shared[name] for name in shared.roles())
    post(leader, "queues/next/tasks", {"payload": 1})
    task = post(leader, "queues/next/claim?ttl=10m")["tasks"][0]
    failed = [{"id": task["id"], "token": task["token"], "permanent": True}]
    first = send(old, "queues/next/next", "next", 1, {"failed": failed, "claim": {"wait": "10m"}})
    await_claims(leader, "next", 1)
    retry = send(new, "queues/next/next", "next", 2, {"failed": failed, "claim": {"wait": "9m"}})
    assert receive(first)["code"] == "duplicate_in_flight"
    post(leader, "queues/next/tasks", {"payload": 2})
    result = receive(retry)
    assert ([item["code"] for item in result["finished"]], result["tasks"][0]["payload"]) == (["failed"], 2)


def test_a_moved_wait_is_still_fenced(shared: Cluster) -> None:
    leader, old, new = (shared[name] for name in shared.roles())
    token = post(leader, "locks/fence/acquire?ttl=10m")["token"]
    first = send(old, "queues/fenced/claim?wait=10m", "fenced", 1, fence=f"fence:{token}")
    await_claims(leader, "fenced", 1)
    retry = send(new, "queues/fenced/claim?wait=10m", "fenced", 2, fence=f"fence:{token}")
    assert receive(first)["code"] == "duplicate_in_flight"
    post(leader, f"locks/fence/release?token={token}")
    post(leader, "queues/fenced/tasks", {"payload": 1})
    assert receive(retry)["code"] == "fenced"


@pytest.mark.parametrize("value", ["0", "-1", "two", "", "4294967296"])
def test_an_invalid_number_is_rejected(shared: Cluster, value: str) -> None:
    headers = {"Idempotency-Key": "k", "Coord-Attempt": value}
    status, _, problem = shared["n1"].request("POST", "/v1/locks/a/acquire", None, headers)
    assert status == 400
    assert "Coord-Attempt" in problem["detail"]
