"""Watches on three nodes while the leader is killed or a follower needs a snapshot. SEEDS='FIRST LAST' selects the seeds."""

import os
import random
import threading

import grpc
import pytest

from tests.etcd.client import EtcdError, prefix_range
from tests.etcd.servers import EtcdCluster
from tests.support.cluster import STEADY
from tests.support.node import until

KEYS = [b"w/%d" % number for number in range(8)]
RANGES = {1: (b"w/", b"w0"), 2: (b"w/2", b"w/5"), 3: (b"w/7", b"w/8"), 4: (b"w/idle", b"w/idlf")}  # by watch ID
FIRST_SEED, LAST_SEED = map(int, os.environ.get("SEEDS", "1 10").split())


class Background:
    """Repeats `step` in a thread."""

    def __enter__(self):
        self.stopping, self.failure = False, None
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        return self

    def run(self):
        try:
            while not self.stopping:
                self.step()
        except BaseException as error:
            self.failure = error

    def wait(self, condition, what):
        until(lambda: self.failure or condition(), what, pause_s=0.01)
        if self.failure:
            raise self.failure

    def __exit__(self, *_):
        self.stopping = True
        self.thread.join()
        if self.failure:
            raise self.failure


class Writer(Background):
    def __init__(self, clients, seed):
        self.clients, self.random, self.acknowledged = clients, random.Random(seed), []

    def step(self):
        keys = self.random.sample(KEYS, self.random.choice((1, 1, 3)))
        try:
            response = self.random.choice(self.clients).call("Txn", success=[{"request_put": {"key": key}} for key in keys])
            self.acknowledged += [(response.header.revision, key) for key in keys]
        except EtcdError:
            pass  # The history shows whether the write has happened.

    def write_more(self, count):
        goal = len(self.acknowledged) + count
        self.wait(lambda: len(self.acknowledged) >= goal, "more writes are acknowledged")


class Watcher(Background):
    """Keeps all watches on one stream, and requests progress constantly. Like clientv3, it resumes each watch after the last
    revision that it received. A progress report that comes too early therefore causes a gap, and a late one a repeat."""

    def __init__(self, clients, start):
        self.clients, self.streams, self.reports = clients, 0, 0
        self.position = dict.fromkeys(RANGES, start - 1)
        self.events = {watch_id: [] for watch_id in RANGES}

    def step(self):
        client = self.clients[self.streams % len(self.clients)]
        self.streams += 1
        creations = [{"create_request": {"key": key, "range_end": end, "watch_id": watch_id,
                                         "start_revision": self.position[watch_id] + 1}}
                     for watch_id, (key, end) in RANGES.items()]
        try:
            with client.stream("Watch", *creations) as stream:
                while not self.stopping:
                    stream.send(progress_request={})
                    self.take(stream.receive())
        except EtcdError as error:
            assert error.code == "UNAVAILABLE", error

    def take(self, response):
        assert not response.canceled, response
        if response.events:
            assert response.events[0].kv.mod_revision > self.position[response.watch_id]
            self.events[response.watch_id] += [(event.kv.mod_revision, event.kv.key) for event in response.events]
            self.position[response.watch_id] = response.events[-1].kv.mod_revision
        elif not response.created:
            assert response.header.revision >= max(self.position.values())
            self.position = dict.fromkeys(RANGES, response.header.revision)
            self.reports += 1

    def reach(self, revision):
        self.wait(lambda: min(self.position.values()) >= revision, f"all watches have reached revision {revision}")

    def check(self, history):
        for watch_id, (key, end) in RANGES.items():
            assert self.events[watch_id] == [event for event in history if key <= event[1] < end], f"watch {watch_id}"


def read_history(client, start, last):
    history = []
    with client.stream("Watch", {"create_request": {**prefix_range(b"w/"), "start_revision": start}}) as stream:
        while not history or history[-1][0] < last:
            history += [(event.kv.mod_revision, event.kv.key) for event in stream.receive().events]
    return history


@pytest.mark.parametrize("seed, kills", [(FIRST_SEED, 1), *(pytest.param(seed, 4, marks=pytest.mark.campaign)
                                                            for seed in range(FIRST_SEED, LAST_SEED + 1))])
def test_progress_and_events_stay_in_order_while_leaders_are_killed(cluster, seed, kills):
    choices = random.Random(seed)
    clients = [node.grpc() for node in cluster.nodes.values()]
    start = clients[0].put(b"start") + 1
    with Watcher(clients, start) as one, Watcher(clients[1:] + clients[:1], start) as two, \
            Watcher(clients[2:] + clients[:2], start) as three:
        with Writer(clients, seed) as writer, Writer(clients, -seed) as other:
            for _ in range(kills):
                writer.write_more(choices.randrange(20, 80))
                leader = cluster.wait_leader()
                cluster.kill9(leader)
                writer.write_more(choices.randrange(20, 80))
                cluster.restart(leader)
        with cluster[cluster.wait_leader()].grpc() as client:
            last = client.put(KEYS[0])
            history = read_history(client, start, last)
        for watcher in (one, two, three):
            watcher.reach(last)
    assert set(writer.acknowledged + other.acknowledged) <= set(history)
    for watcher in (one, two, three):
        watcher.check(history)
        assert watcher.reports > 3
    assert one.streams + two.streams + three.streams > 3  # Later kills may find all watchers on a node that never leads.
    for client in clients:
        client.close()


@pytest.mark.campaign
def test_a_watch_continues_across_a_snapshot(tmp_path):
    with EtcdCluster(tmp_path, 3, *STEADY, "--log-keep-mb", "0") as cluster:
        away = cluster.followers()[0]
        with cluster[cluster.wait_leader()].grpc() as client, cluster[away].grpc() as follower:
            start = last = client.put(KEYS[0])
            with Watcher([follower], start) as watcher:
                for count in (100, 200, 400):  # The sockets may hold all the entries that the follower lacks.
                    watcher.reach(last)
                    cluster.pause(away)
                    for number in range(count):
                        client.put(b"filler/%d/%d" % (count, number), b"v" * 200_000)
                        last = client.put(KEYS[number % len(KEYS)])
                    cluster.resume(away)
                    watcher.reach(last)
                    if "installed a snapshot" in cluster[away].log_text():
                        break
                else:
                    pytest.skip("the follower never needed a snapshot")
            watcher.check(read_history(client, start, last))
            assert watcher.streams == 1


@pytest.mark.timing
def test_a_restarted_follower_holds_a_watch_until_it_knows_the_leader(cluster):
    leader, (name, _) = cluster.leader(), cluster.followers()
    cluster.kill9(name)
    cluster.pause(leader)
    cluster.restart(name, ready=False)
    with cluster[name].grpc(metadata=[("hasleader", "true")]) as client:
        grpc.channel_ready_future(client.channel).result(60)
        with client.stream("Watch", {"create_request": {"key": b"a"}}) as stream:
            with pytest.raises(AssertionError, match="no message"):
                stream.receive(timeout_s=0.3)
            cluster.resume(leader)
            assert stream.receive().created
