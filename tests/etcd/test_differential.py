"""Sends the same random requests to three coordd nodes and to a real etcd, and compares responses and watch events.

Revisions and lease IDs differ, so coordd's are translated to etcd's. SEEDS='17 20' runs the seeds 17 to 20.
"""

import collections
import os
import random

import pytest

from tests.etcd.client import EtcdError
from tests.etcd.random_requests import KEYS, RandomRequests

STEPS = 400
REVISION_FIELDS = {"revision", "start_revision", "compact_revision", "mod_revision", "create_revision", "min_mod_revision",
                   "max_mod_revision", "min_create_revision", "max_create_revision"}
LEASE_FIELDS = {"lease", "ID"}
EVERYTHING = {"key": b"\0", "range_end": b"\0"}


def plain(message):
    """Converts a message to a dictionary without its headers."""
    def convert(field, value):
        return plain(value) if field.message_type else value

    return {field.name: [convert(field, item) for item in value] if field.label == field.LABEL_REPEATED else convert(field, value)
            for field, value in message.ListFields() if field.name != "header"}


def translate(value, revision, lease, name=None):
    """Applies the two functions to the revisions and the lease IDs in a request or a response."""
    if isinstance(value, dict):
        return {key: translate(item, revision, lease, key) for key, item in value.items()}
    if isinstance(value, list):
        return [translate(item, revision, lease, name) for item in value]
    return revision(value) if name in REVISION_FIELDS else lease(value) if name in LEASE_FIELDS else value


def inverse(mapping):
    return {value: key for key, value in mapping.items()}


def assert_same(ours, theirs, request):
    if ours != theirs:
        raise AssertionError(f"the responses differ\nrequest: {request}\ncoordd:  {ours}\netcd:    {theirs}")


def normalize(method, response):
    """Removes what depends on time or has no defined order."""
    if method == "LeaseTimeToLive" and "grantedTTL" in response:
        response["TTL"] = response["grantedTTL"] - 1000 < response["TTL"] <= response["grantedTTL"]
        response["keys"] = sorted(response.get("keys", []))
    if method == "LeaseLeases":
        response["leases"] = sorted(lease["ID"] for lease in response.get("leases", []))
    return response


def attempt(client, method, request):
    """Returns the response and the revision in its header, or the error and None."""
    try:
        if method == "LeaseKeepAlive":
            with client.stream(method, request) as stream:
                response = stream.receive()
        else:
            response = client.call(method, **request)
    except EtcdError as error:
        return {"error": (error.code, error.message)}, None
    return plain(response), response.header.revision


class Watches:
    """The watches of one server, all on one stream."""

    def __init__(self, client):
        self.client, self.stream = client, client.stream("Watch")
        self.events, self.notices = collections.defaultdict(list), collections.deque()
        self.split = []  # revisions whose events arrived in more than one response

    def receive(self):
        response = self.stream.receive()
        events = self.events[response.watch_id]
        if not response.events:
            self.notices.append(plain(response))
        elif events and events[-1]["kv"]["mod_revision"] == response.events[0].kv.mod_revision:
            self.split.append(response.events[0].kv.mod_revision)
        events.extend(map(plain, response.events))

    def next_notice(self):
        while not self.notices:
            self.receive()
        return self.notices.popleft()

    def events_through(self, watch_id, revision):
        """Waits for an event of that revision, and returns the events up to there."""
        events = self.events[watch_id]
        while not events or events[-1]["kv"]["mod_revision"] < revision:
            self.receive()
        assert not self.split
        return events


