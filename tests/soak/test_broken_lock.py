"""The soak's contender, with a real library and node, fails when its lock is taken away outside the outage."""

import pytest

from tests.clients.driver import LANGUAGES, Driver
from tests.soak import workloads
from tests.support.node import Node


@pytest.fixture
def robbed(tmp_path):
    """A client whose lock an operator breaks just before each fenced write."""
    name, command = next(iter(LANGUAGES["python"].drivers(tmp_path).items()))
    with Node(tmp_path / "node") as node, Driver(name, command, tmp_path) as driver:
        client = driver.client([f"http://127.0.0.1:{node.port}"])
        client.do("put", key="app/count", value="0")
        send = client.send

        def break_and_send(do, **options):
            if "fence" in options:
                assert node.request("POST", "/v1/locks/app-lock/break")[0] == 200
            return send(do, **options)

        client.send = break_and_send
        yield client


@pytest.mark.parametrize("during_the_outage", [False, True])
def test_only_the_outage_excuses_a_broken_lock(robbed, during_the_outage):
    load = workloads.Load()
    with load.without_majority() if during_the_outage else pytest.raises(AssertionError, match="while a majority was running"):
        assert next(workloads.contend(robbed, load)) == "lost"
