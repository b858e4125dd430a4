"""The Watch service on one node. test_watch_cluster.py has the tests with failures."""

import http.client
import json
import re

import pytest

from tests.etcd.client import EtcdError, prefix_range, to_json
from tests.etcd.messages import METHODS
from tests.etcd.servers import metric
from tests.support.admin import admin_token_flags
from tests.support.etcd_watches import ADMIN, create, events, put_together, watch
from tests.support.node import until
from tests.support.short_history import shorten_history
from tests.support.stream import Stream

DELETE = 1
LARGEST_VALUE = 1536 * 1024


def until_progress(stream):
    """Requests progress. Returns its revision and the keys that each watch received before it."""
    keys = {}
    stream.send(progress_request={})
    while (response := stream.receive()).watch_id != -1:
        keys.setdefault(response.watch_id, []).extend(event.kv.key for event in response.events)
    return response.header.revision, keys


@pytest.mark.parametrize("from_history", [False, True])
def test_events_have_the_key_and_its_previous_version(any_client, prefix, from_history):
    key, lease = prefix + b"\xff\0", any_client.grant()
    start = any_client.put(prefix) + 1

    def change():
        return (any_client.put(key, b"1"), any_client.put(key, b"2", lease=lease),
                any_client.call("DeleteRange", key=key).header.revision, any_client.put(key, b"3"))

    revisions = change() if from_history else None
    with watch(any_client, key=key, prev_kv=True, start_revision=start if from_history else 0) as stream, \
            watch(any_client, key=key, start_revision=start) as plain:
        revisions = revisions or change()
        created, updated, deleted, again = received = events(stream, 4)
        assert tuple(event.kv.mod_revision for event in received) == revisions
        assert [event.HasField("prev_kv") for event in received] == [False, True, True, False]
        assert (updated.kv.key, updated.kv.value, updated.kv.version, updated.kv.lease) == (key, b"2", 2, lease)
        assert updated.kv.create_revision == revisions[0]
        assert updated.prev_kv == created.kv and deleted.prev_kv == updated.kv
        assert (deleted.type, deleted.kv.key, deleted.kv.version, deleted.kv.create_revision) == (DELETE, key, 0, 0)
        assert again.kv == any_client.get(key)
        assert [(event.kv, event.HasField("prev_kv")) for event in events(plain, 4)] == [(event.kv, False) for event in received]


def test_many_watches_share_a_stream(client, prefix):
    a, b, c, d = (prefix + name for name in (b"a", b"b", b"c/1", b"d"))
    cases = [({"key": b}, [b, b]), (prefix_range(prefix + b"c/"), [c]), ({"key": b, "range_end": d}, [b, c, b]),
             ({"key": c, "range_end": b"\0"}, [c, d, b"\xff\xff"]), ({"range_end": b"\0"}, [a, b, c, d, b"\xff\xff", b]),
             ({"key": b, "filters": ["NOPUT"]}, [b]), ({"key": b, "filters": ["NODELETE"]}, [b]),
             ({"key": b, "filters": ["NOPUT", "NODELETE"]}, []), ({"key": b + b"x" * 5000}, []),
             ({"key": b + b"x" * 5000, "range_end": d + b"x" * 5000}, [c, d])]
    with client.stream("Watch", *(create(**fields) for fields, _ in cases)) as stream:
        assert [stream.receive().watch_id for _ in cases] == list(range(len(cases)))
        for key in (a, b, c, d, b"\xff\xff"):
            client.put(key)
        last = client.call("DeleteRange", key=b).header.revision
        revision, keys = until_progress(stream)
        assert revision >= last
        assert keys == {watch_id: expected for watch_id, (_, expected) in enumerate(cases) if expected}


