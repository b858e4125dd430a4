"""How many clients share the nodes, and how they return after a failure."""

import subprocess
import time
from pathlib import Path
from typing import Any

from tests.clients.driver import LONG, Driver, environment, eventually
from tests.clients.relay import PASS, Relay, response
from tests.support.node import binary

ATTEMPTS = 80  # A fair choice misses one of three nodes this often with a probability below 1e-13.


def used(relays: list[Relay]) -> list[bool]:
    return [bool(relay.requests) for relay in relays]


def nodes_used_by_library(t: Any, driver: Driver, attempts: int, **options: Any) -> list[bool]:
    relays = [t.relay() for _ in range(3)]
    while attempts and not all(used(relays)):
        client = driver.client([relay.url for relay in relays], **options)
        client.do("get", key=t.name)
        client.do("close")
        attempts -= 1
    return used(relays)


def test_libraries_spread_only_on_request(everyone: Any, tmp_path: Path) -> None:
    @everyone
    def _(t: Any) -> None:
        assert nodes_used_by_library(t, t.driver, 5) == [True, False, False], t.name
        assert all(nodes_used_by_library(t, t.driver, ATTEMPTS, spread=True)), t.name
        with Driver(t.name, t.driver.command, tmp_path, COORDD_SPREAD="1") as driver:
            assert all(nodes_used_by_library(t, driver, ATTEMPTS)), t.name
        with Driver(t.name, t.driver.command, tmp_path, COORDD_SPREAD="maybe") as driver:
            assert "COORDD_SPREAD" in driver.client(t.urls).created.error("invalid")["message"]


def test_the_command_line_spreads_only_on_request(cases: Any) -> None:
    def nodes_used(attempts: int, *options: str, status: int = 0, **variables: str) -> list[bool]:
        relays = [cases()[0].relay() for _ in range(3)]
        command = [binary(), "call", "lock.list", *options, "--endpoints", ",".join(relay.url for relay in relays)]
        while attempts and not all(used(relays)):
            assert subprocess.run(command, env=environment(**variables), check=False).returncode == status
            attempts -= 1
        return used(relays)

    assert nodes_used(5) == nodes_used(5, COORDD_SPREAD="0") == [True, False, False]
    assert all(nodes_used(ATTEMPTS, "--spread")) and all(nodes_used(ATTEMPTS, COORDD_SPREAD="1"))
    assert not any(nodes_used(1, status=2, COORDD_SPREAD="maybe"))


def test_established_waits_pause_before_they_reconnect(everyone: Any) -> None:
    def check(t: Any, word: str, do: str, **options: Any) -> None:
        first, second = t.relay(), t.relay()
        t.client([first.url, second.url]).send(do, **options)
        eventually(lambda: first.matching(word) and time.monotonic() > first.matching(word)[-1].at + 1, "it is established")
        if do == "lock":
            first.rule = second.rule = lambda _: response(409, "duplicate_in_flight", True)
        failed, earlier = time.monotonic(), len(first.matching(word))
        first.disconnect()
        eventually(lambda: second.matching(word), f"{t.name} reconnects")
        assert second.matching(word)[0].at >= failed + 0.1, t.name
        if do == "lock":
            eventually(lambda: first.matching(word)[earlier:], f"{t.name} looks for its wait")
            assert first.matching(word)[earlier].at >= second.matching(word)[0].at + 1, t.name

    def wait_for_a_lock(t: Any) -> None:
        t.api("POST", "locks/{}/acquire?ttl=1h")
        check(t, "/acquire", "lock", name=t.name)

    everyone(wait_for_a_lock, lambda t: check(t, "/watch", "watch", prefix=f"/kv/{t.name}"))


def test_renewals_stay_at_a_node_that_has_no_room_for_waits(everyone: Any) -> None:
    def check(t: Any, word: str, do: str, rejection: Any = None, **options: Any) -> None:
        overloaded = response(503, "overloaded", True)
        full, other = t.relay(), t.relay()
        client = t.client([full.url, other.url])
        t.api("PUT", "groups/{}?suspect=1s")  # This shortens the time between heartbeats.
        client.hold("member", group=t.name, member="m", ttl=LONG)
        full.rule = lambda request: (rejection or overloaded) if word in request.target else PASS
        client.send(do, **options)
        eventually(lambda: other.matching(word), f"{t.name} waits at the other node")
        full.requests.clear()
        eventually(lambda: len(full.matching("heartbeat")) >= 2 or other.matching("heartbeat"), f"{t.name} renews")
        assert not other.matching("heartbeat"), (t.name, do)
        full.rule = lambda _: overloaded
        eventually(lambda: other.matching("heartbeat"), f"the renewals of {t.name} fail over")

    everyone(lambda t: check(t, "/acquire", "lock", name=t.name, ttl=LONG),
             lambda t: check(t, "/acquire", "lock", response(409, "duplicate_in_flight", True), name=t.name, ttl=LONG),
             lambda t: check(t, "/watch", "watch", prefix=f"/kv/{t.name}"),
             lambda t: check(t, "/discover", "discover", group=t.name))
