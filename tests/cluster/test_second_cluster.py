"""Emptied members of a grown cluster start no second cluster. If they have started one, it gives way."""

import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.cluster.conftest import hold, holds, refused, works
from tests.support.backups import coordd, put
from tests.support.cluster import STEADY, Cluster
from tests.support.node import Client, Node, until

CLAIMED = "another cluster has a quorum and claims this node"


@contextmanager
def grown(directory: Path, founders: int, size: int, has_list: bool = True) -> Iterator[tuple[Cluster, int]]:
    """Yields a cluster whose later members have --join, and the token of its lock `job`."""
    cluster = Cluster(directory, founders, *STEADY)
    if not has_list:
        cluster.make("n1")
    with cluster:
        for number in range(founders + 1, size + 1):
            cluster.join(f"n{number}", "n1")
        all_vote(cluster)
        token = hold(cluster, "n1", "job")
        put(cluster["n1"], "order", "paid")
        serve_the_data(cluster, token)
        yield cluster, token


def all_vote(cluster: Cluster) -> None:
    def voters(name: str) -> set[str]:
        members = (cluster.view(name) or {"members": []})["members"]
        return {member["name"] for member in members if member["role"] in ("leader", "follower") and member["healthy"]}

    names = set(cluster.running())
    until(lambda: all(voters(name) == names for name in names), "all vote", pause_s=0.05)


def serve_the_data(cluster: Cluster, token: int) -> None:
    all_vote(cluster)
    for name in cluster.running():
        assert cluster[name].request("GET", "/v1/kv/order")[2] == "paid" and holds(cluster, name, "job", token)


def empty(cluster: Cluster, *names: str) -> None:
    cluster.kill9(*names)
    for name in names:
        shutil.rmtree(cluster[name].data)


def rejoin(cluster: Cluster, *names: str) -> None:
    cluster.kill9(*names)
    for name in names:
        coordd("recover", "--rejoin", "--data-dir", cluster[name].data)


def rejects(cluster: Cluster, name: str, why: str) -> None:
    def is_explained() -> bool:
        status, _, problem = cluster.ask(name, "GET", "/v1/kv/order")
        return status == 503 and why in problem["detail"]

    until(is_explained, f"{name} responds with '{why}'", pause_s=0.02)
    assert refused(cluster, name, "other")[0] == 503
    until(lambda: cluster.ask(name, "GET", "/readyz")[0] == 503, f"{name} is not ready", pause_s=0.02)


def problems(cluster: Cluster, name: str, code: str) -> dict[str, str]:
    return {each["member"]: each["detail"] for each in cluster.wait_view(name)["problems"] if each["code"] == code}


def test_every_member_of_a_recovered_cluster_calls_the_former_members(tmp_path: Path) -> None:
    with grown(tmp_path, 1, 4) as (cluster, token):
        cluster.kill9(*cluster.nodes)
        coordd("recover", "--data-dir", cluster["n3"].data)
        empty(cluster, "n1", "n2", "n4")
        cluster.restart("n3")
        cluster.launch("n2", "n4")  # Their --join leads to n1, which is down.
        serve_the_data(cluster, token)
        for name in "n2", "n4":
            until((cluster[name].data / "former-members").exists, f"{name} knows of n1")
        cluster.kill9(*cluster.nodes)
        cluster.launch("n2", "n4")
        cluster.wait_ready()
        cluster.launch("n1")
        cluster.wait_ready("n1")
        cluster.launch("n3")
        serve_the_data(cluster, token)

        # A member that the operator removes is free to start a cluster of its own.
        for name in cluster.nodes:
            file = cluster[name].data / "former-members"
            until(lambda file=file: not file.exists() or cluster.address("n1").encode() not in file.read_bytes(), "n1 is dropped")
        until(lambda: cluster["n2"].request("DELETE", "/v1/cluster/members/n1")[0] in (200, 404), "n1 is removed", pause_s=0.05)
        empty(cluster, "n1")
        cluster.restart("n1")
        assert [member["name"] for member in cluster.wait_view("n1")["members"]] == ["n1"]


def test_a_first_node_without_a_list_rejoins_after_losing_its_disk(tmp_path: Path) -> None:
    with grown(tmp_path, 1, 3, has_list=False) as (cluster, token):
        empty(cluster, "n1")
        cluster.launch("n1")
        serve_the_data(cluster, token)


def test_the_first_node_stops_serving_when_its_cluster_returns(tmp_path: Path) -> None:
    with grown(tmp_path, 1, 3) as (cluster, token):
        cluster.kill9(*cluster.nodes)
        empty(cluster, "n1")
        cluster.restart("n1")
        hold(cluster, "n1", "job")
        with Client(cluster.ports["n1"]) as waiter:
            waiter.connection.request("POST", "/v1/locks/job/acquire?ttl=1m&wait=10m")
            until(lambda: cluster["n1"].request("GET", "/v1/locks/job")[2]["waiters"], "the client waits", pause_s=0.02)
            cluster.launch("n2", "n3")
            rejects(cluster, "n1", CLAIMED)
            assert waiter.connection.getresponse().status in (503, 504)
        assert "coordd recover --rejoin" in cluster["n1"].log_text() and holds(cluster, "n2", "job", token)
        until(lambda: "n1" in problems(cluster, "n1", "cluster_split"), "the diagnosis", pause_s=0.05)
        coordd("backup", tmp_path / "saved", "--endpoints", f"http://127.0.0.1:{cluster.ports['n1']}")

        cluster.kill9(*cluster.nodes)
        cluster.launch("n1")
        rejects(cluster, "n1", CLAIMED)
        rejoin(cluster, "n1")
        cluster.launch()
        serve_the_data(cluster, token)


