"""The Lease service. test_differential.py compares its responses with etcd's."""

import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest

from tests.etcd.client import EtcdError, prefix_range
from tests.support.clocks import SHIM, needs_clock_shim
from tests.support.node import until

NOT_FOUND = ("NOT_FOUND", "etcdserver: requested lease not found")
DAY = 24 * 3600


def native_path(lease):
    return f"/v1/leases/L{lease:x}"


def native_grant(node, ttl):
    return int(node.request("POST", f"/v1/leases?ttl={ttl}")[2]["lease"][1:], 16)


def transact(client, operations):
    for at in range(0, len(operations), 100):
        client.request("POST", "/v1/txn", {"then": operations[at:at + 100]})


@pytest.mark.parametrize("requested, granted", [(-5, 2), (0, 2), (1, 2), (3, 3), (366 * DAY, 366 * DAY)])
def test_a_short_ttl_is_raised_and_reported(any_client, requested, granted):
    assert any_client.call("LeaseGrant", TTL=requested).TTL == granted


@pytest.mark.parametrize("ttl", [366 * DAY + 1, 2**63 - 1])
def test_a_ttl_above_the_limit_is_rejected(client, ttl):
    assert client.error("LeaseGrant", TTL=ttl).args == ("OUT_OF_RANGE", "etcdserver: too large lease TTL")


@pytest.mark.parametrize("chosen", [1, 2**63 - 1, -5])
def test_a_chosen_id_names_the_lease_everywhere_and_can_be_used_again(any_client, prefix, chosen):
    for _ in range(2):
        assert any_client.call("LeaseGrant", TTL=600, ID=chosen).ID == chosen
        assert any_client.error("LeaseGrant", TTL=600, ID=chosen).args == ("FAILED_PRECONDITION",
                                                                           "etcdserver: lease already exists")
        any_client.put(prefix, lease=chosen)
        again = any_client.call("Put", key=prefix, ignore_lease=True, prev_kv=True)
        assert again.prev_kv.lease == any_client.get(prefix).lease == chosen
        with any_client.stream("Watch", {"create_request": {"key": prefix, "start_revision": again.header.revision,
                                                            "prev_kv": True}}) as watch:
            assert watch.receive().created
            assert [(event.kv.lease, event.prev_kv.lease) for event in watch.receive().events] == [(chosen, chosen)]
        with any_client.stream("LeaseKeepAlive", {"ID": chosen}) as renewals:
            assert renewals.receive().TTL > 0
        assert any_client.call("Txn", compare=[{"key": prefix, "target": "LEASE", "lease": chosen}]).succeeded
        assert any_client.call("LeaseTimeToLive", ID=chosen, keys=True).keys == [prefix]
        assert any_client.call("LeaseTimeToLive", ID=0).TTL == -1
        assert chosen in [lease.ID for lease in any_client.call("LeaseLeases").leases]
        assert any_client.get(any_client.call("Lock", name=prefix + b"lock", lease=chosen).key).lease == chosen
        any_client.call("LeaseRevoke", ID=chosen)
        assert not any_client.get(prefix)


def test_both_apis_share_their_leases(node, client, prefix):
    ours, native = client.grant(600), native_grant(node, "700900ms")
    assert node.request("GET", native_path(ours))[2]["ttl_ms"] == 600000
    assert client.call("LeaseTimeToLive", ID=native).grantedTTL == 700
    with client.stream("LeaseKeepAlive", {"ID": native}) as stream:
        assert stream.receive().TTL == 700
    client.put(prefix + b"ours", lease=ours)
    client.put(prefix + b"native", lease=native)
    assert node.request("POST", f"/v1/locks/shared/acquire?lease=L{ours:x}")[0] == 201
    assert client.call("LeaseTimeToLive", ID=ours, keys=True).keys == [prefix + b"ours"]
    client.call("LeaseRevoke", ID=ours)
    assert node.request("DELETE", native_path(native))[0] == 204
    assert not client.call("Range", **prefix_range(prefix)).kvs
    assert not node.request("GET", "/v1/locks/shared")[2]["holders"]


def test_a_lease_that_does_not_exist(any_client):
    revoked = any_client.grant()
    any_client.call("LeaseRevoke", ID=revoked)
    for lease in (revoked, 0, 1, -1, 2**63 - 1, -2**63):
        assert any_client.error("LeaseRevoke", ID=lease).args == NOT_FOUND
        response = any_client.call("LeaseTimeToLive", ID=lease, keys=True)
        assert (response.ID, response.TTL, response.grantedTTL) == (lease, -1, 0)
        with any_client.stream("LeaseKeepAlive", {"ID": lease}) as stream:
            response = stream.receive()
        assert (response.ID, response.TTL) == (lease, 0)


def test_time_to_live_lists_all_keys(node, client, prefix):
    lease = client.grant()
    keys = [prefix + b"\0\xff"] + [prefix + b"%04d" % number for number in range(1200)]
    for at in range(0, len(keys), 100):
        client.call("Txn", success=[{"request_put": {"key": key, "lease": lease}} for key in keys[at:at + 100]])
    assert client.call("LeaseTimeToLive", ID=lease, keys=True).keys == keys
    assert not client.call("LeaseTimeToLive", ID=lease).keys
    assert node.request("GET", native_path(lease) + "?tags_of=6")[0] == 400


