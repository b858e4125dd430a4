"""The stream that the discovered lists of a client share."""

import re
from typing import Any
from urllib.parse import unquote

import pytest

from tests.clients.driver import eventually
from tests.clients.members import join, lists, member
from tests.clients.relay import PASS, WITHHOLD, first, response, stream
from tests.support.node import until


def values(found: Any, field: str) -> list[Any]:
    return [each[field] for each in found.tell("members").result()]


def report_load(t: Any, load: int) -> None:
    t.api("POST", "groups/{}/members/m/heartbeat", {"token": member(t)["token"], "load": load})


def test_lists_share_a_stream_that_resumes_at_another_node(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        one, second, tag = t.relay(), t.relay(node="n2"), "ü;,% +"
        client = t.client([one.url, second.url])
        join(t, "m")
        report_load(t, 7)
        whole, twin, tagged = (client.hold("discover", group=t.name, **each) for each in ({}, {}, {"tag": tag}))
        join(t, "a", tags=[tag])
        lists(tagged, "a")
        one.disconnect()
        t.api("DELETE", "groups/{}/members/a?force=true")
        for id in "%F0%9F%98%80", "%EF%BD%81":
            join(t, id, tags=[tag])
        lists(tagged, "ａ", "😀")
        lists(twin, "m", "ａ", "😀")
        assert unquote(second.matching("/discover")[0].target).count(t.name) == 3, t.name
        twin.finish().result()
        join(t, "m", token=member(t)["token"], weight=5)
        eventually(lambda: values(whole, "weight") == [5, 100, 100], f"{t.name} has the new weight")
        assert values(whole, "load") == [7, 0, 0], t.name
        assert len(one.matching("/members")) == 3 and not second.matching("/members"), t.name


def test_lists_are_polled_behind_a_proxy_that_rejects_the_stream(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        relay = t.relay(lambda request: response(404, "not_found", headers="") if "/discover" in request.target else PASS)
        join(t, "a")
        found = t.client([relay.url]).hold("discover", group=t.name)
        eventually(lambda: relay.matching("wait="), f"{t.name} polls")
        join(t, "b")
        lists(found, "a", "b")
        assert len(relay.matching("/discover")) == 1, t.name


def test_lists_are_read_while_the_stream_is_late(everyone: Any) -> None:
    def behind_a_buffering_proxy(t: Any) -> None:
        relays = [t.relay(lambda request: WITHHOLD if "/discover" in request.target else PASS) for _ in range(5)]
        found = t.client([each.url for each in relays]).hold("discover", group=t.name)
        join(t, "a")
        lists(found, "a")
        assert not relays[-1].matching("/discover"), t.name

    def beside_short_lived_lists(t: Any) -> None:
        def is_updated() -> bool:
            client.hold("discover", group="other").finish().result()
            return values(found, "id") == ["a", "b"]

        relay = t.relay(lambda request: WITHHOLD if "/discover" in request.target else PASS)
        client = t.client([relay.url])
        join(t, "a")
        found = client.hold("discover", group=t.name)
        join(t, "b")
        until(is_updated, f"{t.name} has the new member", pause_s=0.5)
        t.api("DELETE", "groups/{}/members/b?force=true")
        relay.rule = lambda _: PASS
        client.hold("discover", group="other")
        lists(found, "a")

    everyone(behind_a_buffering_proxy, beside_short_lived_lists)


def test_the_load_follows_changes_of_the_group_and_reconnects(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        relay = t.relay()
        join(t, "m")
        found = t.client([relay.url]).hold("discover", group=t.name)
        for load in 1, 0, 2:
            report_load(t, load)
            join(t, "other")
            eventually(lambda: values(found, "load") == [load, 0], f"{t.name} has the load {load}")
        reads = len(relay.matching("/members"))
        report_load(t, 0)
        relay.port = t.cluster.ports["n2"]  # This node has never seen a load, so it only sends a reset.
        relay.disconnect()
        eventually(lambda: values(found, "load") == [0, 0], f"{t.name} has no load")
        assert len(relay.matching("/members")) == reads, t.name


def remaining_ms(found: Any) -> int:
    value, = values(found, "expires_in_ms")
    if isinstance(value, str):  # Java's driver writes a duration such as PT59M58.763S.
        return round(sum(float(count) * 1000 * 60 ** "SMH".index(unit) for count, unit in re.findall(r"([\d.]+)(\w)", value)))
    return int(value)


def has_latest_heartbeat(t: Any, found: Any, below_ms: int) -> bool:
    return values(found, "as_of") == [member(t)["as_of"]] and 3_000_000 < remaining_ms(found) < below_ms


def test_the_stream_carries_heartbeats(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        relay = t.relay()
        join(t, "m")
        found = t.client([relay.url]).hold("discover", group=t.name)
        eventually(lambda: relay.matching("/discover"), f"{t.name} streams")
        first_ms = remaining_ms(found)
        report_load(t, 0)
        until(lambda: member(t)["expires_in_ms"] < first_ms, "a part of the TTL has passed")
        relay.port = t.cluster.ports["n2"]  # This node fetches the heartbeats without waiting for the period.
        relay.disconnect()
        eventually(lambda: has_latest_heartbeat(t, found, first_ms), f"{t.name} has the heartbeat")


def test_failing_streams_back_off_and_cause_no_reads(everyone: Any) -> None:
    ending = stream({"type": "bookmark", "revision": 1}, {"type": "end", "revision": 1})

    def expect_backoff(t: Any, relay: Any, path: str) -> None:
        streams = eventually(lambda: relay.matching(path)[3:][:2] if relay.matching(path)[4:] else None, f"{t.name} reconnects")
        assert streams[1].at - streams[0].at > 0.4, t.name

    def lists_of(later: bytes) -> Any:
        def case(t: Any) -> None:
            responses = [ending]
            relay = t.relay(lambda request: (responses or [later]).pop() if "/discover" in request.target else PASS)
            t.client([relay.url]).hold("discover", group=t.name)
            expect_backoff(t, relay, "/discover")
            assert relay.matching("/members")[-1].at < relay.matching("/discover")[3].at, t.name

        return case

    def watch(t: Any) -> None:
        relay = t.relay(lambda _: ending)
        t.client([relay.url]).send("watch", prefix="/kv/", since=1)
        expect_backoff(t, relay, "/watch")

    everyone(lists_of(ending), lists_of(response(503, "no_leader", True)), watch)


@pytest.mark.campaign
def test_a_silent_node_is_left_within_9_seconds(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        silent, healthy = t.relay(first(stream({"type": "bookmark", "revision": 1}), "/discover")), t.relay()
        t.client([silent.url, healthy.url]).hold("discover", group=t.name)
        resumed = eventually(lambda: healthy.matching("/discover"), f"{t.name} fails over")
        assert resumed[0].at - silent.matching("/discover")[0].at < 9 + 3, t.name  # The rest allows for a busy machine.


@pytest.mark.campaign
def test_the_load_of_an_unchanged_group_is_refreshed(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        relay = t.relay()
        join(t, "m")
        found = t.client([relay.url]).hold("discover", group=t.name)
        for load in 1, 2:
            report_load(t, load)
            until(lambda: values(found, "load") == [load], f"{t.name} has the load {load}", pause_s=0.5)
        assert len(relay.matching("/members")) == 1, t.name


@pytest.mark.campaign
def test_the_heartbeats_of_an_unchanged_group_are_refreshed(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        relay = t.relay()
        join(t, "m")
        found = t.client([relay.url]).hold("discover", group=t.name)
        eventually(lambda: relay.matching("/discover"), f"{t.name} streams")
        until(lambda: member(t)["expires_in_ms"] < 3_597_000, "the first refresh is over", pause_s=0.5)
        report_load(t, 0)
        until(lambda: has_latest_heartbeat(t, found, 3_590_000), f"{t.name} has the heartbeat", pause_s=0.5)
        assert len(relay.matching("/members")) == 1, t.name
