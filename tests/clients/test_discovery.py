"""Watched member lists, and how memberships end and resume, in every client library."""

import threading
from typing import Any

from tests.clients.driver import LONG, eventually
from tests.clients.members import join, lists, member, pick
from tests.clients.relay import PASS, Request, first, response, shut, success


def test_the_list_follows_the_ranking_of_the_cluster(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        found = t.c.hold("discover", group=t.name)
        assert pick(found) == {"members": [], "picks": []}, t.name
        join(t, "starting", initial_health="fail")
        join(t, "standby", weight=0)
        lists(found, "standby")
        assert pick(found)["picks"] == ["standby"], t.name
        join(t, "a", weight=900)
        join(t, "b", tags=["blue"], version="2")
        lists(found, "a", "b")
        assert 30 < pick(found, 1000)["picks"].count("b") < 200, t.name
        for selection in {"tag": "blue"}, {"version": "2"}:
            assert pick(t.c.hold("discover", group=t.name, **selection))["members"] == ["b"], t.name
        t.api("POST", "groups/{}/members/a/drain")
        lists(found, "b")
        t.api("DELETE", "groups/{}?force=true")
        lists(found)
        found.finish().result()


def test_the_list_outlasts_an_outage(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        down = threading.Event()
        relay = t.relay(lambda _: response(503, "no_leader", True, "Coord-Node: n\r\nRetry-After: 200\r\n")
                        if down.is_set() else PASS)
        join(t, "a")
        client = t.client([relay.url])
        found = client.hold("discover", group=t.name)
        eventually(lambda: relay.matching("since="), "it waits for a change")
        down.set()
        shut(*relay.connections)
        eventually(lambda: "keeping the last known members" in t.driver.log.read_text(), f"{t.name} warns")
        join(t, "b")
        assert pick(found) == {"members": ["a"], "picks": ["a"]}, t.name
        client.send("discover", group=t.name).error("unavailable")
        down.clear()
        lists(found, "a", "b")


def test_all_pages_are_read_again_after_a_poll_without_a_change(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        def rule(request: Request) -> Any:
            return unchanged(request) if "since=" in request.target or "cursor=" in request.target else success(page)

        join(t, "a")
        join(t, "b")
        page = t.api("GET", "groups/{}/members?limit=1")
        unchanged = first(b"HTTP/1.1 304 Not Modified\r\nCoord-Node: relay\r\n\r\n", "since=")
        relay = t.relay(rule)
        found = t.client([relay.url]).hold("discover", group=t.name)
        eventually(lambda: len(relay.matching("since=")) >= 2, f"{t.name} polls again")
        assert pick(found)["members"] == ["a", "b"] and len(relay.matching("cursor=")) >= 2, t.name


def test_an_error_of_the_service_is_a_failure_but_a_stop_is_not(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        t.c.hold("member", group=t.name, member="crashed", ttl=LONG, fail=True).finish().error("other")
        t.c.hold("member", group=t.name, member="finished", ttl=LONG).finish().result()
        assert [member(t, id)["state"] for id in ("crashed", "finished")] == ["failed", "left"], t.name
        cancelled = t.c.hold("member", group=t.name, member="m", ttl=LONG)
        cancelled.tell("cancel").result()
        cancelled.finish().end()
        eventually(lambda: member(t)["state"] == "left", f"{t.name} has left")


def test_a_rejoin_keeps_the_drain_and_starts_no_probation(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        t.api("PUT", "groups/{}?suspect=1s")  # This shortens the time between heartbeats.
        held = t.c.hold("member", group=t.name, member="m", ttl=LONG)
        t.api("POST", "groups/{}/members/m/drain")
        t.api("POST", "groups/{}/members/m/fail")
        eventually(lambda: member(t)["state"] == "draining", f"{t.name} joins again")
        assert member(t)["token"] > held.token and member(t)["probation_until"] is None, t.name
