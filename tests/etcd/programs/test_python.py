"""Debian's python3-etcd3 (gRPC) and python3-etcd3gw (JSON). Each uses one endpoint, so another member is killed as the leader."""

import queue

import pytest

from tests.support.node import until


@pytest.fixture
def etcd3(store):
    module = pytest.importorskip("etcd3", reason="python3-etcd3 is not installed")
    with module.client("127.0.0.1", store.members["n1"].etcd_port, timeout=60,
                       grpc_options=[("grpc.enable_http_proxy", 0)]) as client:
        yield client


@pytest.fixture
def etcd3gw(store):
    module = pytest.importorskip("etcd3gw.client", reason="python3-etcd3gw is not installed")
    client = module.Etcd3Client("127.0.0.1", store.members["n1"].etcd_port, api_path="/v3/")
    client.session.trust_env = False
    with client.session:
        yield client


def test_etcd3_reads_and_writes(etcd3, store):
    for key, value in (("k/a", "3"), ("k/b", "1"), ("k/c", "2")):
        etcd3.put(key, value)
    assert [value for value, _ in etcd3.get_prefix("k/", sort_order="descend", sort_target="value")] == [b"3", b"2", b"1"]
    assert etcd3.put("k/a", "4", prev_kv=True).prev_kv.value == b"3"
    assert etcd3.replace("k/a", "4", "5") and not etcd3.replace("k/a", "4", "6")
    assert etcd3.put_if_not_exists("k/d", "1") and not etcd3.put_if_not_exists("k/d", "2")
    t = etcd3.transactions
    succeeded, (found,) = etcd3.transaction([t.version("k/a") > 3], [t.delete("k/a")], [t.get("k/a")])
    assert not succeeded and [(value, meta.version) for value, meta in found] == [(b"5", 3)]
    assert etcd3.delete("k/a") and etcd3.delete_prefix("k/").deleted == 3
    assert sorted(url for member in etcd3.members for url in member.client_urls) == sorted(store.urls)
    assert etcd3.status().leader.name in store.members and not list(etcd3.list_alarms())
    etcd3.put("brief", "1", lease=etcd3.lease(2))
    until(lambda: etcd3.get("brief") == (None, None), "the key ends with its lease", pause_s=0.2)


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")  # Its watch thread fails after close().
def test_etcd3_keeps_a_lock_and_a_watch_through_a_failover(etcd3, store):
    """With Debian's version of tenacity, this library raises a TypeError when it has to wait for a lock."""
    responses = queue.Queue()
    etcd3.add_watch_prefix_callback("w/", responses.put)
    with etcd3.lock("job", ttl=600) as lock:
        etcd3.put("w/a", "1", lease=lock.lease)
        assert [event.key for event in responses.get(timeout=60).events] == [b"w/a"]
        store.kill_leader("n2")
        assert lock.is_acquired() and lock.refresh()[0].TTL == 600
        assert sorted(lock.lease.keys) == [b"/locks/job", b"w/a"]
    assert not lock.is_acquired()
    lock.lease.revoke()
    assert [(type(event).__name__, event.key) for event in responses.get(timeout=60).events] == [("DeleteEvent", b"w/a")]


def test_etcd3gw_reads_and_writes(etcd3gw, store):
    assert etcd3gw.create("k/a", "1") and not etcd3gw.create("k/a", "2")
    assert etcd3gw.replace("k/a", "1", "3") and not etcd3gw.replace("k/a", "1", "4")
    etcd3gw.put("k/b", "2")
    assert etcd3gw.get("k/a") == [b"3"] and etcd3gw.get("k/none") == []
    assert [value for value, _ in etcd3gw.get_prefix("k/", sort_order="ascend", sort_target="value")] == [b"2", b"3"]
    assert etcd3gw.delete("k/a") and not etcd3gw.delete("k/a") and etcd3gw.delete_prefix("k/")
    assert sorted(url for member in etcd3gw.members() for url in member["clientURLs"]) == sorted(store.urls)
    assert etcd3gw.status()["leader"] in [member["ID"] for member in etcd3gw.members()]
    etcd3gw.put("brief", "1", lease=etcd3gw.lease(2))
    until(lambda: etcd3gw.get("brief") == [], "the key ends with its lease", pause_s=0.2)


def test_etcd3gw_keeps_a_lock_and_a_watch_through_a_failover(etcd3gw, store):
    watch = pytest.importorskip("etcd3gw.watch")
    events, revision = queue.Queue(), int(etcd3gw.status()["header"]["revision"])
    watcher = watch.Watcher(etcd3gw, "w/", events.put, range_end="w0", start_revision=revision + 1)
    try:
        lock, other = etcd3gw.lock("job", ttl=600), etcd3gw.lock("job", ttl=600)
        assert lock.acquire()
        etcd3gw.put("w/a", "1", lease=lock.lease)
        assert events.get(timeout=60)["kv"]["value"] == b"1"
        store.kill_leader("n2")
        assert lock.is_acquired() and not other.acquire() and lock.refresh() == 600
        assert sorted(lock.lease.keys()) == [b"/locks/job", b"w/a"]
        assert lock.release() and other.acquire()
        lock.lease.revoke()
        event = events.get(timeout=60)
        assert (event["type"], event["kv"]["key"]) == ("DELETE", b"w/a")
    finally:
        watcher.stop()
