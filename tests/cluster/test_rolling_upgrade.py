"""Upgrades a cluster node by node under load, including one rollback: from the last release, and to an imagined next one."""

import itertools
import threading
import time

import pytest

from tests.cluster.conftest import SLOW, Load, hold
from tests.support.cluster import Cluster, LongAddresses
from tests.support.cluster_state import write_past_a_digest
from tests.support.election_clients import Candidate
from tests.support.history import Caller
from tests.support.history_keys import KeyLoad
from tests.support.history_queues import QueueLoad
from tests.support.node import until
from tests.support.releases import (LAST_RELEASE, NEXT, NEXT_LEVEL, SHIPPED, SHIPPED_LEVEL, TOO_OLD, level, needs_released, run,
                                    swap)
from tests.support.watch_clients import Follower, Writer, judge

FAILOVER_S = 30.0 if SLOW else 5.0  # of a cluster with the default timings on a busy machine


class Client(threading.Thread):
    """Does one thing after the other at the nodes in their turn, until it is told to end."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.caller, self.nodes = Caller(cluster.http), itertools.cycle(cluster.nodes)
        self.ending, self.error = threading.Event(), None

    def run(self):
        try:
            while not self.ending.wait(0.02):
                self.round()
        except BaseException as error:
            self.error = error
        self.caller.close()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.join(60)
        assert not self.error, self.error


class Steady(Client):
    """Writes all the time; how long did a write take until it was done, at whichever node?"""

    longest_s, writes = 0.0, 0

    def round(self):
        begun = time.monotonic()
        while self.caller.call(next(self.nodes), "PUT", "/v1/kv/steady", timeout_s=1.0, body="x").status not in (200, 201):
            assert time.monotonic() - begun < 60, "nobody writes any more"
        self.longest_s = max(self.longest_s, time.monotonic() - begun)
        self.writes += 1


class Holder(Client):
    """Renews one lock with the default TTL, and must never lose it."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.token, self.renewals = hold(cluster, "n1", "held", "15s"), 0

    def round(self):
        reply = self.caller.call(next(self.nodes), "POST", f"/v1/locks/held/renew?token={self.token}", timeout_s=1.0)
        assert reply.status == 200 or reply.unknown or reply.not_applied, reply.answer
        self.renewals += reply.status == 200
        self.ending.wait(0.2)


