"""Schedules on three nodes whose leaders die: each nominal time is met once, by whoever leads."""

import pytest

from tests.support.node import until
from tests.support.schedule_runs import check_runs, create_schedule, look

pytestmark = pytest.mark.campaign  # The full tier checks schedules in test_faults.py.


def test_each_second_is_met_once_whoever_leads(quick):
    cluster = quick
    made = create_schedule(cluster)
    for _ in range(4):
        leader = cluster.wait_leader()
        other = cluster.followers()[0]
        before = look(cluster, other)["counts"]["fired"]
        until(lambda node=other, fired=before: look(cluster, node)["counts"]["fired"] > fired, "it fires")
        cluster.kill9(leader)
        cluster.wait_leader(but=leader)
        cluster.restart(leader)
        cluster.wait_ready()
    check_runs(cluster, made)