def test_watch_ids_and_refusals(any_client, prefix):
    requests = [create(key=prefix, watch_id=1), create(key=prefix), create(key=prefix), create(key=prefix, watch_id=1),
                create(key=b"b", range_end=b"a"), create(key=prefix, start_revision=-1), create(key=prefix, watch_id=-1), {},
                {"cancel_request": {"watch_id": 77}}, {"cancel_request": {"watch_id": 0}}, {"cancel_request": {"watch_id": 2}}]
    with any_client.stream("Watch", *requests) as stream:
        assert [stream.receive().watch_id for _ in range(3)] == [1, 0, 2]
        for reason in ("duplicate watch ID", "watcher range is empty", "start_revision", "watch_id"):
            response = stream.receive()
            assert (response.created, response.canceled, response.watch_id) == (True, True, -1)
            assert reason in response.cancel_reason
        for watch_id in (0, 2):
            response = stream.receive()
            assert (response.canceled, response.watch_id) == (True, watch_id)
        for _ in range(2):
            revision = any_client.put(prefix)
            response = stream.receive()
            assert (response.watch_id, response.header.revision) == (1, revision)


def test_a_watch_outlives_the_end_of_the_requests_but_not_its_client(own_node):
    node = own_node()
    with node.grpc() as client, watch(client, key=b"a") as stream, watch(node.gateway(), key=b"a"):
        stream.finish()
        for _ in range(3):
            assert client.put(b"a") == stream.receive().header.revision
        until(lambda: metric(node, "watches") == 2, "both watches are counted")
    until(lambda: metric(node, "watches") == 0, "the node has forgotten the watches")


def test_a_future_start_revision_skips_earlier_events_and_progress(client, prefix):
    start = client.put(prefix) + 20
    with watch(client, key=prefix, start_revision=start) as stream:
        stream.send(progress_request={})
        stream.send(**create(key=prefix + b"other"))  # Its response shows that the node has seen the progress request.
        assert stream.receive().created
        while (revision := client.put(prefix)) < start:
            pass
        assert [event.kv.mod_revision for event in stream.receive().events] == [revision]
        assert until_progress(stream)[0] >= revision


def test_the_created_response_does_not_skip_the_history(any_client, prefix):
    """jetcd and npm's etcd3 resume from its revision if the stream breaks before the first event."""
    start = any_client.put(prefix)
    last = any_client.put(prefix)
    with any_client.stream("Watch", create(key=prefix, start_revision=start)) as stream:
        assert stream.receive().header.revision == start - 1
    for start in (0, 2**62):
        with any_client.stream("Watch", create(key=prefix, start_revision=start)) as stream:
            assert last <= stream.receive().header.revision <= any_client.call("Range", key=prefix).header.revision


def test_history_is_batched_and_no_revision_is_split(client, prefix):
    keys = [prefix + b"%03d" % number for number in range(100)]
    revisions = [put_together(client, keys, b"v" * 300) for _ in range(20)]
    with watch(client, **prefix_range(prefix), start_revision=revisions[0]) as stream:
        responses = []
        while not responses or responses[-1].header.revision < revisions[-1]:
            responses.append(stream.receive())
        assert 1 < len(responses) <= 5
        assert all(len(response.events) % len(keys) == 0 for response in responses)
        assert [(event.kv.mod_revision, event.kv.key) for response in responses for event in response.events] == \
            [(revision, key) for revision in revisions for key in keys]
        put_together(client, keys)
        assert len(stream.receive().events) == len(keys)


def test_the_largest_values_arrive_with_prev_kv_and_in_fragments(client, prefix):
    keys, values = [prefix + b"a", prefix + b"b"], [b"1" * LARGEST_VALUE, b"2" * LARGEST_VALUE]
    revisions = [client.put(key, value) for value in values for key in keys]
    deleted = client.call("DeleteRange", **prefix_range(prefix)).header.revision
    with watch(client, **prefix_range(prefix), prev_kv=True, start_revision=revisions[2]) as stream:
        assert [(event.kv.value, event.prev_kv.value) == (values[1], values[0]) for event in events(stream, 2)] == [True, True]
        response = stream.receive()
        assert not response.fragment and [event.prev_kv.value == values[1] for event in response.events] == [True, True]
    with watch(client, **prefix_range(prefix), prev_kv=True, start_revision=deleted, fragment=True) as stream:
        fragments = stream.receive(), stream.receive()
        assert [(part.fragment, [event.kv.key for event in part.events]) for part in fragments] == \
            [(True, keys[:1]), (False, keys[1:])]