class Eager(Client):
    """Uses what is new, in each way that there is: refused by name until all nodes can do it."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.refused, self.counts, self.open, self.number, self.locked = [], [], 0, 0, 0

    def round(self):
        self.number += 1
        way, headers, body = "/v1/next/a", {}, None
        if self.number % 4 == 3:
            way = f"/v1/locks/eager-{self.number}/acquire?ttl=1s&next=true"  # a new argument of an old operation
        elif self.number % 4 == 1:
            headers["Idempotency-Key"] = f"eager-{self.number}"
        elif self.number % 4 == 2:
            way, body = "/v1/txn", '{"then":[{"op":"kv.get","key":"steady"},{"op":"next.count","name":"a"}]}'
        reply = self.caller.call(next(self.nodes), "POST", way, body=body, headers=headers)
        if reply.unknown:
            self.open += 1
        elif reply.status == 201:
            self.locked += 1
        elif reply.status == 200:
            answer = reply.answer["results"][1]["result"] if body else reply.answer
            self.counts.append(answer["count"])
        elif reply.status == 409:
            assert reply.answer["code"] == "cluster_level", reply.answer
            self.refused.append(reply.answer)
        else:
            assert reply.not_applied or reply.status in (400, 404), reply.answer  # at nodes that have never heard of it


def check_refusals(refused, old):
    """Each names who holds it back, in the facts and for people."""
    assert refused, "what is new was never refused"
    for answer in refused:
        assert answer["needs_level"] == NEXT_LEVEL and answer["cluster_level"] == old, answer
        assert answer["held_back_by"], answer
        for member in answer["held_back_by"]:
            assert set(member) == {"name", "version", "level"} and member["level"] in (None, old), answer
            assert member["name"] in answer["detail"], answer


@needs_released
@pytest.mark.parametrize("first, kind, new", [("leader", Cluster, SHIPPED_LEVEL), ("followers", LongAddresses, SHIPPED_LEVEL),
                                              ("leader", Cluster, NEXT_LEVEL)])
def test_rolling_upgrade_under_traffic(tmp_path_factory, first, kind, new):
    """A busy machine can stall one write, so the upgrade is repeated if writes were interrupted for too long."""
    gaps_s = []
    while not gaps_s or gaps_s[-1] >= FAILOVER_S:
        assert len(gaps_s) < 2, f"the longest writes of both upgrades took {gaps_s} s"
        gaps_s.append(upgrade_under_traffic(tmp_path_factory.mktemp("upgrade"), first, kind, new))


def upgrade_under_traffic(tmp_path, first, kind, new):
    """Returns the longest time that one write took, in seconds."""
    old, has_new_operation = new - 1, new == NEXT_LEVEL
    released, program = (SHIPPED, NEXT) if has_new_operation else (LAST_RELEASE, SHIPPED)
    with run(released, lambda: kind(tmp_path, 3).start()) as cluster:
        names, terms = list(cluster.nodes), []
        candidates = [Candidate(cluster, number, terms, ttl_s=2.0, pause_s=0.1) for number in range(2)]
        with Follower(cluster, names, "sse", 0) as follower:
            with Steady(cluster) as steady, Holder(cluster) as holder, Eager(cluster) as eager, \
                    Load(cluster, count=3, think_s=0.05) as locks, \
                    QueueLoad(cluster, makers=1, workers=2, maker_pause_s=0.1) as tasks, \
                    KeyLoad(cluster, count=2, think_s=0.05) as keys, Writer(cluster, names, pause_s=0.02) as writer:
                for candidate in candidates:
                    candidate.start()

                def go_on():
                    before, renewals = len(terms), holder.renewals
                    locks.goes_on(5)
                    tasks.goes_on(5)
                    keys.goes_on(5)
                    writer.more(10)
                    until(lambda: holder.renewals > renewals or holder.error, "another renewal", pause_s=0.01)
                    until(lambda: len(terms) > before or any(c.failure for c in candidates), "another term", pause_s=0.01)

                go_on()
                leader = cluster.wait_leader()
                order = sorted(names, key=lambda name: (name == leader) == (first == "followers"))
                for name in order[:2]:
                    swap(cluster, name, program)
                    go_on()
                assert cluster.wait_view(order[0])["level"] == old
                write_past_a_digest(cluster, order[0])  # Nodes of both versions compare their states.
                swap(cluster, order[1], released)  # the way back is open until the last one is upgraded
                go_on()
                swap(cluster, order[1], program)
                until(lambda: len(eager.refused) > 3 or not has_new_operation, "what is new is refused", pause_s=0.01)
                assert not eager.counts and not eager.locked
                swap(cluster, order[2], program)
                until(lambda: all(level(cluster, name) == new for name in names), "the level has risen", pause_s=0.01)
                until(lambda: (len(eager.counts) > 3 and eager.locked) or not has_new_operation, "what is new works",
                      pause_s=0.01)
                go_on()
                for candidate in candidates:
                    candidate.ending.set()
                for candidate in candidates:
                    candidate.join(60)
                    assert candidate.failure is None
            follower.reaches(max(writer.done))
        judge(follower, writer)
        if has_new_operation:
            check_refusals(eager.refused, old)
            assert eager.counts == sorted(set(eager.counts)) and eager.counts[-1] <= len(eager.counts) + eager.open
        print(f"{first} first, from level {old}: longest gap of writes {steady.longest_s:.3f} s in {steady.writes}; "
              f"{len(eager.refused)} refused, {len(terms)} terms")
        refuse_old(cluster, released, program)
    return steady.longest_s


def refuse_old(cluster, released, program):
    """Afterwards the old version does not open the data, and without any it is told at the door that it is too old."""
    name, other = cluster.followers()
    cluster.stop(name)
    run(released, lambda: cluster.launch(name))
    assert cluster[name].wait_exit() == 1 and "install the version that the others run" in cluster[name].log_text()
    run(program, lambda: cluster.restart(name))
    run(released, lambda: cluster.join("old", other))
    until(lambda: TOO_OLD in cluster["old"].log_text() and TOO_OLD in cluster[other].log_text(), "both logs say so", pause_s=0.01)
    assert cluster.member("old", at=other) is None
