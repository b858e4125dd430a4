"""Members with different values of --suspend."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.cluster import STEADY, Cluster
from tests.support.node import until
from tests.support.stream import Stream
from tests.support.suspension import configure, diagnosed, is_suspended, suspend


@pytest.fixture(name="members", scope="module")
def configured_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    cluster = Cluster(tmp_path_factory.mktemp("cluster"), 3, *STEADY)
    for node in cluster.nodes.values():
        configure(node)
    with cluster:
        yield cluster


def test_a_follower_applies_what_it_would_not_propose(members: Cluster) -> None:
    leader, follower, other = members.roles()
    suspend(members[follower], "kv.put")
    assert is_suspended(members.ask(follower, "PUT", "/v1/kv/a"))
    assert members[leader].request("PUT", "/v1/kv/a", "1")[0] == 201
    assert members[follower].request("GET", "/v1/kv/a")[2] == "1"
    until(lambda: diagnosed(members[other]) == [f"{follower} has --suspend set for kv.put."], "the diagnosis", pause_s=0.05)
    suspend(members[follower], "")


def test_the_leader_rejects_what_a_follower_forwards(members: Cluster) -> None:
    leader, follower, _ = members.roles()
    suspend(members[leader], "counter.add,group.members")
    assert is_suspended(members.ask(follower, "POST", "/v1/counters/a/add", headers={"Idempotency-Key": "a"}))
    assert is_suspended(members.ask(follower, "GET", "/v1/groups/a/members"))
    suspend(members[leader], "")
    assert members[follower].request("POST", "/v1/counters/a/add")[2]["value"] == 1


@pytest.mark.parametrize("at_leader", [True, False])
def test_the_lock_of_a_closed_stream_is_released_after_the_suspension(members: Cluster, at_leader: bool) -> None:
    leader, follower, _ = members.roles()
    suspending, path = members[leader if at_leader else follower], f"/v1/locks/{at_leader}"
    with Stream(members[follower].port, f"{path}/hold", "ndjson", method="POST") as stream:
        assert stream.head()[0] == 200
        suspend(suspending, "lock.release")
    assert members[follower].request("POST", f"{path}/acquire?wait=1500ms")[0] == 423
    suspend(suspending, "")
    assert members[follower].request("POST", f"{path}/acquire?wait=50s")[0] == 201


def test_renewals_resume_after_a_failed_transfer_without_pulse(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, "--suspend", "pulse,due,journal.note,state.digest,lease.expire,history.*") as cluster:
        leader, follower, _ = cluster.roles()
        lease = cluster[leader].request("POST", "/v1/leases?ttl=1h")[2]["lease"]
        cluster.pause(follower)
        assert cluster.ask(leader, "POST", f"/v1/cluster/transfer?to={follower}", 60)[0] == 503
        assert cluster[leader].request("POST", f"/v1/leases/{lease}/renew")[0] == 200
        cluster.resume(follower)
