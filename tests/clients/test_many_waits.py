"""One client with more waits and watches than it should have connections."""

import re
import time

import pytest

from tests.clients.driver import LONG, Driver, eventually
from tests.support.node import Node

CONNECTIONS, LOCK_WAITS, TTL = 400, 512, 6


def metric(client, name):
    return int(re.search(rf"^coordd_{re.escape(name)} (\d+)$", client.request("GET", "/metrics")[2], re.M)[1])


@pytest.mark.timing
def test_they_neither_cost_a_lock_nor_lock_out_other_clients(cases, tmp_path):
    # One driver at a time: the threads and reconnections of all of them together can starve a process for longer than the TTL.
    for t in cases():
        with Node(tmp_path / t.name, "--connections-max", str(CONNECTIONS)) as node, \
                Driver(t.name, t.driver.command, tmp_path) as driver, node.client() as observer:
            urls = [f"http://127.0.0.1:{node.port}"]
            greedy = driver.client(urls)
            held, term = greedy.hold(name="kept", ttl=TTL), greedy.hold("lead", name="taken", ttl=LONG)
            for number in range(CONNECTIONS // 3 + 10):
                greedy.send("watch", prefix="/kv/quiet/")
                greedy.send("lead", name="taken", candidate=str(number), ttl=LONG)
                greedy.send("call", operation="group.wait", arguments={"group": "empty", "count": 1})
            # The surplus requests are repeated once a second, so this takes longer than the TTL.
            eventually(lambda: metric(observer, 'http_refused_total{limit="connections_max"}') > 600, "the node is full")
            other, start = driver.client(urls), time.monotonic()
            other.send("watch", prefix="/kv/", initial=True).next("batch")
            waiter = other.send("lock", name="kept", ttl=LONG)
            greedy.do("put", key="a", value="", fence=term.id)
            held.finish().result()
            assert waiter.next("granted")["at"] - start < 20, f"{t.name} was served only after the long polls had ended"


@pytest.mark.timing
def test_surplus_lock_calls_poll_and_still_get_a_lock_that_becomes_free(everyone, tmp_path):
    @everyone
    def _(t):
        def waiting():
            return metric(node, "http_requests_waiting")

        with Node(tmp_path / t.name) as node, Driver(t.name, t.driver.command, tmp_path) as driver:
            c = driver.client([f"http://127.0.0.1:{node.port}"])
            held = [c.hold(name=str(number), ttl=LONG) for number in range(21)]
            for number in range(LOCK_WAITS + 40):
                c.send("lock", name=str(number % 20), ttl=LONG)
            eventually(lambda: waiting() >= LOCK_WAITS, f"the calls of {t.name} wait")
            surplus = c.send("lock", name="20", ttl=LONG)
            c.send("lock", name="20", wait=0.1).error("held")
            c.send("lock", name="20").cancel()
            held[20].finish().result()
            surplus.next("granted")
            assert waiting() <= LOCK_WAITS, t.name
