"""The fixtures of the conformance suite: one cluster, and one process for each registered driver."""

import contextlib
import functools
import itertools
import socket
from urllib.parse import quote

import pytest

from tests.clients.driver import LANGUAGES, Driver, missing_tools, together
from tests.clients.relay import PASS, Relay
from tests.support.cluster import STEADY, Cluster

case_numbers = itertools.count()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), 3, *STEADY) as running:
        yield running


@pytest.fixture(scope="module")
def build():
    """A module can override this fixture to get other drivers."""
    return lambda language, directory: language.drivers(directory)


@pytest.fixture(scope="module")
def drivers(build, tmp_path_factory):
    with contextlib.ExitStack() as stack:
        started = []
        for name, language in LANGUAGES.items():
            if missing_tools(name):  # test_the_language_takes_part reports this as a skip.
                continue
            directory = tmp_path_factory.mktemp(name)
            started += [stack.enter_context(Driver(*each, directory)) for each in build(language, directory).items()]
        assert started, "no language can be tested"
        yield started


class Case:
    """What one driver needs for one test. `name` is unique, and serves as the name of its lock, queue, group or key."""

    def __init__(self, cluster, driver, stack):
        self.cluster, self.driver, self.stack = cluster, driver, stack
        self.name = f"{driver.name}-{next(case_numbers)}"
        self.urls = [f"http://127.0.0.1:{port}" for port in cluster.http().values()]

    @functools.cached_property
    def c(self):
        return self.client(self.urls)

    def client(self, urls, **options):
        client = self.driver.client(urls, **options)
        self.stack.callback(lambda: client.created.seen("done") and client.send("close"))
        return client

    def relay(self, rule=lambda _: PASS, node="n1"):
        """Its `requests` omit the probes, which a client sends in the background whenever a response is late."""
        return self.stack.enter_context(Relay(self.cluster.ports[node], rule, records_probes=False))

    def closed_port(self):
        bound = self.stack.enter_context(socket.socket())
        bound.bind(("127.0.0.1", 0))
        return f"http://127.0.0.1:{bound.getsockname()[1]}"

    def api(self, method, path, body=None):
        """Sends a request past the library. `{}` in the path stands for `name`."""
        node = self.cluster[self.cluster.running()[0]]
        status, _, answer = node.request(method, "/v1/" + path.replace("{}", quote(self.name, safe="")), body)
        assert status < 300, (method, path, answer)
        return answer

    def holders(self, suffix=""):
        return self.api("GET", "locks/{}" + suffix)["holders"]

    def task(self, id):
        return self.api("GET", f"queues/{{}}/tasks/{id}")


@pytest.fixture
def cases(cluster, drivers):
    """A function that returns a new Case for each driver."""
    with contextlib.ExitStack() as stack:
        yield lambda: [Case(cluster, driver, stack) for driver in drivers]


@pytest.fixture
def everyone(cases):
    """A function that runs each of its arguments with each driver, all concurrently. It can be used as a decorator."""
    return lambda *bodies: together(*(functools.partial(body, case) for body in bodies for case in cases()))
