"""Transactions that etcd accepts by default, and the one limit on their work."""

import signal
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from tests.etcd.client import GrpcClient, prefix_range, to_json
from tests.etcd.messages import METHODS
from tests.etcd.servers import EtcdCluster, EtcdNode
from tests.support.cluster import STEADY
from tests.support.etcd_keys import put, put_all, read
from tests.support.node import until

VALUE = bytes(1 << 20)
TOO_MANY_OPERATIONS = "etcdserver: too many operations in txn request"


def delete(**fields: object) -> dict[str, Any]:
    return {"request_delete_range": fields}


def nested(depth: int, key: bytes) -> dict[str, Any]:
    return {"success": [{"request_txn": nested(depth - 1, key)} if depth > 1 else put(key)]}


def test_one_transaction_compares_reads_and_deletes_12000_keys(client: GrpcClient, prefix: bytes) -> None:
    keys, everything = [prefix + b"%05d" % i for i in range(12000)], prefix_range(prefix)
    put_all(client, [(key, bytes(500)) for key in keys])
    assert len(client.call("Txn", success=[read(**everything)]).responses[0].response_range.kvs) == len(keys)
    before, deletion, after = client.call("Txn", compare=[{**everything, "version": 1}], success=[
        read(**everything), delete(**everything, prev_kv=True), read(**everything)]).responses
    assert [(kv.key, kv.value) for kv in before.response_range.kvs] == [(key, bytes(500)) for key in keys]
    assert deletion.response_delete_range.prev_kvs == before.response_range.kvs
    assert after.response_range.count == 0


def test_transactions_nest_as_deeply_and_widely_as_in_etcd(client: GrpcClient, prefix: bytes) -> None:
    txn = METHODS["Txn"]  # Python's library cannot decode so deep a response.
    client.call_bytes(txn.grpc_path, txn.request(**nested(128, prefix)).SerializeToString())
    assert client.get(prefix).version == 1
    assert client.error("Txn", **nested(129, prefix)).message == TOO_MANY_OPERATIONS
    wide = [{"request_txn": {"success": [put(prefix + b"%d/%d" % (i, k)) for k in range(64)]}} for i in range(65)]
    assert client.error("Txn", success=wide).message == TOO_MANY_OPERATIONS
    client.call("Txn", success=wide[:64])
    assert client.call("Range", **prefix_range(prefix), count_only=True).count == 1 + 64 * 64


def test_all_nodes_apply_the_limit_of_the_node_that_received_the_request(tmp_path: Path) -> None:
    cluster = EtcdCluster(tmp_path, 3, *STEADY)
    cluster["n1"].flags += ["--etcd-txn-max-mb", "16"]
    cluster["n2"].flags += ["--etcd-txn-max-mb", "64"]
    with cluster, cluster["n1"].grpc() as low, cluster["n2"].grpc() as high, cluster["n3"].grpc() as third:
        keys, large = [b"large/%02d" % i for i in range(17)], prefix_range(b"large/")
        for key in keys:
            low.put(key, VALUE)
        put_all(low, [(b"small/%d" % i, b"") for i in range(2000)])
        scans = [read(**prefix_range(b"small/"), count_only=True, min_mod_revision=1)] * 120
        harmless = [read(**large)], [read(key=key) for key in keys], [put(key, ignore_value=True) for key in keys], scans
        for operations in *harmless, [delete(**large, prev_kv=True)], [delete(key=key, prev_kv=True) for key in keys]:
            assert "--etcd-txn-max-mb above 16" in low.error("Txn", success=[put(b"mark"), *operations]).message
        assert "--etcd-txn-max-mb" in low.error("DeleteRange", **large, prev_kv=True).message
        for operations in harmless:
            high.call("Txn", success=[put(b"mark"), *operations])
        deletion = high.call("DeleteRange", **large, prev_kv=True)
        assert deletion.header.member_id and [kv.value == VALUE for kv in deletion.prev_kvs] == [True] * len(keys)
        for each in low, high, third:
            assert (each.get(b"mark").version, each.get(keys[0])) == (len(harmless), None)


def test_a_small_node_survives_a_burst_of_unexpectedly_large_results(small_node: Callable[..., EtcdNode]) -> None:
    node, count = small_node("--election-timeout-ms", "20000"), 60
    client, txn = node.gateway(), METHODS["Txn"]
    revision = client.put(b"shrunk", VALUE)
    client.put(b"shrunk")
    body = to_json(txn, {"success": [put(b"mark"), *[read(key=b"shrunk", revision=revision)] * 23]})
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(client.connect())) for _ in range(count)]
        node.process.send_signal(signal.SIGSTOP)  # The requests must arrive together.
        for connection in connections:
            connection.request("POST", txn.gateway_path, body)
        node.process.send_signal(signal.SIGCONT)
        assert {connection.getresponse().status for connection in connections} <= {200, 503}
    until(lambda: node.request("PUT", "/v1/kv/after", "1")[0] < 300, "the node has applied the burst")
    assert client.get(b"mark")


def test_a_native_client_cannot_raise_its_limits(node: EtcdNode) -> None:
    assert node.request("POST", "/v1/txn", {"then": [], "allowance": 1 << 30})[0] == 400
