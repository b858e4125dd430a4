"""Bursts of expensive requests: the excess is rejected, while renewals, releases and other clients are served."""

import base64
import collections
import json
import resource
import socket

import pytest

from tests.etcd.messages import METHODS
from tests.etcd.servers import EtcdCluster, EtcdNode, metric
from tests.support.node import until

KEYS = 60_000


def b64(text):
    return base64.b64encode(text.encode()).decode()


# With a filter, a count must inspect every key.
COUNT = {"key": b64("a/"), "range_end": b64("a0"), "count_only": True, "min_mod_revision": 1}
TWO_COUNTS = [{"request_range": COUNT}] * 2


@pytest.fixture(scope="module", autouse=True)
def many_files():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    with EtcdCluster(tmp_path_factory.mktemp("filled"), 3) as cluster:
        with cluster[cluster.wait_leader()].client() as client:
            for first in range(0, KEYS, 125):
                puts = [{"op": "kv.put", "key": f"a/{number:07}", "value": "x"} for number in range(first, first + 125)]
                assert client.request("POST", "/v1/txn", {"then": puts})[0] == 200
        yield cluster


def burst(port, requests, method="POST"):
    """Sends each (path, body) on its own connection, after all have been opened."""
    connections = [socket.create_connection(("127.0.0.1", port), timeout=60) for _ in requests]
    for connection, (path, body) in zip(connections, requests):
        text = json.dumps(body) if body else ""
        connection.sendall(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
    return connections


def status_of(connection):
    with connection:
        return int(connection.recv(12, socket.MSG_WAITALL)[9:])


def once(node, method, path):
    """Returns the status of a request that is not retried."""
    return status_of(burst(node.port, [(path, None)], method)[0])


def request_of(kind, prefix, number):
    if kind == "range":
        return "/v3/kv/range", COUNT
    put = [{"request_put": {"key": b64(f"{prefix}{number}")}}] if kind == "write" else []
    return "/v3/kv/txn", {"success": TWO_COUNTS + put}


@pytest.mark.timing
@pytest.mark.parametrize("role", ["leader", "follower"])
@pytest.mark.parametrize("kind", ["range", "read", "write"])
def test_a_burst_of_expensive_requests_leaves_time_for_others(filled, kind, role):
    node = filled[filled.wait_leader() if role == "leader" else filled.followers()[0]]
    name, rejected_before = f"{kind}-{role}-", metric(node, 'http_refused_total{limit="backlog"}')
    _, headers, grant = node.request("POST", f"/v1/locks/{name}/acquire?ttl=3s")
    connections = burst(node.etcd_port, [request_of(kind, name, number) for number in range(1200)])
    for _ in range(3):
        assert once(node, "POST", f"/v1/locks/{name}/renew?token={grant['token']}") == 200
    assert once(node, "POST", f"/v1/locks/{name}/release?token={grant['token']}") == 200
    assert once(node, "GET", "/v1/kv/a/0000000") == 200
    assert once(node, "PUT", "/v1/kv/a/0000001") == 200
    statuses = collections.Counter(map(status_of, connections))
    assert set(statuses) == {200, 503}, statuses
    assert metric(node, 'http_refused_total{limit="backlog"}') - rejected_before > statuses[503] / 2
    _, later, listed = node.request("GET", f"/v1/kv?prefix={name}&limit=1000")
    assert len(listed["keys"]) == (statuses[200] if kind == "write" else 0)  # A rejected write has changed nothing.
    assert later["Coord-Term"] == headers["Coord-Term"]


@pytest.mark.timing
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_burst_of_small_writes_succeeds(filled, role):
    node = filled[filled.wait_leader() if role == "leader" else filled.followers()[0]]
    with node.grpc() as client:
        path, _, request, _ = METHODS["Put"]
        put = client.channel.unary_unary(path)
        calls = [put.future(request(key=b"small/%d" % number).SerializeToString()) for number in range(10_000)]
        assert not [call.details() for call in calls if call.exception()]


@pytest.mark.timing
def test_many_reads_of_a_large_value_fit_into_a_small_node(tmp_path):
    with EtcdNode(tmp_path) as node:
        resource.prlimit(node.pid, resource.RLIMIT_DATA, (384 << 20,) * 2)
        assert node.request("PUT", "/v1/kv/large", b"x" * (1 << 20))[0] == 201
        statuses = collections.Counter(map(status_of, burst(node.port, [("/v1/kv/large", None)] * 1000, "GET")))
        assert statuses[200] and set(statuses) <= {200, 503}, statuses
        until(lambda: once(node, "GET", "/v1/kv/large") == 200, "the node serves the value again")
