"""Leadership follows the members' priorities and distances."""

import random

import pytest

from tests.support.cluster import STEADY, Cluster
from tests.support.node import until


def test_the_highest_priority_leads_and_the_lowest_is_elected_without_it(tmp_path):
    cluster = Cluster(tmp_path, 3, *STEADY)
    for name in "n1", "n2":
        cluster[name].flags += ["--leader-priority", "0"]
    with cluster:
        until(lambda: cluster.leader() == "n3", "the preferred node leads", pause_s=0.1)
        cluster.kill9("n3")
        assert cluster[cluster.wait_leader()].request("PUT", "/v1/kv/a", "1")[0] == 201


def test_leadership_leaves_a_distant_member(tmp_path):
    with Cluster(tmp_path, 3, "--heartbeat-ms", "200", "--election-timeout-ms", "3000", proxied=True) as cluster:
        far, *near = cluster.roles()
        for name in near:
            cluster.proxy.both(far, name, delay_s=0.05)
        until(lambda: cluster.leader() in near, "a near node leads", pause_s=0.2)
        until(lambda: "why=distant" in cluster[far].log_text(), "the old leader gives its reason")


@pytest.mark.campaign
@pytest.mark.timing
def test_leadership_leaves_a_distant_member_under_a_write_load(tmp_path):
    with Cluster(tmp_path, 3, proxied=True) as cluster:
        far, *near = cluster.roles()
        value = random.Random(1).randbytes(150_000)

        def has_measured():
            links = [link for member in cluster.wait_view()["members"] for link in member.get("links") or []]
            return sum(bool(link.get("rtt_ms")) for link in links) == 6

        def has_left_after_a_write():
            cluster.ask(far, "PUT", "/v1/kv/document", body=value)
            return "why=distant" in cluster[far].log_text()

        until(has_measured, "all round trips are known", pause_s=0.1)
        for name in near:
            cluster.proxy.both(far, name, delay_s=0.1)
        until(has_left_after_a_write, "the distant leader steps down", 60, 0.1)
        until(lambda: cluster.leader() in near, "a near node leads", pause_s=0.2)
