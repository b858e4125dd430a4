"""Revisions and events that are too large to send at once, through both APIs, on a node with 384 MiB."""

import base64
import contextlib
import json
import os
import socket

import pytest

from tests.etcd.client import prefix_range
from tests.etcd.servers import EtcdNode, metric
from tests.support.admin import admin_token_flags
from tests.support.etcd_watches import ADMIN, create, put_together, watch
from tests.support.node import until
from tests.support.stream import Stream
from tests.support.short_history import shorten_history

MEMORY = 384 << 20
VALUE = b"v" * 1_000_000


class SmallNode(EtcdNode):
    """Sanitizers need more memory than the limit allows."""
    launcher = () if os.environ.get("TEST_SANITIZE") else ("prlimit", f"--data={MEMORY}", "--core=0")


@pytest.fixture
def node(tmp_path):
    with SmallNode(tmp_path / "node") as small:
        yield small


def stalled_watchers(stack, node, count, query):
    """Opens native streams whose clients read nothing."""
    for _ in range(count):
        stack.enter_context(Stream(node.port, f"/v1/watch?{query}", receive_buffer=4096))
    until(lambda: metric(node, "watches") >= count, "the watches are open", pause_s=0.02)


def native_revision(stream, revision):
    """Returns the keys of the next revision, which must be this one."""
    keys = []
    while True:
        event = stream.event()
        stream.seen.clear()
        assert event["revision"] == revision
        assert stream.form != "sse" or event["id"] == (None if event["more"] else str(revision))
        keys.append(event["data"]["key"].encode())
        if not event["more"]:
            return keys


def fragments(stream):
    """Returns the watch ID and the keys of the next response, joined from its consecutive fragments."""
    keys, ids = [], set()
    while True:
        response = stream.receive()
        assert response.ByteSize() < 1540 * 1024 and not response.canceled
        ids.add(response.watch_id)
        keys += [event.kv.key for event in response.events]
        if not response.fragment:
            assert len(ids) == 1
            return response.watch_id, keys


def test_the_largest_range_delete_reaches_every_form_beside_many_watchers(node):
    keys = [b"a/%05d" % i for i in range(64_000)]
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(node.grpc())
        for first in range(0, len(keys), 128):
            before = put_together(client, keys[first:first + 128], b"x")
        stalled_watchers(stack, node, 600, "prefix=/kv/a/")
        sse = stack.enter_context(Stream(node.port, "/v1/watch?prefix=/kv/a/"))
        sse.head()
        whole = stack.enter_context(watch(client, **prefix_range(b"a/"), prev_kv=True))
        split = stack.enter_context(watch(client, **prefix_range(b"a/"), prev_kv=True, fragment=True))
        some = stack.enter_context(watch(node.gateway(), key=b"a/10000", range_end=b"a/13000"))
        one = stack.enter_context(watch(client, key=keys[-1]))
        revision = client.call("DeleteRange", **prefix_range(b"a/")).header.revision
        after = client.put(keys[-1])

        assert native_revision(sse, revision) == keys and native_revision(sse, after) == keys[-1:]
        assert [event.kv.key for event in whole.receive().events][:len(keys)] == keys
        assert fragments(split)[1][:len(keys)] == keys
        assert [event.kv.key for event in some.receive().events] == keys[10_000:13_000]
        assert one.receive().events[0].kv.mod_revision == revision
        with Stream(node.port, f"/v1/watch?prefix=/kv/a/1&since={before}", "ndjson") as resumed:
            assert native_revision(resumed, revision) == keys[10_000:20_000]


@pytest.mark.timing  # The watchers must finish within the revision's grace period.
def test_a_delete_that_exceeds_the_history_reaches_the_watchers_that_can_take_it(node):
    shorten_history(node)
    keys = [b"a/%03d" % i for i in range(140)]
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(node.grpc())
        for key in keys:
            client.put(key, VALUE)
        native = stack.enter_context(Stream(node.port, "/v1/watch?prefix=/kv/a/", "ndjson"))
        native.head()
        plain = stack.enter_context(watch(client, **prefix_range(b"a/")))
        whole = stack.enter_context(watch(client, **prefix_range(b"a/"), prev_kv=True))
        split = stack.enter_context(watch(client, **prefix_range(b"a/"), prev_kv=True, fragment=True))
        split.send(**create(key=b"other"))
        assert split.receive().created
        revision = client.call("DeleteRange", **prefix_range(b"a/")).header.revision
        client.put(b"other")

        assert native_revision(native, revision) == keys
        assert [event.kv.key for event in plain.receive().events] == keys
        assert dict([fragments(split), fragments(split)]) == {0: keys, 1: [b"other"]}
        canceled = whole.receive()
        assert canceled.canceled and not canceled.events and canceled.compact_revision == revision + 1
        assert "fragment=true" in canceled.cancel_reason


