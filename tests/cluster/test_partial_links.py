"""Members that reach the leader, but not each other."""

from tests.cluster.conftest import PACE
from tests.support.cluster import STEADY, Cluster
from tests.support.node import until


def test_a_voter_that_reaches_only_the_leader_counts_after_a_restart(tmp_path):
    with Cluster(tmp_path, 5, *PACE, proxied=True) as cluster:
        middle, left, right, *down = cluster.roles()
        cluster.kill9(*down)
        cluster.proxy.both(left, right, hold=True)
        cluster.kill9(left)
        cluster.restart(left, ready=False)
        until(lambda: cluster.ask(middle, "PUT", "/v1/kv/k", body="1")[0] in (200, 201), "a write succeeds")


def test_members_report_their_links(tmp_path):
    with Cluster(tmp_path, 3, *STEADY, proxied=True) as cluster:
        leader, left, right = cluster.roles()

        def link():
            return next((each for each in cluster.member(left, right)["links"] if each["to"] == right), {})

        def await_metric(name, value):
            until(lambda: f'coordd_peer_{name}{{to="{right}"}} {value}\n' in cluster[left].request("GET", "/metrics")[2], name)

        until(lambda: link().get("rtt_ms"), "the round trip is known")
        before = link()
        assert before["connected"] and before["restarts"] == 0
        cluster.proxy.both(left, right, hold=True)
        until(lambda: link().get("connected") is False and link()["rtt_ms"] is None, "the link is missing")
        await_metric("connected", 0)
        verdict = cluster[left].request("GET", f"/v1/cluster/can-stop?node={leader}")[2]
        assert not verdict["can_stop"]
        assert verdict["reason"].endswith((f"{left} cannot reach {right}", f"{right} cannot reach {left}"))
        cluster.proxy.heal()
        until(lambda: link().get("reconnections", 0) > before["reconnections"], "the link is back")
        assert link()["sent_packets"] >= before["sent_packets"]
        cluster.kill9(right)
        until(lambda: cluster.member(right, leader)["links"] == [], "the report of a dead member is not shown")
        cluster.restart(right)
        await_metric("restarts_total", 1)
