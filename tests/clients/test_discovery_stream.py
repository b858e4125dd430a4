"""The stream that the discovered lists of a client share."""

from typing import Any
from urllib.parse import unquote

import pytest

from tests.clients.driver import eventually
from tests.clients.members import join, lists, member
from tests.clients.relay import PASS, WITHHOLD, response
from tests.support.node import until


def values(found: Any, field: str) -> list[Any]:
    return [each[field] for each in found.tell("members").result()]


def report_load(t: Any, load: int) -> None:
    t.api("POST", "groups/{}/members/m/heartbeat", {"token": member(t)["token"], "load": load})


def test_lists_share_a_stream_that_resumes_at_another_node(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        first, second, tag = t.relay(), t.relay(node="n2"), "ü;,% +"
        client = t.client([first.url, second.url])
        join(t, "m")
        report_load(t, 7)
        whole, twin, tagged = (client.hold("discover", group=t.name, skip_load=True, **each) for each in ({}, {}, {"tag": tag}))
        join(t, "a", tags=[tag])
        lists(tagged, "a")
        first.disconnect()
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
        assert len(first.matching("/members")) == 3 and not second.matching("/members"), t.name


@pytest.mark.parametrize("headers", ["Coord-Node: older\r\n", ""], ids=["node", "proxy"])
def test_lists_are_polled_without_the_stream(everyone: Any, headers: str) -> None:
    @everyone
    def _(t: Any) -> None:
        relay = t.relay(lambda request: response(404, "not_found", headers=headers) if "/discover" in request.target else PASS)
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
        found = client.hold("discover", group=t.name, skip_load=True)
        join(t, "b")
        until(is_updated, f"{t.name} has the new member", pause_s=0.5)
        t.api("DELETE", "groups/{}/members/b?force=true")
        relay.rule = lambda _: PASS
        client.hold("discover", group="other")
        lists(found, "a")

    everyone(behind_a_buffering_proxy, beside_short_lived_lists)


@pytest.mark.campaign
def test_the_reported_load_is_refreshed_unless_it_is_skipped(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        join(t, "m")
        skipping, found = (t.c.hold("discover", group=t.name, skip_load=skip) for skip in (True, False))
        report_load(t, 1)
        eventually(lambda: values(found, "load") == [1], f"{t.name} has the first load")
        report_load(t, 2)
        eventually(lambda: values(found, "load") == [2], f"{t.name} has the second load")
        assert values(skipping, "load") == [0], t.name
