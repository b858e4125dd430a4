"""An EventSource in Chromium that is opened once and never again, whatever happens to the nodes."""

import pytest

from tests.proxies.browser import Browser
from tests.proxies.conftest import need, site
from tests.proxies.proxy import Proxy
from tests.support.cluster import Cluster, free_ports
from tests.support.node import until
from tests.support.short_history import shorten_history

pytestmark = pytest.mark.campaign

SCRIPT = """
    window.told = [];
    const events = new EventSource('/v1/watch?prefix=/kv/app/&initial=true');
    const tell = message => told.push(JSON.parse(message.data));
    for (const type of ['message', 'bookmark', 'end', 'reset']) events.addEventListener(type, tell);
    events.onerror = () => { if (events.readyState === EventSource.CLOSED) told.push({type: 'closed'}); };
"""


class Page:
    def __init__(self, browser, port):
        self.browser = browser
        browser.open(f"http://127.0.0.1:{port}/version")
        browser.run(SCRIPT)
        until(lambda: self.told("bookmark"), "its stream has begun", pause_s=0.05)

    def told(self, kind):
        told = self.browser.run("return told")
        assert "closed" not in [event["type"] for event in told], told
        return [event for event in told if event["type"] == kind]

    def follows(self, node):
        """What is written now is told."""
        revision = int(node.request("PUT", "/v1/kv/app/a", "x")[1]["Coord-Revision"])
        until(lambda: revision in [event["revision"] for event in self.told("put")], "the page is told", pause_s=0.05)


@pytest.fixture
def browser(tmp_path):
    need("chromium", "chromedriver")
    with Browser(tmp_path / "browser") as running:
        yield running


def test_lost_leaders_and_restarts(browser, tmp_path):
    with Cluster(tmp_path, 3) as cluster:
        here, other = cluster.followers()
        leader = cluster.wait_leader()
        page = Page(browser, cluster.ports[here])
        page.follows(cluster[here])
        cluster.kill9(leader)
        page.follows(cluster[here])
        cluster.pause(other)
        until(lambda: len(page.told("end")) >= 3, "it has come back to a node without a leader, twice", pause_s=0.1)
        cluster.resume(other)
        page.follows(cluster[here])
        cluster.kill9(here)
        cluster.restart(leader)
        cluster.restart(here)
        page.follows(cluster[here])


def test_trimmed_history(browser, node, tmp_path):
    need("nginx")
    proxy = Proxy("nginx", tmp_path / "nginx", site("nginx", node.port, *free_ports(2)))
    with proxy:
        page = Page(browser, proxy.port)
        page.follows(node)
    with shorten_history(node).client() as client:
        client.request("PUT", "/v1/kv/app/a", "missed")
        for _ in range(80):
            client.request("PUT", "/v1/kv/big", b"v" * 1_000_000)
    assert not page.told("reset")
    with proxy:
        until(lambda: page.told("reset"), "it is told of the gap", pause_s=0.05)
        until(lambda: len(page.told("present")) == 1, "the present state follows", pause_s=0.05)
        page.follows(node)
