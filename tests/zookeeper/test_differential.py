"""Sends the same random requests to three coordd nodes and to ZooKeeper, and compares all replies and events in their order.

Zxids and session IDs are numbered by their first appearance, and times are ignored. SEEDS='17 20' runs the seeds 17 to 20.
"""

import itertools
import os
import random
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.zookeeper import wire
from tests.zookeeper.client import Client, Event, Reply
from tests.zookeeper.random_requests import ALICE, BOB, LargeData, RandomRequests
from tests.zookeeper.servers import Endpoint, RealZooKeeper, ZooKeeperCluster
from tests.zookeeper.wire import Op, Request, Stat

CREDENTIALS = [[], [ALICE], [BOB]]
STEPS = 250
REQUEST_MB = 4  # As in the fixture `shared_cluster`.
IDLE_TIMEOUT_MS = 12_000
CI_SEEDS = 1, 2, 34  # In seed 34, a setACL denies a later write of the same pipeline.


class LargeZooKeeper(RealZooKeeper):
    jvm_flags = [*RealZooKeeper.jvm_flags, f"-Djute.maxbuffer={REQUEST_MB * 2**20}"]


@pytest.fixture(scope="module")
def real_zookeeper(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealZooKeeper]:
    with LargeZooKeeper(tmp_path_factory.mktemp("zookeeper")) as running:
        yield running


class Side:
    """The three clients of one system. Each action returns what each client has received."""

    def __init__(self, servers: Sequence[Endpoint]) -> None:
        self.servers, self.sender = servers, ThreadPoolExecutor(1)
        self.zxids, self.sessions = {-1: -1, 0: 0}, {0: 0}
        self.clients = [self.admit(number, server.session()) for number, server in enumerate(servers)]

    def admit(self, number: int, client: Client) -> Client:
        self.sessions.setdefault(client.session_id, len(self.sessions))
        for credential in CREDENTIALS[number]:
            client.call(wire.auth(credential))
        return client

    def label(self, zxid: int) -> int:
        return self.zxids.setdefault(zxid, len(self.zxids))

    def comparable(self, value: Any) -> Any:
        if isinstance(value, Stat):
            assert 0 < value.ctime <= value.mtime
            return value._replace(czxid=self.label(value.czxid), mzxid=self.label(value.mzxid), pzxid=self.label(value.pzxid),
                                  ctime=0, mtime=0, owner=self.sessions[value.owner])
        if isinstance(value, Event):
            return value._replace(zxid=self.label(value.zxid))
        if isinstance(value, bytes) and len(value) > 100:
            return LargeData(value)
        if isinstance(value, Reply):
            return value.error, self.comparable(value.value)
        return [self.comparable(each) for each in value] if isinstance(value, (list, tuple)) else value

    def events(self) -> list[list]:
        for client in self.clients:
            client.events = []
            client.send(wire.sync())
        for client in self.clients:
            client.next_reply()
        return [client.events for client in self.clients]

    def bursts(self, requests: list[Request]) -> list[list[Request]]:
        """Returns the groups of requests that are sent without waiting for a reply."""
        return [requests]

    def pipeline(self, number: int, requests: list[Request]) -> list:
        client, received = self.clients[number], []
        for burst in self.bursts(requests):
            # Large requests and replies would fill both directions of the socket.
            sending = self.sender.submit(client.socket.sendall, b"".join(map(client.frame, burst)))
            while client.pending:
                received.append(client.receive())
            sending.result()
        return self.comparable([received, *self.events()])

    def replace_session(self, number: int) -> list:
        """ZooKeeper deletes the ephemeral znodes in the order of a hash table, so only the set of events is compared."""
        with self.clients[number] as former:
            former.call(wire.CLOSE)
        self.clients[number] = self.admit(number, self.servers[number].session())
        return self.comparable([sorted(events) for events in self.events()])

    def reconnect(self, number: int, missed: list[Request], watches: list[list[str]]) -> list:
        former = self.clients[number]
        since = former.zxid
        replies = self.pipeline((number + 1) % 3, missed)
        former.disconnect()
        client = self.clients[number] = self.admit(number, self.servers[number].reattach(former))
        client.call(wire.set_watches(since, *watches))
        return [*replies, [event[:2] for event in client.events], self.comparable(self.events())]

    def close(self) -> None:
        for client in self.clients:
            client.disconnect()
        self.sender.shutdown()


