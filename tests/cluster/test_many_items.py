"""Lists of small items need far more memory than their JSON, and a node must count that memory."""

import contextlib
import json
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.etcd.servers import metric
from tests.etcd.small_node import SmallNode
from tests.support.node import read_answer, until

TASKS = [{}] * 1000
ENQUEUE = {"op": "queue.enqueue_many", "queue": "q", "tasks": TASKS}
FLOODS = {
    "tasks": ("/v1/queues/q/tasks", TASKS, 900),
    "transactions": ("/v1/txn", {"else": [ENQUEUE] * 25}, 60),
    "batches": ("/v1/batch", {"requests": [{"op": "txn", "else": [ENQUEUE] * 4}] * 64}, 8),
    "renewals": ("/v1/batch", {"requests": [{"op": "lease.renew_many", "ids": ["L1"] + [0] * 700}] * 1000}, 20),
}


def compact(body):
    return json.dumps(body, separators=(",", ":"))


def status_of(client):
    with contextlib.suppress(ConnectionError):  # The node may reject a body before all of it has arrived.
        return read_answer(client.connection)[0]


@pytest.mark.parametrize("flood", FLOODS)
def test_a_small_node_survives_concurrent_lists(tmp_path, flood):
    path, body, count = FLOODS[flood]
    text = compact(body)
    with SmallNode(tmp_path) as node, contextlib.ExitStack() as stack, ThreadPoolExecutor(20) as pool:
        clients = [stack.enter_context(node.client()) for _ in range(count)]
        sends = [pool.submit(client.send, "POST", path, text) for client in clients]
        sent = [client for client, send in zip(clients, sends) if not send.exception()]
        assert set(pool.map(status_of, sent)) <= {200, 201, 503, 504, None}
        stack.close()
        until(lambda: metric(node, "http_bytes_in_flight") == 0, "the memory is released", pause_s=0.05)
        until(lambda: node.request("POST", path, text)[0] < 300, "the request succeeds alone", pause_s=0.05)


def test_one_request_cannot_decode_into_all_memory(tmp_path):
    with SmallNode(tmp_path) as node:
        status, _, problem = node.request("POST", "/v1/txn", compact({"then": [ENQUEUE] * 490}))
        assert (status, problem["retryable"]) == (413, False) and "too many items" in problem["detail"]


def test_a_flood_of_invalid_lists_is_not_decoded_in_full(tmp_path):
    """The bodies are too short for the time budget of large reads, so many of them are decoded in one pass."""
    def some_are_rejected_early():
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(node.client()) for _ in range(60)]
            node.signal(signal.SIGSTOP)
            for client in clients:
                client.send("POST", "/v1/txn", text)
            node.signal(signal.SIGCONT)
            return {400, 503} <= set(map(status_of, clients))

    text = compact({"then": [ENQUEUE] * 5 + [{"op": "unknown"}]})
    with SmallNode(tmp_path) as node:
        until(some_are_rejected_early, "many requests arrive in one pass")
        until(lambda: node.request("POST", "/v1/txn", {"else": [ENQUEUE] * 5})[0] == 200, "lists are accepted again")


def test_renewals_in_batches_leave_the_reserve_to_single_renewals(tmp_path):
    def limit_is_reached():
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(node.client()) for _ in range(40)]
            node.signal(signal.SIGSTOP)
            for client in clients:
                client.send("POST", "/v1/batch", text)
            node.signal(signal.SIGCONT)
            responses = b"".join(client.connection.getresponse().read() for client in clients)
        assert not responses.count(b"too many requests"), "the reserve was used up"
        return b"send the renewal as a separate request" in responses

    with SmallNode(tmp_path) as node:
        lease = node.request("POST", "/v1/leases?ttl=10m")[2]["lease"]
        text = compact({"requests": [{"op": "lease.renew", "id": lease}] * 1000})
        until(limit_is_reached, "the batches reach their limit")