def test_an_expired_lease_deletes_its_keys_in_one_response_and_an_idle_watch_gets_progress(client, prefix):
    lease, keys = client.grant(2), [prefix + b"a", prefix + b"b"]
    written = client.call("Txn", success=[{"request_put": {"key": key, "lease": lease}} for key in keys]).header.revision
    with watch(client, **prefix_range(prefix), prev_kv=True, start_revision=written + 1) as stream, \
            watch(client, key=prefix, progress_notify=True) as idle:
        response = stream.receive()
        assert [(event.type, event.kv.key, event.prev_kv.lease) for event in response.events] == \
            [(DELETE, key, lease) for key in keys]

        def reports_the_deletion():
            """A stall of the node postpones the expiry, so the first notification can precede it."""
            notification = idle.receive()
            assert (notification.watch_id, len(notification.events)) == (0, 0)
            return notification.header.revision >= response.header.revision

        until(reports_the_deletion, "the idle watch has reached the revision of the deletion")
        assert until_progress(stream)[1] == {}  # This watch did not ask for notifications.


def test_progress_reaches_the_latest_read(any_client, prefix):
    start = any_client.put(prefix)
    any_client.put(prefix + b"other")
    read = any_client.call("Range", key=prefix).header.revision
    with any_client.stream("Watch", create(key=prefix, start_revision=start), {"progress_request": {}}) as stream:
        assert stream.receive().created and stream.receive().events
        response = stream.receive()
        assert response.watch_id == -1 and response.header.revision >= read
    with any_client.stream("Watch", {"progress_request": {}}) as stream:
        assert stream.receive().watch_id == -1


def test_both_apis_see_the_same_revisions(node, client, prefix):
    key = prefix[1:] + b"key"
    with watch(client, key=key) as stream, Stream(node.port, f"/v1/watch?path=/kv/{key.decode()}", "ndjson") as native:
        native.head()
        revisions = [int(node.request("PUT", f"/v1/kv/{key.decode()}", "native")[1]["Coord-Revision"]), client.put(key, b"etcd")]
        assert [(event.kv.mod_revision, event.kv.value) for event in events(stream, 2)] == \
            list(zip(revisions, (b"native", b"etcd")))
        assert [(event["revision"], event["data"]["value"]) for event in native.events(2)] == \
            list(zip(revisions, ("native", "etcd")))


def test_compaction_stops_only_watches_that_start_below_it(own_node):
    with own_node().grpc() as client, watch(client, key=b"idle") as live:
        old, mark = client.put(b"a"), client.put(b"a")
        client.call("Compact", revision=mark)
        with client.stream("Watch", create(key=b"a", start_revision=old)) as stream:
            assert stream.receive().header.revision == old - 1
            response = stream.receive()
            assert (response.canceled, response.watch_id, response.compact_revision) == (True, 0, mark)
            stream.send(**create(key=b"a", start_revision=mark))
            assert stream.receive().created and events(stream, 1)[0].kv.mod_revision == mark
        assert client.put(b"idle") == live.receive().header.revision


def test_a_watcher_that_stops_reading_is_paused_and_then_told_of_its_gap(own_node):
    node = shorten_history(own_node())
    connection = http.client.HTTPConnection("127.0.0.1", node.etcd_port, timeout=60)
    connection.request("POST", "/v3/watch", to_json(METHODS["Watch"], create(key=b"a")))
    with connection.getresponse() as response, node.grpc() as client, watch(client, key=b"idle") as idle:
        results = (json.loads(line)["result"] for line in response)
        assert next(results)["created"]
        revisions = [client.put(b"a", b"v" * LARGEST_VALUE) for _ in range(56)]
        assert metric(node, "watches_behind") == 1
        received = []
        while "events" in (result := next(results)):
            received += [int(event["kv"]["mod_revision"]) for event in result["events"]]
        assert 0 < len(received) < 10 and received == revisions[:len(received)]
        assert result["canceled"] and int(result["compact_revision"]) > revisions[len(received)]

        with watch(client, key=b"a", start_revision=revisions[0]) as late:
            first = late.receive().compact_revision
        with watch(client, key=b"a", start_revision=first, filters=["NOPUT"]) as stream:
            assert until_progress(stream)[0] >= revisions[-1]
        assert client.put(b"idle") == idle.receive().header.revision


