"""Injects a seeded sequence of faults into a cluster under load."""

import itertools
import os

from tests.cluster.conftest import PACE
from tests.cluster.workloads import Workloads
from tests.support.cluster import Cluster
from tests.support.node import until

SEED = int(os.environ.get("FAULTS_SEED", "1"))


def recover(cluster, load):
    with load.fault("repair everything"):
        cluster.proxy.heal()
        for name in list(cluster.paused):
            cluster.resume(name)
        for name in set(cluster.nodes) - set(cluster.running()):
            cluster.launch(name)
        cluster.wait_ready(*cluster.nodes)


def kill_leader(cluster, load):
    cluster.kill9(cluster.wait_leader())


def kill_follower(cluster, load):
    cluster.kill9(cluster.followers()[0])


def kill_all(cluster, load):
    cluster.kill9(*cluster.nodes)
    cluster.launch()


def pause_leader(cluster, load):
    cluster.pause(cluster.wait_leader())


def pause_follower(cluster, load):
    cluster.pause(cluster.followers()[0])


def transfer_leadership(cluster, load):
    cluster.make_leader(cluster.followers()[0])


def rolling_restart(cluster, load):
    cluster.rolling_restart()


def isolate_leader(cluster, load):
    leader, *others = cluster.roles()
    cluster.proxy.split([leader], others)
    cluster.wait_leader(among=others)


def block_messages_to_leader(cluster, load):
    leader, *others = cluster.roles()
    for other in others:
        cluster.proxy.set(other, leader, hold=True)
    cluster.wait_leader(among=others)


def block_messages_from_leader(cluster, load):
    leader, *others = cluster.roles()
    for other in others:
        cluster.proxy.set(leader, other, hold=True)
    cluster.wait_leader(among=others)


def block_messages_to_one_follower(cluster, load):
    leader, *others = cluster.roles()
    cluster.proxy.set(leader, others[0], hold=True)


def isolate_all(cluster, load):
    cluster.proxy.split(*([name] for name in cluster.nodes))
    until(lambda: cluster.leader() is None, "the leader steps down", pause_s=0.02)
    cluster.proxy.heal()


def delay_all_links(cluster, load):
    """Impatient clients time out and retry with their idempotency key, so some of them must get a replayed response."""
    for a, b in itertools.permutations(cluster.nodes, 2):
        cluster.proxy.set(a, b, delay_s=0.02 if a < b else 0.06)
    until(load.transactions.replayed, "a retry is answered with a replay", pause_s=0.05)


def throttle_one_link(cluster, load):
    leader, *others = cluster.roles()
    cluster.proxy.set(leader, others[0], rate=4000)


def break_connections(cluster, load):
    """Resets connections in the middle of a frame, flips bits, and finally leaves the leader's connections half open."""
    def total(kind):
        return sum(link[kind] for link in cluster.proxy.stats().values())

    names = list(cluster.nodes)
    for kind, damage in (("cut", {"reset": 1}), ("flipped", {"flip": 1})):
        goal = total(kind) + 6
        for a, b in itertools.permutations(names, 2):
            cluster.proxy.set(a, b, **damage)
        until(lambda: total(kind) >= goal, f"six chunks are {kind}", pause_s=0.05)
    leader, *others = cluster.roles()
    for other in others:
        cluster.proxy.half_open(leader, other)


def kill_leader_while_a_follower_lags(cluster, load):
    leader, *others = cluster.roles()
    cluster.proxy.split([leader, *others[1:]])
    load.writer.more(3)
    cluster.kill9(leader)
    for name in cluster.nodes:  # The messages that the proxy has held back are lost with their connections.
        cluster.proxy.kill(name, others[0])
    cluster.proxy.heal()


SCHEDULE = [kill_leader, kill_follower, pause_leader, pause_follower, transfer_leadership, isolate_leader, kill_all,
            delay_all_links, block_messages_to_leader, rolling_restart, block_messages_from_leader, break_connections,
            kill_leader_while_a_follower_lags, isolate_all]
LONG_SCHEDULE = SCHEDULE + [block_messages_to_one_follower, throttle_one_link]


def run_schedule(directory, count, faults, scale=1):
    with Cluster(directory, count, *PACE, proxied=True) as cluster, Workloads(cluster, SEED, scale) as load:
        for fault in faults:
            with load.fault(fault.__name__):
                fault(cluster, load)
            recover(cluster, load)