class Comparison:
    def __init__(self, etcd, nodes, gateways, seed):
        self.etcd, self.nodes, self.gateways = etcd, nodes, gateways
        self.requests, self.routes = RandomRequests(seed), random.Random(seed)
        self.revisions, self.leases = {}, {}  # from etcd's to coordd's
        self.compacted = 0
        self.their_watches, self.our_watches = Watches(etcd), Watches(self.routes.choice(nodes))
        self.open_watches = {}  # the create request of each watch ID
        self.history = collections.deque(maxlen=15)
        self.seen = collections.Counter()

    def start(self):
        """Removes what earlier seeds have left."""
        for client in (self.etcd, self.nodes[0]):
            client.call("DeleteRange", **EVERYTHING)
            for lease in client.call("LeaseLeases").leases:
                client.call("LeaseRevoke", ID=lease.ID)
        self.add_revision(self.etcd.put(b"a"), self.nodes[0].put(b"a"))

    def add_revision(self, theirs, ours):
        assert ours > max(self.revisions.values(), default=0)
        self.revisions[theirs] = ours
        self.requests.revisions.append(theirs)

    def to_ours(self, request):
        return translate(request, lambda number: self.revisions.get(number, number), lambda id_: self.leases.get(id_, id_))

    def to_theirs(self, response):
        revisions, leases = inverse(self.revisions), inverse(self.leases)
        return translate(response, lambda number: revisions.get(number, f"{number} in coordd"), lambda id_: leases.get(id_, id_))

    def call(self, method, request):
        """Sends a request to both servers and compares the responses. Returns etcd's revision."""
        number = self.routes.randrange(len(self.nodes))
        client = (self.gateways if self.routes.random() < 0.2 else self.nodes)[number]
        self.history.append((type(client).__name__, method, request))
        if "serializable" in str(request):
            client.get(b"a")  # The node catches up.
        theirs, their_revision = attempt(self.etcd, method, request)
        ours, our_revision = attempt(client, method, self.to_ours(request))
        if their_revision and our_revision:
            if their_revision not in self.revisions:
                self.add_revision(their_revision, our_revision)
            if method == "LeaseGrant":
                self.leases[theirs["ID"]] = ours["ID"]
                self.requests.leases.append(theirs["ID"])
            assert our_revision >= self.revisions[their_revision]
        assert_same(normalize(method, self.to_theirs(ours)), normalize(method, theirs), request)
        self.seen["error" if "error" in theirs else method] += 1
        return their_revision

    def compare_notices(self):
        theirs = self.their_watches.next_notice()
        assert_same(self.to_theirs(self.our_watches.next_notice()), theirs, self.history[-1])
        return theirs

    def open_watch(self, request):
        start = request.get("start_revision")
        if start == self.compacted:
            return  # etcd has dropped the deletions and the previous values of that revision.
        self.history.append(("Watch", request))
        self.our_watches.client.get(b"a")  # As in etcd, a watch starts from its node's state, so the node must catch up.
        self.their_watches.stream.send(create_request=request)
        self.our_watches.stream.send(create_request=self.to_ours(request))
        created = self.compare_notices()
        if created.get("canceled"):
            return
        if start and start < self.compacted:
            assert self.compare_notices()["compact_revision"] == self.compacted
        else:
            self.open_watches[created.get("watch_id", 0)] = request

    def close_watches(self):
        """Ends each watch with an event that it must deliver, and compares all of its events."""
        for watch_id, request in self.open_watches.items():
            last = self.call("Put", {"key": request["key"]})
            if request.get("filters") == ["NOPUT"]:
                last = self.call("DeleteRange", {"key": request["key"]})
            theirs = self.their_watches.events_through(watch_id, last)
            assert_same(self.to_theirs(self.our_watches.events_through(watch_id, self.revisions[last])), theirs, request)
            self.seen["event"] += len(theirs)
            for watches in (self.their_watches, self.our_watches):
                watches.stream.send(cancel_request={"watch_id": watch_id})
            self.compare_notices()
            if request["key"] not in KEYS:  # With a further key, etcd's sort would be unstable.
                self.call("DeleteRange", {"key": request["key"]})
        self.open_watches.clear()

    def step(self):
        method, request = self.requests.next()
        if method == "Watch":
            self.open_watch(request)
        elif method == "Compact":
            self.close_watches()  # A compaction would cancel those of etcd's watches that are still catching up.
            if self.call(method, request):
                self.compacted = request["revision"]
        else:
            self.call(method, request)

    def run(self):
        try:
            self.start()
            for _ in range(STEPS):
                self.step()
            self.close_watches()
            self.call("Range", EVERYTHING)
        except (AssertionError, EtcdError):
            print("The latest requests, with etcd's revisions and lease IDs:", *self.history, sep="\n")
            raise
        finally:
            self.their_watches.stream.close()
            self.our_watches.stream.close()


@pytest.fixture(scope="module")
def compare(real_etcd, shared_cluster):
    """Returns a function that runs one seed."""
    members = shared_cluster.nodes.values()
    etcd, nodes, gateways = real_etcd.grpc(), [member.grpc() for member in members], [member.gateway() for member in members]

    def run(seed):
        comparison = Comparison(etcd, nodes, gateways, seed)
        comparison.run()
        assert all(comparison.seen[kind] for kind in ("Range", "Put", "Txn", "error", "event")), comparison.seen

    yield run
    for client in (etcd, *nodes):
        client.close()


def seeds(default):
    first, last = map(int, os.environ.get("SEEDS", default).split())
    return range(first, last + 1)


@pytest.mark.parametrize("seed", seeds("1 2"))
def test_coordd_responds_like_etcd(compare, seed):
    compare(seed)


@pytest.mark.campaign
@pytest.mark.parametrize("seed", seeds("3 300"))
def test_coordd_responds_like_etcd_for_many_seeds(compare, seed):
    compare(seed)
