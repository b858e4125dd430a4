"""Which watches and waits stay on a node that has had no leader for a long time."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.etcd.client import Client, EtcdError, GrpcClient, Stream, prefix_range
from tests.etcd.servers import EtcdCluster
from tests.support.cluster import STEADY
from tests.support.node import until

NO_LEADER = ("UNAVAILABLE", "etcdserver: no leader")


def watch(stack: ExitStack, client: Client) -> Stream:
    stream: Stream = stack.enter_context(client.stream("Watch", {"create_request": {"key": b"a"}}))
    assert stream.receive().created
    return stream


def start(stack: ExitStack, client: GrpcClient, method: str, **fields: object) -> Stream:
    stream = client.stream(method, fields)
    stream.finish()
    started: Stream = stack.enter_context(stream)
    return started


@pytest.mark.parametrize("is_certain", [True, False], ids=["outage", "partition"])
def test_only_clients_that_may_find_a_better_node_are_sent_away(tmp_path: Path, is_certain: bool) -> None:
    with EtcdCluster(tmp_path, 3, *STEADY) as cluster, ExitStack() as stack:
        leader, name, other = cluster.roles()
        node = cluster[name]
        plain = stack.enter_context(node.grpc())
        go = stack.enter_context(node.grpc(options=[("grpc.primary_user_agent", "grpc-go/1.80.0")]))
        strict, strict_gateway = stack.enter_context(node.grpc(metadata=[("hasleader", "true")])), node.gateway()
        strict_gateway.headers["Grpc-Metadata-Hasleader"] = "true"
        staying, resuming = [watch(stack, plain), watch(stack, node.gateway())], watch(stack, go)
        leaving = [watch(stack, strict), watch(stack, strict_gateway)]
        held = plain.call("Lock", name=b"job", lease=plain.grant())
        waiter = start(stack, plain, "Lock", name=b"job", lease=plain.grant())
        until(lambda: plain.call("Range", **prefix_range(b"job/")).count == 2, "the waiter has put its key")
        strict_waiter = start(stack, strict, "Lock", name=b"job", lease=plain.grant())
        until(lambda: plain.call("Range", **prefix_range(b"job/")).count == 3, "the next waiter has put its key")
        observer = start(stack, plain, "Observe", name=b"job")
        assert observer.receive().kv.key == held.key

        for each in other, leader:
            (cluster.kill9 if is_certain else cluster.pause)(each)
        assert [stream.error().args for stream in leaving] == [NO_LEADER] * 2
        with pytest.raises(EtcdError, match="UNAVAILABLE"):
            strict_waiter.receive()  # This takes as long as it takes to end native streams.
        staying.append(watch(stack, plain))
        if is_certain:
            staying += [resuming, watch(stack, go)]
        else:
            for error in resuming.error(), start(stack, go, "Watch", create_request={"key": b"a"}).error():
                assert error.code == "UNAVAILABLE" and "since" not in error.message
                assert error.args != NO_LEADER  # clientv3 would give up.

        for each in other, leader:
            (cluster.restart if is_certain else cluster.resume)(each)
        cluster.wait_ready(name)
        revision = plain.put(b"a")
        assert {stream.receive().events[0].kv.mod_revision for stream in staying} == {revision}
        assert waiter.received.empty()
        plain.call("Unlock", key=held.key)
        assert waiter.receive().key == observer.receive().kv.key
