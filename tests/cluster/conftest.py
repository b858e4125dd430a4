import collections
import os

import pytest

from tests.support.checker import judge
from tests.support.cluster import QUICK, STEADY, Cluster, recent_responses
from tests.support.history import History, failed, finish, look_at_all, start
from tests.support.node import launched, until

SLOW = bool(os.environ.get("TEST_SANITIZE"))
LOCKS = [f"h{i}" for i in range(6)]
PACE = [] if SLOW else QUICK  # where leaders are to come and go, and nothing is promised of how long one stays


def pytest_runtest_logstart():
    recent_responses.clear()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    report = (yield).get_result()
    if report.failed and recent_responses:
        lines = [f"port {port}: {method} {path} -> {status} {str(body)[:1000]}"
                 for port, method, path, status, body in recent_responses]
        report.sections.append(("latest responses, oldest first", "\n".join(lines)))


class Spares:
    """Gives each test a new cluster that was launched during the preceding tests.

    A node listens for two seconds before it creates a cluster, which is longer than most tests take.
    """

    LOOKAHEAD = 3  # the number of upcoming tests that get their cluster in advance

    def __init__(self, directories):
        self.directories, self.waiting = directories, collections.defaultdict(list)

    def provide(self, request, create):
        """Implements a fixture. `create(directory)` returns a cluster that has not been launched."""
        kind, items = request.fixturename, request.session.items
        upcoming = items[items.index(request.node) + 1:][:self.LOOKAHEAD]
        waiting, before = self.waiting[request.node.path, kind], len(launched)
        while len(waiting) <= sum(item.path == request.node.path and kind in item.fixturenames for item in upcoming):
            waiting.append(create(self.directories.mktemp(kind)).launch())
        with waiting.pop(0) as running:
            launched[before:] = running.nodes.values()  # A failure report shows only the nodes of this test.
            running.wait_ready(*running.nodes)
            yield running


@pytest.fixture(scope="session")
def spares(tmp_path_factory):
    pool = Spares(tmp_path_factory)
    yield pool
    for waiting in pool.waiting.values():
        for unused in waiting:
            unused.close()


@pytest.fixture
def cluster(request, spares):
    """Three ready nodes whose leader does not change by itself. Every node that still runs at the end must exit cleanly."""
    yield from spares.provide(request, lambda directory: Cluster(directory, 3, *STEADY))


@pytest.fixture
def calm(request, spares):
    """Three ready nodes with the default timeouts."""
    yield from spares.provide(request, lambda directory: Cluster(directory, 3))


@pytest.fixture
def quick(request, spares):
    """Three ready nodes with a short election timeout, for tests that wait for that timeout and accept any leader."""
    yield from spares.provide(request, lambda directory: Cluster(directory, 3, *PACE))


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """Three nodes for all tests of a file; none of them may harm it."""
    with Cluster(tmp_path_factory.mktemp("shared"), 3, *STEADY) as running:
        yield running


def acquire(cluster, node, name, timeout_s=60.0, **options):
    query = "&".join(f"{key}={value}" for key, value in options.items())
    return cluster[node].request("POST", f"/v1/locks/{name}/acquire?{query}", timeout_s=timeout_s)


def refused(cluster, node, name="a"):
    """The answer to whoever wants a lock now, from a node that may not listen yet."""
    def answer():
        got = cluster.ask(node, "POST", f"/v1/locks/{name}/acquire?ttl=10s", timeout_s=60)
        return got if got[0] else None

    return until(answer, "it answers", pause_s=0.01)


def hold(cluster, node, name, ttl="1h"):
    """Takes a lock that is free, or about to be; returns its token."""
    status, _, grant = cluster[node].request("POST", f"/v1/locks/{name}/acquire?ttl={ttl}&wait=50s")
    assert status == 201, grant
    return grant["token"]


def holds(cluster, node, name, token):
    return cluster[node].request("GET", f"/v1/locks/{name}/check?token={token}")[0] == 200


def works(cluster, name="works"):
    """Every node that runs takes the lock and gives it back."""
    for node in cluster.running():
        token = hold(cluster, node, name, "10s")
        status, _, answer = cluster[node].request("POST", f"/v1/locks/{name}/release?token={token}")
        assert status == 200, answer


class Load:
    """Clients on all nodes that run, and afterwards the judgement of all they were told."""

    def __init__(self, cluster, **options):
        self.cluster, self.history = cluster, History()
        print(f"lock clients: {options}")
        self.workers = start(self.history, cluster.http, **{"count": 6, "think_s": 0.01, **options})

    def goes_on(self, grants=20, limit_s=120.0):
        before = self.history.count("granted")
        until(lambda: self.history.count("granted") >= before + grants or failed(self.workers), f"{grants} more grants", limit_s, 0.01)

    def judged(self):
        finish(self.workers)
        look_at_all(self.history, self.cluster.http, LOCKS)
        judge(self.history.ops)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind is None:
            self.judged()
        else:
            for worker in self.workers:
                worker.ending.set()