def stalled_gateway_watchers(stack, node, count, prefix):
    """Opens etcd watches with previous values, whose clients read nothing."""
    request = {name: base64.b64encode(value).decode() for name, value in prefix_range(prefix).items()}
    body = json.dumps({"create_request": request | {"prev_kv": True}}).encode()
    for _ in range(count):
        connection = stack.enter_context(socket.socket())
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.connect(("127.0.0.1", node.etcd_port))
        connection.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
    until(lambda: metric(node, "watches") >= count, "the watches are open", pause_s=0.02)


def test_unread_large_revisions_leave_room_for_the_events_of_other_watches(node):
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(node.grpc())
        for i in range(8):
            client.put(b"a/%d" % i, VALUE)
        stalled_gateway_watchers(stack, node, 10, b"a/")
        reader = stack.enter_context(watch(client, key=b"other"))
        client.call("DeleteRange", **prefix_range(b"a/"))
        half = metric(node, "http_bytes_in_flight_max") / 2
        until(lambda: metric(node, "http_bytes_in_flight") > half, "the unread responses are in memory", pause_s=0.02)
        for _ in range(20):
            revision = client.put(b"other", VALUE[:100_000])
            assert reader.receive().events[0].kv.mod_revision == revision
        assert metric(node, "watches") == 11, "the events had to wait until a stalled client was disconnected"


def test_api_threads_do_not_all_build_a_large_response_at_the_same_time(tmp_path):
    with SmallNode(tmp_path / "node", "--api-threads", "8") as node, contextlib.ExitStack() as stack:
        client = stack.enter_context(node.grpc())
        for i in range(24):
            client.put(b"a/%d" % i, VALUE)
        with contextlib.ExitStack() as stalled:
            stalled_gateway_watchers(stalled, node, 32, b"a/")
            reader = stack.enter_context(watch(client, **prefix_range(b"a/"), prev_kv=True, fragment=True))
            client.call("DeleteRange", **prefix_range(b"a/"))
            until(lambda: metric(node, "http_bytes_in_flight") > 24 * len(VALUE), "a response is in memory", pause_s=0.02)
        assert len(fragments(reader)[1]) == 24
        until(lambda: metric(node, "watches") == 1, "the stalled watches have ended", pause_s=0.02)


def test_clients_that_do_not_read_their_initial_state_take_bounded_memory(node):
    with contextlib.ExitStack() as stalled, node.grpc() as client:
        for i in range(12):
            client.put(b"a/%02d" % i, VALUE)
        stalled_watchers(stalled, node, 500, "prefix=/kv/a/&initial=true")
        with Stream(node.port, "/v1/watch?prefix=/kv/a/&initial=true", "ndjson") as stream:
            client.put(b"other")
            stalled.close()
            assert [stream.event()["data"]["key"] for _ in range(12)] == [f"a/{i:02}" for i in range(12)]
            assert stream.any()["type"] == "bookmark"


def test_a_bookmark_ends_a_revision_whose_remaining_events_are_no_longer_permitted(own_node, tmp_path):
    node, as_admin = own_node(*admin_token_flags(tmp_path, ADMIN)), {"Authorization": f"Bearer {ADMIN}"}

    def permit(path):
        assert node.request("PUT", "/v1/auth/policies/app", {"rules": [{"path": path, "may": ["read"]}]}, as_admin)[0] < 300

    permit("/kv/a/*")
    token = node.request("POST", "/v1/auth/tokens", {"name": "app", "policies": ["app"]}, as_admin)[2]["token"]
    with node.grpc(token=ADMIN) as admin:
        for i in range(20):
            admin.put(b"a/%02d" % i, VALUE)
        as_app = {"Authorization": f"Bearer {token}"}
        with Stream(node.port, "/v1/watch?prefix=/kv/a/", "ndjson", as_app, receive_buffer=65536) as stream:
            stream.head()
            revision = admin.call("DeleteRange", **prefix_range(b"a/")).header.revision
            assert stream.event()["more"]
            permit("/kv/a/00")
            while (event := stream.any())["more"]:
                assert event["data"]["key"] < "a/19"
            assert (event["type"], event["revision"]) == ("bookmark", revision)
