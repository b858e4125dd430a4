"""A member whose health function hangs, in every client library. In Node.js, that blocks the whole driver."""

import time
from pathlib import Path
from typing import Any

import pytest

from tests.clients.driver import eventually
from tests.clients.relay import PASS

pytestmark = pytest.mark.timing
TTL = 2


def member(t: Any, id: str) -> Any:
    return t.api("GET", "groups/{}/members/" + id)


def test_a_slow_health_function_is_not_a_failure(everyone: Any, tmp_path: Path) -> None:
    @everyone
    def _(t: Any) -> None:
        def delay_the_function(request: Any) -> str:
            """A call that starts after one heartbeat returns only after the next one."""
            if request.target == "/livez":
                return PASS
            if file.exists():
                file.unlink(missing_ok=True)
            elif "heartbeat" in request.target:
                file.touch()
            return PASS

        file, relay = tmp_path / t.name, t.relay(delay_the_function)
        t.client([relay.url]).hold("member", group=t.name, member="m", ttl=TTL, stall_file=file)
        try:
            eventually(lambda: len(relay.matching("heartbeat")) >= 6, "the heartbeats arrive")
        finally:
            relay.rule = lambda _: PASS
            file.unlink(missing_ok=True)
        heartbeats = [(round(each.at - relay.requests[0].at, 2), each.body) for each in relay.matching("heartbeat")]
        assert not any(b"fail" in body for _, body in heartbeats), f"{t.name}: {heartbeats}"


def test_a_stalled_member_loses_its_traffic_and_then_its_place(everyone: Any, tmp_path: Path) -> None:
    @everyone
    def _(t: Any) -> None:
        file = tmp_path / t.name
        options = {"group": t.name, "ttl": TTL, "stall_file": file, "rejoin": False}
        lock = t.c.hold(name=t.name, ttl=TTL)
        usual = t.c.hold("member", member="usual", **options)
        patient = t.c.hold("member", member="patient", max_stall=100, **options)
        file.touch()
        start = time.monotonic() + TTL / 3  # The next heartbeat calls the function.
        try:
            eventually(lambda: not any(member(t, id)["eligible"] for id in ("usual", "patient")), "the traffic ends")
            assert time.monotonic() - start < TTL, t.name
            t.api("PUT", "groups/{}/members/healthy?ttl=1h")
            eventually(lambda: t.api("GET", "groups/{}/pick")["candidates"] == 1, "panic mode avoids the stalled members")
            assert member(t, "usual")["state"] == "alive", t.name
            eventually(lambda: member(t, "usual")["state"] in ("failed", "left"), "the membership ends")
            assert 3 * TTL < time.monotonic() - start < 5 * TTL, t.name
            assert "stalled" in t.driver.log.read_text(), t.name
        finally:
            file.unlink()
        usual.error("lost")
        eventually(lambda: member(t, "patient")["eligible"], "the other member recovers")
        patient.finish().result()
        lock.finish().result()
