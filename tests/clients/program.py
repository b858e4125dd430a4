"""A program that holds grants of every kind, for the cases of the conformance suite."""

import time
from typing import Any

from tests.clients.driver import eventually


def sleep_until(moment: float) -> None:
    time.sleep(max(moment - time.monotonic(), 0))


class Program:
    """Its worker holds one task and waits for another."""

    def __init__(self, t: Any, urls: list[str], ttl: float) -> None:
        self.t, self.ttl, self.client = t, ttl, t.client(urls)
        self.task = t.api("POST", "queues/{}/tasks", {"payload": {"do": "hold"}})["id"]
        self.grants = {do: self.client.hold(do, name=t.name, ttl=ttl) for do in ("lock", "lead", "once")}
        self.grants["set"] = self.client.hold(names=[t.name + "a", t.name + "b"], ttl=ttl)
        self.grants["session"] = self.client.hold("session", ttl=ttl)
        self.grants["member"] = self.client.hold("member", group=t.name, member="m", ttl=ttl, rejoin=False)
        self.grants["task"] = self.client.send("work", queue=t.name, concurrency=2, ttl=ttl)
        self.grants["task"].next("task")

    def having(self, *events: str) -> set[str]:
        return {kind for kind, grant in self.grants.items() if grant.seen(*events)}

    def check(self) -> None:
        assert not self.having("lost", "error"), self.grants
        assert self.t.holders() and self.t.task(self.task)["state"] == "claimed", self.t.name

    def outlasts_its_ttl(self) -> None:
        time.sleep(self.ttl)
        self.check()

    def next_batch(self, relay: Any) -> Any:
        def batches() -> list[Any]:
            return [each for each in relay.matching("/v1/batch") if each.renews]

        before = len(batches())
        return eventually(lambda: batches()[before:], f"{self.t.name} renews in a batch")[0]
