"""An upgrade from the last release stops at its first node if that node would deny what the release has served."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.etcd.servers import EtcdNode
from tests.etcd.users import add_root
from tests.support.cluster import STEADY, Cluster, Member
from tests.support.node import until
from tests.support.releases import LAST_RELEASE, SHIPPED, SHIPPED_LEVEL, level, needs_released, run, swap
from tests.zookeeper import wire
from tests.zookeeper.servers import ZooKeeperNode

pytestmark = needs_released


class ThreePortsMember(ZooKeeperNode, EtcdNode, Member):
    pass


class ThreePortsCluster(Cluster):
    kind_of_member = ThreePortsMember


def enable_etcd_users(cluster: Cluster) -> None:
    add_root(cluster["n1"].gateway())


def set_acl(cluster: Cluster) -> None:
    with cluster["n1"].session() as session:
        session.call(wire.create("/kafka", acl=[(wire.ALL, "sasl", "kafka")]))


def secure_one_member(cluster: Cluster) -> None:
    (cluster.directory / "users").write_text("kafka:secret")
    cluster["n3"].flags += ["--zookeeper-users-file", str(cluster.directory / "users"), "--zookeeper-require-auth"]
    swap(cluster, "n3", LAST_RELEASE)


def listen_on_a_network(cluster: Cluster) -> None:
    flags = cluster["n1"].flags
    flags[flags.index("--etcd-listen") + 1] = f"0.0.0.0:{cluster['n1'].etcd_port}"
    swap(cluster, "n1", LAST_RELEASE)


@pytest.mark.parametrize("open_gap, ports", [(enable_etcd_users, "http"), (set_acl, "http,etcd"),
                                             (secure_one_member, "http,etcd,zookeeper"), (listen_on_a_network, "etcd")])
def test_the_first_node_names_the_step(tmp_path: Path, open_gap: Callable[[Cluster], None], ports: str) -> None:
    cluster = ThreePortsCluster(tmp_path, 3, *STEADY)
    with run(LAST_RELEASE, cluster.start):
        until(lambda: level(cluster, "n1") == SHIPPED_LEVEL - 1, "the level has risen")
        open_gap(cluster)
        token = cluster["n1"].request("POST", "/v1/locks/held/acquire?ttl=1h")[2]["token"]
        cluster.stop("n1")
        node = run(SHIPPED, cluster["n1"].launch)
        assert node.wait_exit() == 2 and f'--accept-access-gap {ports}"' in node.log_text()

        run(LAST_RELEASE, lambda: cluster.restart("n1"))
        for name in cluster.nodes:
            cluster[name].flags += ["--accept-access-gap", ports]
            swap(cluster, name, SHIPPED)
        until(lambda: level(cluster, "n1") == SHIPPED_LEVEL, "the level has risen again")
        assert [cluster["n1"].request("GET", f"/v1/{path}")[0] for path in ("kv", "znodes")] == [200, 200]
        assert cluster["n1"].request("POST", f"/v1/locks/held/renew?token={token}")[0] == 200