def test_the_list_of_leases_joins_all_pages(own_node):
    node = own_node()
    with node.grpc() as client, node.client() as native:
        assert not client.call("LeaseLeases").leases
        transact(native, [{"op": "lease.create", "ttl": "1h"}] * 2100)
        last = client.grant()
        leases = [lease.ID for lease in client.call("LeaseLeases").leases]
    assert len(set(leases)) == len(leases) == 2101 and leases[-1] == last


def test_a_lease_expires_and_not_before_its_ttl(client):
    start = time.monotonic()
    lease = client.grant(2)
    until(lambda: client.call("LeaseTimeToLive", ID=lease).TTL == -1, "the lease expires", pause_s=0.02)
    assert time.monotonic() - start >= 2


@pytest.mark.timing
def test_keep_alives_extend_a_lease_by_its_ttl(client, prefix):
    lease, start = client.grant(2), time.monotonic()
    client.put(prefix, lease=lease)
    with client.stream("LeaseKeepAlive") as stream:
        while (sent := time.monotonic()) < start + 1:
            stream.send(ID=lease)
            assert stream.receive().TTL == 2
            last_sent = sent
            time.sleep(0.1)
        until(lambda: not client.get(prefix), "the key expires", pause_s=0.02)
    assert time.monotonic() - last_sent >= 2


def test_a_ttl_below_one_second_is_not_reported_as_expired(node, client):
    def error_of_live_lease():
        with client.stream("LeaseKeepAlive", {"ID": native_grant(node, "999ms")}) as stream:
            stream.finish()
            return stream.end()  # On a very busy machine, the lease has really expired.

    error = until(error_of_live_lease, "a keep-alive fails", limit_s=20)
    assert error.code == "FAILED_PRECONDITION" and "less than one second" in error.message


def test_one_stream_renews_more_leases_than_a_thread_has_calls(own_node):
    """Each of 64 threads may have 1,024 calls in flight, and the gateway delivers all requests of a body together."""
    client = own_node("--api-threads", "64").gateway()
    expected = [*((client.grant(ttl), ttl) for ttl in range(600, 609)), (12345, 0)] * 150
    with client.stream("LeaseKeepAlive", *({"ID": lease} for lease, _ in expected)) as stream:
        assert [(response.ID, response.TTL) for response in iter(stream.receive, None)] == expected


def test_a_follower_responds_in_the_order_of_the_requests(shared_cluster):
    with shared_cluster[shared_cluster.followers()[0]].grpc() as client:
        expected = [*((client.grant(ttl), ttl) for ttl in range(600, 609)), (12345, 0)] * 30
        with client.stream("LeaseKeepAlive", *({"ID": lease} for lease, _ in expected)) as stream:
            stream.finish()
            assert [(response.ID, response.TTL) for response in iter(stream.receive, None)] == expected


def test_streams_can_be_cancelled_with_renewals_in_flight(client):
    lease = client.grant()

    def cancel_early(_):
        with client.stream("LeaseKeepAlive", *[{"ID": lease}] * 50) as stream:
            return stream.receive().TTL

    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(cancel_early, range(20))) == {3600}


def test_a_keep_alive_without_a_quorum_fails_and_the_lease_survives(cluster):
    leader, survivor, other = cluster.roles()
    with cluster[survivor].grpc() as client:
        lease = client.grant(600)
        client.put(b"key", lease=lease)
        with client.stream("LeaseKeepAlive", {"ID": lease}) as stream:
            assert stream.receive().TTL == 600
            cluster.kill9(leader, other)
            stream.send(ID=lease)
            with ThreadPoolExecutor() as pool:
                time_to_live = pool.submit(client.error, "LeaseTimeToLive", ID=lease)
                with pytest.raises(EtcdError) as failure:
                    stream.receive()
            assert (failure.value.code, time_to_live.result().code) == ("UNAVAILABLE", "UNAVAILABLE")
        cluster.restart(other)
        cluster.wait_ready(survivor)
        with client.stream("LeaseKeepAlive", {"ID": lease}) as stream:
            assert stream.receive().TTL == 600
        assert client.get(b"key").lease == lease


@needs_clock_shim
def test_the_negative_lease_ids_of_a_cluster_from_2036_work(own_node, tmp_path):
    (tmp_path / "ahead").write_text(str(int(datetime(2036, 1, 1).timestamp() - time.time())))
    node = own_node(environment={"SHIM_AHEAD": str(tmp_path / "ahead")}, preload=SHIM)
    for client in node.grpc(), node.gateway():
        with client:
            lease = client.grant()
            assert lease < 0 < client.put(b"a", lease=lease) < 2**53
            assert client.get(b"a").lease == lease and node.request("GET", native_path(lease % 2**64))[0] == 200
            with client.stream("LeaseKeepAlive", {"ID": lease}) as stream:
                assert stream.receive().TTL > 0
            assert client.call("Lock", name=b"lock", lease=lease).key == b"lock/%x" % lease
            client.call("LeaseRevoke", ID=lease)
            assert not client.get(b"a")
