"""The revision in a response advances only when keys change, and never goes backwards."""

import pytest

from tests.etcd.client import prefix_range
from tests.etcd.servers import metric
from tests.support.etcd_keys import put
from tests.support.etcd_watches import events, watch
from tests.support.node import until
from tests.support.short_history import shorten_history
from tests.support.releases import RELEASES, needs_released, run


def revision(client):
    return client.call("Range", key=b"none").header.revision


def test_only_a_change_of_keys_advances_the_revision(client, prefix):
    lease = client.grant()
    client.call("Campaign", name=prefix + b"election", lease=lease)
    written = client.put(prefix)
    failing = {"compare": [{"key": prefix, "target": "MOD", "mod_revision": 0}], "success": [{"request_put": {"key": prefix}}],
               "failure": [{"request_range": {"key": prefix}}]}
    assert client.call("Txn", **failing).responses[0].response_range.header.revision == written
    for method, fields in [("Txn", failing), ("LeaseGrant", {"TTL": 600}), ("LeaseRevoke", {"ID": client.grant()}),
                           ("DeleteRange", {"key": b"none"}), ("Compact", {"revision": written}), ("Range", {"key": prefix}),
                           ("LeaseTimeToLive", {"ID": lease}), ("Status", {}), ("Alarm", {}),
                           ("Leader", {"name": prefix + b"election"})]:
        assert client.call(method, **fields).header.revision == written, method
    with client.stream("Watch", {"create_request": {"key": prefix}}) as stream:
        assert stream.receive().header.revision == written
        for request in {"progress_request": {}}, {"cancel_request": {}}:
            stream.send(**request)
            assert stream.receive().header.revision == written
    assert "future" in client.error("Range", key=prefix, revision=written + 1).message
    assert "future" in client.error("Compact", revision=written + 1).message
    assert client.call("LeaseRevoke", ID=lease).header.revision > written


def test_a_new_cluster_has_its_whole_history_but_no_revision_of_an_earlier_one(own_node):
    earlier = own_node().gateway().put(b"a")
    with own_node().grpc() as client:
        written = client.put(b"a")
        assert not client.call("Range", key=b"a", revision=1).kvs
        assert "compacted" in client.error("Range", key=b"a", revision=earlier).message
        with watch(client, key=b"a", start_revision=earlier + 1) as stream:
            canceled = stream.receive()
            assert canceled.canceled and earlier + 1 < canceled.compact_revision <= written
        for start in 1, 2, canceled.compact_revision:
            with watch(client, key=b"a", start_revision=start) as stream:
                assert events(stream, 1)[0].kv.mod_revision == written


def test_an_event_at_the_compacted_revision_has_no_previous_version(any_client, prefix):
    revisions = [any_client.put(prefix, value) for value in (b"1", b"2", b"3")]
    any_client.call("Compact", revision=revisions[1])
    with any_client.stream("Watch", {"create_request": {"key": prefix, "start_revision": revisions[1],
                                                        "prev_kv": True}}) as stream:
        events = []
        while len(events) < 2:
            events += stream.receive().events
    assert [(event.kv.value, event.HasField("prev_kv")) for event in events] == [(b"2", False), (b"3", True)]


@pytest.mark.parametrize("agent, is_current", [("grpc-c++/1.51.1", True), ("grpc-node-js/1.9.0", False)])
def test_a_watch_of_the_past_is_confirmed_as_its_client_needs(node, prefix, agent, is_current):
    with node.grpc(options=[("grpc.primary_user_agent", agent)]) as client:
        first, current = client.put(prefix), client.put(prefix)
        with client.stream("Watch", {"create_request": {"key": prefix, "start_revision": first}}) as stream:
            assert stream.receive().header.revision == (current if is_current else first - 1)
            assert stream.receive().events[0].kv.mod_revision == first


def test_the_current_revision_can_be_watched_after_it_has_left_the_history(own_node):
    node = shorten_history(own_node())
    with node.grpc() as client:
        def watch_from(start):
            stream = client.stream("Watch", {"create_request": {**prefix_range(b"a"), "start_revision": start, "prev_kv": True}})
            assert stream.receive().created
            return stream

        def is_trimmed():
            client.grant()
            return node.request("GET", "/v1/cluster/history")[2]["oldest_revision"] >= current

        keys = [b"a/%02d" % number for number in range(70)]
        for key in keys:
            client.put(key, bytes(1 << 20))
        earlier = client.put(b"a", b"old")
        current = client.call("Txn", success=[put(b"a", b"new"), {"request_delete_range": prefix_range(b"a/")}]).header.revision
        until(is_trimmed, "the change has left the history", 120, 0.1)
        assert client.call("Range", key=b"a", revision=current).header.revision == current
        with watch_from(current) as stream:
            assert [(event.kv.key, event.kv.value, event.kv.mod_revision) for event in stream.receive().events] == [
                (b"a", b"new", current), *((key, b"", current) for key in keys)]
            later = client.put(b"a")
            assert stream.receive().events[0].kv.mod_revision == later
        with watch_from(earlier) as stream, watch_from(stream.receive().compact_revision) as again:
            assert again.receive().events[0].kv.mod_revision == later


@needs_released
def test_an_upgrade_does_not_lower_the_revision(own_node):
    old = run(RELEASES[4], own_node)
    until(lambda: metric(old, "cluster_level") == 5, "it has the level of its release")
    with old.grpc() as client:
        written = client.put(b"a")
        seen = client.call("LeaseGrant", TTL=600).header.revision
    assert seen > written
    old.kill9()
    old.start()
    until(lambda: metric(old, "cluster_level") >= 6, "the level is raised")
    with old.grpc() as client:
        raised = revision(client)
        assert client.call("LeaseGrant", TTL=600).header.revision == raised >= seen
