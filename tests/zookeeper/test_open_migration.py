"""`import-zookeeper` and `restore` warn when they bring ACLs into a cluster that does not enforce them on every port."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.admin import admin_token_flags
from tests.support.etcd_access import ADMIN, as_admin
from tests.zookeeper import wire
from tests.zookeeper.moving import coordd
from tests.zookeeper.servers import ZooKeeperNode

Start = Callable[..., ZooKeeperNode]
KAFKA = [(wire.ALL, "sasl", "kafka"), (wire.READ, "world", "anyone")]


def node_with(own_node: Start, acl: wire.Acl) -> ZooKeeperNode:
    node = own_node()
    with node.session() as session:
        session.call(wire.create("/app", acl=acl))
    return node


@pytest.mark.parametrize("acl", [wire.OPEN, KAFKA])
def test_a_cluster_without_access_control(own_node: Start, tmp_path: Path, acl: wire.Acl) -> None:
    target = own_node()
    assert ("--admin-token-file" in coordd(target, "import-zookeeper", node_with(own_node, acl).hosts)) == (acl == KAFKA)
    coordd(target, "backup", tmp_path / "backup")
    restore = "restore", tmp_path / "backup", "--data-dir"
    assert ("ACLs. Close the gap with --admin-token-file" in coordd(target, *restore, tmp_path / "open")) == (acl == KAFKA)
    assert "ACLs" not in coordd(target, *restore, tmp_path / "closed", *admin_token_flags(tmp_path, ADMIN))


@pytest.mark.parametrize("path, warns", [("/cluster", False), ("*", True), ("/znodes/app", True)])
def test_a_cluster_with_an_anonymous_policy(own_node: Start, tmp_path: Path, path: str, warns: bool) -> None:
    target = own_node(*admin_token_flags(tmp_path, ADMIN))
    as_admin(target, "PUT", "/v1/auth/policies/anonymous", {"rules": [{"path": path, "may": ["read", "manage"]}]})
    output = coordd(target, "import-zookeeper", node_with(own_node, KAFKA).hosts, "--token-file", tmp_path / "admin")
    assert ("warning: ACLs" in output) == ("policy anonymous" in output) == warns
