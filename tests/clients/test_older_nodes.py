"""Today's libraries with nodes of 0.8.0, which neither move a wait nor give priority to a batch of renewals."""

import functools
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.clients.driver import LONG, eventually, together
from tests.clients.program import Program
from tests.clients.relay import PASS
from tests.support.cluster import STEADY, Cluster
from tests.support.releases import RELEASED, SHIPPED, needs_released, run

pytestmark = [pytest.mark.timing, needs_released]


@pytest.fixture(params=["released", "mixed"])
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    """In the mixed cluster, n1 runs today's version."""
    with run(RELEASED, Cluster(tmp_path, 3, *STEADY).start) as running:
        running.make_leader("n3")
        running.mixed = request.param == "mixed"
        if running.mixed:
            running.stop("n1")
            run(SHIPPED, lambda: running.restart("n1"))
        yield running


def test_grants_and_waits_survive_the_death_of_a_node(cluster: Any, cases: Any) -> None:
    def begin(t: Any) -> Any:
        # The slow probes keep the client at the first node until that dies.
        t.dying, t.older = t.relay(), t.relay(lambda request: 1.5 if request.target == "/livez" else PASS, "n2")
        t.program = Program(t, [t.dying.url, t.older.url], 6)
        t.api("POST", "locks/{}-awaited/acquire?ttl=1h")
        t.waiter = t.program.client.send("lock", name=t.name + "-awaited", ttl=LONG)
        eventually(lambda: t.api("GET", "locks/{}-awaited")["waiters"], f"{t.name} waits")
        if cluster.mixed:
            t.program.next_batch(t.dying)
        return t

    def survive(t: Any) -> None:
        t.program.outlasts_its_ttl()
        assert sum(each.renews for each in t.older.matching("/v1/batch")) <= cluster.mixed, t.name
        t.api("POST", "locks/{}-awaited/break")
        t.api("POST", "queues/{}/tasks", {"payload": {"do": "complete", "result": 1}})
        assert t.waiter.next("granted")["token"] == t.holders("-awaited")[0]["token"], t.name
        t.program.grants["task"].next("task")
        t.program.check()

    programs = together(*(functools.partial(begin, t) for t in cases()))
    cluster.kill9("n1")
    together(*(functools.partial(survive, t) for t in programs))
