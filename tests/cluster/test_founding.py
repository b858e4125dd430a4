"""A cluster is founded once, by those who were named, in whatever order they come."""

import itertools

import pytest

from tests.cluster.conftest import PACE, hold, holds, works
from tests.support.cluster import STEADY, Cluster
from tests.support.cluster_state import agreed
from tests.support.node import until


@pytest.mark.parametrize("count", [pytest.param(3, marks=pytest.mark.campaign), 5])
def test_all_at_once(tmp_path, count):
    with Cluster(tmp_path, count, *STEADY) as cluster:
        view = agreed(cluster)
        assert [m["name"] for m in view["members"]] == cluster.founders
        assert len({m["id"] for m in view["members"]}) == count
        assert sorted(m["role"] for m in view["members"]) == ["follower"] * (count - 1) + ["leader"]
        works(cluster)


@pytest.mark.parametrize("order", [
    pytest.param(order, id="-".join(order), marks=() if order == ("n3", "n2", "n1") else pytest.mark.campaign)
    for order in list(itertools.permutations(["n1", "n2", "n3"]))[1:]])
def test_in_any_order(tmp_path, order):
    cluster = Cluster(tmp_path, 3, *PACE)
    try:
        for number, name in enumerate(order):
            cluster.launch(name)
            if number < 2:
                until(lambda: cluster.ask(name, "GET", "/readyz")[0] == 503, "it listens")
                until(lambda: "belongs to no cluster yet" in cluster[name].log_text(), "it says that it waits")
                assert cluster.ask(name, "POST", "/v1/locks/a/acquire?ttl=10s", timeout_s=60)[0] == 503
        agreed(cluster)
        works(cluster)
        cluster.end()
    finally:
        cluster.close()


@pytest.mark.parametrize("victim", ["n1", pytest.param("n2", marks=pytest.mark.campaign)])
def test_one_restarts_in_the_middle(tmp_path, victim):
    cluster = Cluster(tmp_path, 3, *PACE)
    try:
        cluster.launch(victim)
        until(lambda: "belongs to no cluster yet" in cluster[victim].log_text(), "it waits")
        cluster.kill9(victim)
        other = "n2" if victim == "n1" else "n1"
        cluster.launch(other, victim)
        until(lambda: cluster.ask(victim, "GET", "/readyz")[0] == 503, "it listens")
        cluster.kill9(victim)
        cluster.launch("n3", victim)
        agreed(cluster)
        works(cluster)
        cluster.end()
    finally:
        cluster.close()


@pytest.mark.parametrize("rounds", [2, pytest.param(6, marks=pytest.mark.campaign)])
def test_killed_all_while_it_is_founded(tmp_path, rounds):
    """Whatever was on their disks when the power went, they become one cluster."""
    cluster = Cluster(tmp_path, 3, *PACE)
    try:
        for round_ in range(rounds):
            cluster.launch()
            until(lambda: any("bootstrapping the cluster" in n.log_text() or "became leader" in n.log_text() or "following" in n.log_text()
                              or round_ == 0 for n in cluster.nodes.values()), "it goes on", pause_s=0.0005)
            cluster.kill9(*cluster.nodes)
        cluster.launch()
        agreed(cluster)
        works(cluster)
        cluster.end()
    finally:
        cluster.close()


def test_restarted_as_a_whole(quick):
    token = hold(quick, "n1", "kept")
    before = agreed(quick)
    quick.kill9(*quick.nodes)
    quick.launch()
    after = agreed(quick)
    assert after["cluster_id"] == before["cluster_id"] and after["term"] > before["term"]
    assert all(holds(quick, name, "kept", token) for name in quick.nodes)
    works(quick)
