"""A client whose address begins to lead to a different cluster."""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.clients.driver import LONG, eventually
from tests.clients.members import join, lists
from tests.support.node import Node

RENEWED_SOON = 24


@pytest.fixture(scope="module")
def other(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with Node(tmp_path_factory.mktemp("other")) as node:
        yield node


class Move:
    def __init__(self, t: Any, node: Node) -> None:
        self.t, self.node, self.relay = t, node, t.relay()
        self.client = t.client([self.relay.url])
        self.old = t.cluster["n1"].request("GET", "/livez")[1]["Coord-Cluster"]

    def switch(self) -> None:
        self.relay.port, self.relay.requests = self.node.port, []
        self.relay.disconnect()

    def api(self, method: str, path: str, body: Any = None) -> Any:
        return self.node.request(method, "/v1/" + path.replace("{}", self.t.name), body)[2]

    def expect_pinned(self, *words: str) -> None:
        """The new cluster may have issued the same tokens, so it must be able to reject each of these requests."""
        for word in words:
            requests = eventually(lambda: self.relay.matching(word), f"{self.t.name} sends {word}")
            assert {each.headers.get("coord-cluster") for each in requests} == {self.old}, (self.t.name, word)


def test_grants_are_lost_and_never_act_there(everyone: Any, other: Node) -> None:
    def renewals(t: Any) -> None:
        move = Move(t, other)
        locks = [move.client.hold(name=f"{t.name}-{each}", ttl=RENEWED_SOON) for each in "ab"]
        move.switch()
        fresh = move.client.hold(name=t.name, ttl=LONG)
        for each in locks:
            each.error("lost")
        move.expect_pinned("/renew", "/release")
        fresh.finish().result()

    def uses(t: Any) -> None:
        move = Move(t, other)
        fence, released = (move.client.hold(name=f"{t.name}-{each}", ttl=LONG) for each in "ab")
        sessions = [move.client.hold("session", ttl=LONG) for _ in range(2)]
        run = move.client.hold("once", name=t.name, ttl=LONG)
        term = move.client.hold("lead", name=t.name, ttl=LONG)
        move.switch()
        released.finish().error("lost")
        move.client.send("put", key=t.name, value="", fence=fence.id).error("lost")
        move.client.send("put", key=t.name, value="", session=sessions[0].id).error("lost")
        move.client.send("lock", name=t.name, session=sessions[1].id).error("lost")
        run.finish().error("lost")
        term.tell("proclaim", value=1).error("lost")
        term.next("granted")
        move.expect_pinned("/release", "/kv/", "/acquire", "/once/", "/proclaim", "/resign", "/leases/")

    def worker(t: Any) -> None:
        move = Move(t, other)
        t.api("POST", "queues/{}/tasks", {"payload": {"do": "hold"}})
        working = move.client.send("work", queue=t.name, ttl=LONG)
        working.next("task")
        move.switch()
        working.finish()
        move.expect_pinned("/next")
        move.api("POST", "queues/{}/tasks", {"payload": {"do": "complete", "result": 1}})
        eventually(lambda: move.api("GET", "queues/{}")["done"], f"{t.name} continues to work")

    def member(t: Any) -> None:
        move = Move(t, other)
        me = move.client.hold("member", group=t.name, member="m", ttl=RENEWED_SOON)
        move.switch()
        eventually(lambda: move.api("GET", "groups/{}").get("alive"), f"{t.name} joins again")
        assert move.relay.matching("/heartbeat")[0].headers["coord-cluster"] == move.old, t.name
        me.finish().result()

    def result(t: Any) -> None:
        move, task = Move(t, other), t.api("POST", "queues/{}/tasks", {"payload": 1})["id"]
        waiting = move.client.send("result", name="echo", queue=t.name, task=task)
        eventually(lambda: move.relay.matching("wait="), f"{t.name} waits")
        move.switch()
        waiting.error("refused", "other_cluster")

    everyone(renewals, uses, worker, member, result)


def test_watches_and_lists_start_over(everyone: Any, other: Node) -> None:
    @everyone
    def _(t: Any) -> None:
        move = Move(t, other)
        join(t, "old")
        move.api("PUT", "groups/{}/members/new?ttl=1h")
        move.api("PUT", "kv/{}/new", "1")
        found = move.client.hold("discover", group=t.name)
        watch = move.client.send("watch", prefix=f"/kv/{t.name}/", initial=True)
        watch.next("batch")
        move.switch()
        batch = watch.next("batch")
        assert batch["reset"] and [each["path"] for each in batch["events"]] == [f"/kv/{t.name}/new"], t.name
        lists(found, "new")
        move.api("PUT", "groups/{}/members/next?ttl=1h")
        lists(found, "new", "next")