def test_a_node_whose_streams_others_have_taken_lets_the_client_retry(own_node):
    node = own_node("--streams-max", "4", "--api-threads", "4")
    with node.grpc() as client, client.stream("Watch", *[create(key=b"a")] * 4) as first:
        assert not any(first.receive().canceled for _ in range(4))
        with client.stream("Watch", create(key=b"a")) as second, pytest.raises(EtcdError) as failure:
            second.receive()
        assert failure.value.code == "UNAVAILABLE" and "--streams-max" in failure.value.message


def test_the_limit_on_streams_refuses_only_the_new_watch(own_node):
    node = own_node("--streams-max", "2")
    with node.grpc() as client, client.stream("Watch", *[create(key=b"a")] * 3) as stream:
        assert [stream.receive().canceled for _ in range(2)] == [False, False]
        assert "--streams-max" in stream.receive().cancel_reason
        client.put(b"a")
        assert until_progress(stream)[1] == {0: [b"a"], 1: [b"a"]}


@pytest.mark.parametrize("transport", ["grpc", "gateway"])
def test_a_quota_delays_the_requests_of_an_open_stream(own_node, transport):
    """If the stream ended instead, clientv3 would create all its watches again, and exceed the quota again."""
    node = own_node("--client-requests-per-second", "2")
    with getattr(node, transport)() as client, client.stream("Watch", *[create(key=b"a")] * 500) as stream:
        assert [stream.receive().watch_id for _ in range(8)] == list(range(8))  # A burst has four requests.
        until(lambda: metric(node, "watches") >= 8, "the metric counts the created watches")
        for _ in range(300):  # Without a quota, the stream would advance at least as fast as this loop.
            assert metric(node, "watches") < 130  # The quota needs a minute for that many.


def test_a_quota_rejects_a_new_stream_with_an_error_after_which_clients_resume(own_node):
    def is_rejected():
        with client.stream("Watch", create(key=b"a")) as stream:
            try:
                return not stream.receive().created
            except EtcdError as error:
                return error.args == ("UNAVAILABLE", "etcdserver: too many requests")

    with own_node("--client-requests-per-second", "1").grpc() as client:
        until(is_rejected, "a stream is rejected")


def test_a_shutdown_ends_streams_with_an_error_after_which_clients_resume(own_node):
    node = own_node()
    with node.grpc() as client, watch(client, key=b"a") as stream, watch(node.gateway(), key=b"a") as json_stream:
        assert node.stop() == 0
        for error in (stream.error(), json_stream.error()):
            assert error.code == "UNAVAILABLE" and error.message != "etcdserver: no leader"


def test_policies_apply(own_node, tmp_path):
    node, as_admin = own_node(*admin_token_flags(tmp_path, ADMIN)), {"Authorization": f"Bearer {ADMIN}"}
    node.request("PUT", "/v1/auth/policies/app", {"rules": [{"path": "/kv/app/public/*", "may": ["read"]}]}, as_admin)
    token = node.request("POST", "/v1/auth/tokens", {"name": "app", "policies": ["app"]}, as_admin)[2]["token"]
    with node.grpc(token=ADMIN) as admin, node.grpc(token=token) as client, watch(client, **prefix_range(b"app/")) as stream:
        for fields in ({"key": b"app/secret"}, prefix_range(b"other/")):
            stream.send(**create(**fields))
            assert re.search("etcdserver: permission denied: .* may not read /kv/", stream.receive().cancel_reason)
        with node.grpc() as anonymous, anonymous.stream("Watch", create(key=b"app/public/a")) as refused:
            # After "invalid auth token", clientv3 would retry forever and without a pause.
            assert refused.receive().cancel_reason.endswith("etcdserver: user name is empty")
        put_together(admin, [b"app/public/a", b"app/secret"])
        assert [event.kv.key for event in stream.receive().events] == [b"app/public/a"]

        node.request("DELETE", "/v1/auth/tokens/app", headers=as_admin)
        assert stream.error().code == "UNAVAILABLE"
        with client.stream("Watch", create(key=b"app/public/a")) as resumed:
            assert resumed.receive().cancel_reason.endswith("etcdserver: invalid auth token")