class ZooKeeperSide(Side):
    def bursts(self, requests: list[Request]) -> list[list[Request]]:
        """ZooKeeper checks writes against the former ACL until a setACL is committed, so its clients wait for that reply."""
        ends = [end for end, request in enumerate(requests, 1) if request.op == Op.SET_ACL]
        return [requests[start:end] for start, end in itertools.pairwise([0, *ends, len(requests)])]


def next_action(generator: RandomRequests) -> tuple:
    number, draw = generator.randrange(3), generator.random()
    if draw < 0.03:
        return Side.replace_session, number
    if draw < 0.07:
        watches = [[generator.path() for _ in range(generator.randrange(most))] for most in (3, 3, 3, 2, 2)]
        if generator.habits.random() < 0.1:
            watches[1][:0] = [f"{generator.root}/{index:01000}" for index in range(generator.habits.randrange(4000))]
        return Side.reconnect, number, generator.pipeline(), watches
    return Side.pipeline, number, generator.with_habits(number, generator.pipeline())


def created_paths(requests: list[Request], received: list) -> list[str]:
    replies = [each for each in received if not isinstance(each, Event)]
    return [value if request.op == Op.CREATE else value[0] for request, (error, value) in zip(requests, replies)
            if not error and request.op in (Op.CREATE, Op.CREATE2, Op.CREATE_CONTAINER, Op.CREATE_TTL)]


def seeds() -> list:
    if "SEEDS" in os.environ:
        first, last = map(int, os.environ["SEEDS"].split())
        return list(range(first, last + 1))
    return [seed if seed in CI_SEEDS else pytest.param(seed, marks=pytest.mark.campaign) for seed in range(1, 101)]


@pytest.mark.parametrize("seed", seeds())
def test_replies_and_events_are_those_of_zookeeper(seed: int, real_zookeeper: RealZooKeeper, shared_cluster: ZooKeeperCluster,
                                                   request: pytest.FixtureRequest) -> None:
    generator = RandomRequests(seed, REQUEST_MB)
    coordd, zookeeper = Side(list(shared_cluster.nodes.values())), ZooKeeperSide([real_zookeeper] * 3)
    for side in coordd, zookeeper:
        request.addfinalizer(side.close)
        side.pipeline(0, [wire.create(generator.root)])
    for _ in range(STEPS):
        action, *arguments = next_action(generator)
        expected, actual = action(zookeeper, *arguments), action(coordd, *arguments)
        print(f"{action.__name__} {arguments!s:.5000} -> {expected}")
        if actual != expected:
            pytest.fail(f"{action.__name__} {arguments!s:.5000}\nZooKeeper: {expected}\ncoordd:    {actual}", pytrace=False)
        if action is Side.pipeline:
            generator.created += created_paths(arguments[1], expected[0])
    assert [label for _, label in sorted(coordd.zxids.items())] == [label for _, label in sorted(zookeeper.zxids.items())]


def idle_history(server: Endpoint, seed: int) -> list:
    """A client stays silent for up to two thirds of its timeout. It gets its event, and only then pings or sends a request."""
    habits, path, received = random.Random(seed), f"/idle-{seed}", []
    with server.session() as writer, server.session(timeout_ms=IDLE_TIMEOUT_MS) as client:
        client.pipeline([wire.create(path), wire.add_watch(path)])
        for _ in range(3):
            time.sleep(habits.uniform(0, 2 / 3) * IDLE_TIMEOUT_MS / 1000)
            writer.call(wire.set_data(path, b""))
            received.append(client.next_event()[:2])
            requests = habits.choices([wire.PING, wire.exists(path)], k=habits.randint(1, 3))
            received += [(reply.xid, reply.error) for reply in client.pipeline(requests)]
    return received


@pytest.mark.campaign
def test_idle_clients_get_the_events_of_zookeeper(real_zookeeper: RealZooKeeper, shared_cluster: ZooKeeperCluster) -> None:
    with ThreadPoolExecutor(60) as pool:
        expected = pool.map(idle_history, itertools.repeat(real_zookeeper), range(30))
        assert list(pool.map(idle_history, itertools.cycle(shared_cluster.nodes.values()), range(30))) == list(expected)
