"""clientv3 gives up a new lease after 5 s, so a node that hangs must send it elsewhere before the usual timeout."""

import os

import pytest

from tests.etcd.client import EtcdError
from tests.etcd.servers import EtcdNode
from tests.support.node import readable


@pytest.mark.timing
def test_a_keep_alive_of_clientv3_fails_before_an_earlier_write(tmp_path):
    hang = tmp_path / "hang"
    with (EtcdNode(tmp_path, environment={"SHIM_HANG": str(hang)}, preload=os.environ["TEST_SHIM"]) as node,
          node.grpc(options=[("grpc.primary_user_agent", "grpc-go/1.59.0")]) as client, node.client() as writer):
        lease = client.grant(600)
        hang.touch()
        try:
            writer.send("PUT", "/v1/kv/key")
            with client.stream("LeaseKeepAlive", {"ID": lease}) as stream, pytest.raises(EtcdError) as failure:
                while stream.receive() and not readable(writer.connection.sock):
                    stream.send(ID=lease)
            assert failure.value.code == "UNAVAILABLE" and not readable(writer.connection.sock)
        finally:
            hang.unlink()
        with client.stream("LeaseKeepAlive", {"ID": lease}) as stream:
            assert stream.receive().TTL > 0
