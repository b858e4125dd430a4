"""A browser's EventSource comes back by itself after a lost connection, and never after a status other than 200."""

import pytest

from tests.support.node import until
from tests.support.stream import BROWSER, Stream
from tests.support.short_history import shorten_history

SINCE = 1 << 50  # of a cluster that is no more


@pytest.fixture
def watch():
    opened = []

    def make(at, path="/v1/watch", headers=None):
        opened.append(Stream(at.port, path, headers=BROWSER | (headers or {})))
        return opened[-1]

    yield make
    for stream in opened:
        stream.close()


def put(client, key, value):
    return int(client.request("PUT", f"/v1/kv/{key}", value)[1]["Coord-Revision"])


def test_no_room_is_told_in_the_stream(own_node, watch):
    node = own_node("--streams-max", "1")
    first = watch(node)
    first.any()
    assert "too many streams" in watch(node).put_off()
    # whom a status can tell something is told by it
    for missing in BROWSER:
        headers = {name: value for name, value in BROWSER.items() if name != missing}
        with Stream(node.port, "/v1/watch", headers=headers) as other:
            assert other.refusal()[0] == 503


@pytest.mark.parametrize("path", ["/v1/watch", "/v1/elections/none/observe"])
def test_a_mistake_is_refused(client, node, watch, path):
    stream = watch(node, f"{path}?colour=red")
    assert stream.refusal()[0] == 400


def test_a_cluster_that_was_made_anew(client, node, watch):
    revision = put(client, "anew/0", "a")
    stream = watch(node, "/v1/watch?prefix=/kv/anew/&initial=true", {"Last-Event-ID": str(SINCE)})
    told = [stream.any() for _ in range(3)]
    assert [event["type"] for event in told] == ["reset", "present", "bookmark"]
    assert [event["id"] is None for event in told] == [True, True, False]
    assert told[2]["revision"] >= revision
    revision = put(client, "anew/0", "b")
    assert (stream.event()["revision"], stream.queue) == (revision, [])


def test_cut_off_before_the_first_bookmark(own_node, watch):
    """The page was shown a key that is deleted before the browser is back."""
    node = own_node()
    with node.client() as client:
        for number in range(2):
            put(client, f"cut/{number}", "v" * 1_000_000)
        stream = watch(node, "/v1/watch?prefix=/kv/cut/&initial=true")
        assert stream.any()["path"] == "/kv/cut/0"
        assert stream.last_id == "0"
        stream.close()
        revision = int(client.request("DELETE", "/v1/kv/cut/0")[1]["Coord-Revision"])
        stream = watch(node, "/v1/watch?prefix=/kv/cut/&initial=true", {"Last-Event-ID": stream.last_id})
        assert [event["type"] for event in stream.until_revision(revision)] == ["reset", "present"]
        assert int(stream.last_id) >= revision  # The node also writes entries of its own.


def test_trimmed_history(own_node, watch):
    node = shorten_history(own_node())
    with node.client() as client:
        first = put(client, "big", "v")
        put(client, "small", "missed")

        def trimmed():
            put(client, "big", b"v" * 1_000_000)
            with Stream(node.port, f"/v1/watch?since={first}") as other:
                return other.head()[0] == 410

        until(trimmed, "the first revision is trimmed")
        present = put(client, "small", "1")
        for query, types in (("", ["reset", "bookmark"]), ("&initial=true", ["reset", "present", "bookmark"])):
            stream = watch(node, f"/v1/watch?path=/kv/small{query}", {"Last-Event-ID": str(first)})
            told = [stream.any() for _ in types]
            assert [event["type"] for event in told] == types
            assert int(told[-1]["id"]) >= present
            changed = put(client, "small", "2")
            assert stream.event()["revision"] == changed