def test_founders_that_started_too_early_give_way_to_the_recovered_member(tmp_path: Path) -> None:
    with grown(tmp_path, 3, 5) as (cluster, token):
        cluster.kill9(*cluster.nodes)
        coordd("recover", "--data-dir", cluster["n4"].data)
        empty(cluster, *cluster.founders)
        rejoin(cluster, "n5")
        cluster.launch(*cluster.founders, "n5")
        cluster.wait_ready(*cluster.founders)
        assert cluster["n1"].request("GET", "/v1/kv/order")[0] == 404
        rejects(cluster, "n5", "waiting for its cluster")  # It does not join the empty one.
        cluster.restart("n4")
        for name in cluster.founders:
            rejects(cluster, name, CLAIMED)
        cluster.wait_ready("n5")
        assert holds(cluster, "n4", "job", token) and holds(cluster, "n5", "job", token)
        for name in cluster.founders:
            rejoin(cluster, name)
            cluster.restart(name)
        serve_the_data(cluster, token)


@pytest.mark.parametrize("size, stale", [(3, ["n3"]), pytest.param(5, ["n4", "n5"], marks=pytest.mark.campaign)])
def test_stale_members_do_not_stop_a_cluster_that_was_recreated(tmp_path: Path, size: int, stale: list[str]) -> None:
    with grown(tmp_path, 1, size) as (cluster, _):
        cluster.kill9(*cluster.nodes)
        empty(cluster, "n1")
        cluster.restart("n1")
        cluster.launch(*stale)
        for name in stale:
            until(lambda name=name: "another cluster" in cluster[name].log_text(), f"{name} meets n1")
            rejects(cluster, name, "voters can be reached")
        cluster.kill9(*stale)
        works(cluster)


def test_a_node_of_another_cluster_is_not_claimed_for_its_name_alone(tmp_path: Path) -> None:
    """The other cluster has the same secret. Its n3 has received the address of this cluster's n4."""
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        cluster.join("n4", "n1", "--observer")
        cluster.wait_ready("n4")
        cluster.make_leader("n1")
        cluster.kill9("n3", "n4")
        flags = "--name", "n3", "--cluster-secret-file", str(cluster.secret)
        with Node(tmp_path / "other", *flags) as other:
            put(other, "order", "paid")
        with Node(tmp_path / "other", *flags, "--peer-listen", cluster.address("n4")) as other:
            until(lambda: "a node of another cluster" in other.log_text(), "the clusters meet")
            assert other.request("GET", "/v1/kv/order")[2] == "paid" and CLAIMED not in other.log_text()


def test_a_node_that_had_a_cluster_of_its_own_follows_the_advice_to_rejoin(tmp_path: Path) -> None:
    """The package starts a single-node cluster, which is still there when the operator sets --join."""
    with Cluster(tmp_path, 1, *STEADY) as cluster:
        token = hold(cluster, "n1", "job")
        put(cluster["n1"], "order", "paid")
        cluster.make("n2")
        cluster.restart("n2")
        cluster.stop("n2")
        cluster.join("n2", "n1")
        until(lambda: "coordd recover --rejoin" in cluster["n2"].log_text(), "the advice")
        rejoin(cluster, "n2")
        cluster.restart("n2")
        serve_the_data(cluster, token)


def test_the_diagnosis_gives_the_line_that_ends_the_risk(tmp_path: Path) -> None:
    with grown(tmp_path, 1, 3) as (cluster, _):
        line = ",".join(sorted(f"{name}={cluster.address(name)}" for name in cluster.nodes))

        def advised() -> dict[str, str]:
            return {name: ",".join(sorted(re.split("Set: initial-cluster = ", detail)[1].split(",")))
                    for name, detail in problems(cluster, "n2", "bootstrap_risk").items()}

        until(lambda: advised() == {"n1": line}, "the diagnosis names n1", pause_s=0.05)
        until(lambda: cluster.wait_view("n2")["status"] == "healthy" and advised(), "the status is unaffected", pause_s=0.05)
        assert line.split(",")[2] in coordd("doctor", "--endpoints", f"http://127.0.0.1:{cluster.ports['n2']}")
        cluster.stop("n1")
        cluster.make("n1", "--initial-cluster", line)
        cluster.restart("n1")
        all_vote(cluster)
        until(lambda: not advised(), "the risk has ended", pause_s=0.05)


def test_the_only_voter_is_advised_to_join_its_observer(tmp_path: Path) -> None:
    with Cluster(tmp_path, 1, *STEADY) as cluster:
        cluster.join("n2", "n1", "--observer")
        risks = until(lambda: problems(cluster, "n1", "bootstrap_risk"), "the diagnosis", pause_s=0.05)
        assert list(risks) == ["n1"] and risks["n1"].endswith(f"join = {cluster.address('n2')}")


def test_a_claimed_node_does_not_keep_a_newcomer_serving(tmp_path: Path) -> None:
    with grown(tmp_path, 1, 3) as (cluster, token):
        cluster.kill9(*cluster.nodes)
        empty(cluster, "n1")
        cluster.restart("n1")
        cluster.join("n4", "n1")
        all_vote(cluster)
        assert cluster["n4"].request("GET", "/v1/kv/order")[0] == 404
        cluster.launch("n2", "n3")
        rejects(cluster, "n1", CLAIMED)
        until(lambda: cluster.ask("n4", "GET", "/v1/kv/order")[0] == 503, "n4 stops serving", limit_s=40, pause_s=0.05)
        assert cluster.ask("n4", "POST", "/v1/locks/job/acquire", timeout_s=30)[0] in (503, 504)
        assert holds(cluster, "n2", "job", token)
