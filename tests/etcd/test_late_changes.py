"""Changes of the cluster that are delayed while their member is replaced."""

import pytest

from tests.cluster.test_late_requests import PATIENT, observer, observer_ids, read_stale, replace_observer, succeed
from tests.etcd.http2 import Connection, message
from tests.etcd.servers import EtcdCluster
from tests.support.node import until


@pytest.mark.parametrize("method", ["MemberRemove", "MemberPromote"])
def test_a_change_by_id_spares_a_new_member_of_the_same_name(tmp_path, method):
    with EtcdCluster(tmp_path, 3, *PATIENT, proxied=True) as cluster:
        leader, follower, _ = cluster.roles()
        succeed(cluster[leader], "POST", "/v1/cluster/members", observer("aaaa"))
        succeed(cluster[follower], "PUT", "/v1/kv/after", "before")

        # The leader lists the old member, but the follower gets that list only after the replacement.
        cluster.proxy.set(leader, follower, hold=True)
        with Connection(cluster[follower].etcd_port) as raw, cluster[follower].client() as writer:
            stream = raw.start(method, message(method, ID=0xAAAA))
            raw.ping()
            writer.send("PUT", "/v1/kv/after", "listed")
            until(lambda: read_stale(cluster[leader]) == "listed", "the leader has received both requests")
            replace_observer(cluster[leader])
            cluster.proxy.heal()
            status = raw.status(stream)
        assert observer_ids(cluster[leader]) == [0xBBBB]
        assert status == ("NOT_FOUND", "etcdserver: member not found")
