"""All workloads run concurrently under the faults that need five nodes."""

import itertools
import time

import pytest

from tests.support.fault_schedule import LONG_SCHEDULE, kill_all, run_schedule


def kill_leader_and_follower(cluster, load):
    leader, *others = cluster.roles()
    cluster.kill9(leader, others[0])


def leave_leader_in_minority(cluster, load):
    leader, *others = cluster.roles()
    cluster.proxy.split([leader, others[0]], others[1:])


def bridge_two_halves(cluster, load):
    """Two pairs of nodes cannot reach each other, but both reach the fifth node."""
    leader, *others = cluster.roles()
    for a, b in itertools.product((leader, others[0]), others[2:]):
        cluster.proxy.both(a, b, hold=True)


def partition_pause_and_kill(cluster, load):
    leader, *others = cluster.roles()
    cluster.proxy.split([leader, others[0]], others[1:])
    cluster.pause(others[1])
    time.sleep(0.3)  # Requests pile up, because neither side has a quorum.
    cluster.proxy.heal()
    cluster.resume(others[1])
    cluster.kill9(leader)


SCHEDULE = [kill_leader_and_follower, leave_leader_in_minority, bridge_two_halves, partition_pause_and_kill, kill_all]


@pytest.mark.expects("outcome_unknown")
def test_five_nodes(tmp_path):
    run_schedule(tmp_path, 5, SCHEDULE)


@pytest.mark.campaign
@pytest.mark.expects("outcome_unknown")
def test_long_schedule_with_more_clients(tmp_path):
    run_schedule(tmp_path, 5, SCHEDULE + LONG_SCHEDULE, scale=2)
