"""--suspend on the etcd port."""

from pathlib import Path

from tests.etcd.servers import EtcdNode


def test_a_suspended_call_is_unavailable_also_in_a_transaction(tmp_path: Path) -> None:
    with EtcdNode(tmp_path, "--suspend", "kv.delete,lease.get") as node, node.grpc() as client:
        client.put(b"a", b"1")
        nested = {"request_txn": {"success": [{"request_delete_range": {"key": b"a"}}]}}
        for error in (client.error("DeleteRange", key=b"a"), client.error("LeaseTimeToLive", ID=client.grant()),
                      client.error("Txn", success=[{"request_put": {"key": b"b"}}, nested])):
            assert error.code == "UNAVAILABLE" and "operation_suspended" in error.message
        assert client.get(b"a") and not client.get(b"b")
