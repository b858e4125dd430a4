"""The ACLs that `import-zookeeper` and `restore` bring into a cluster count on every port."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.zookeeper import wire
from tests.zookeeper.moving import coordd
from tests.zookeeper.servers import ZooKeeperNode

Start = Callable[..., ZooKeeperNode]
KAFKA = [(wire.ALL, "sasl", "kafka"), (wire.READ, "world", "anyone")]


@pytest.mark.parametrize("path", ["", "/app"])
@pytest.mark.parametrize("acl, status", [(wire.OPEN, 200), (KAFKA, 401)])
def test_an_anonymous_import_finishes_and_its_acls_count(own_node: Start, path: str, acl: wire.Acl, status: int) -> None:
    source, target = own_node(), own_node()
    with source.session() as session:
        session.pipeline([wire.create("/app"), wire.create("/app/a", acl=acl)])
        session.pipeline([wire.create(f"/app/b{number}", bytes(500_000)) for number in range(5)])
    coordd(target, "import-zookeeper", source.hosts + path)
    assert target.request("GET", "/v1/znodes/app/b4")[0] == status


def test_restore_warns_of_settings_that_the_node_would_refuse(own_node: Start, tmp_path: Path) -> None:
    node = own_node()
    coordd(node, "backup", tmp_path / "backup")
    restore = "restore", tmp_path / "backup", "--data-dir"
    assert "will refuse to start" in coordd(node, *restore, tmp_path / "open", "--zookeeper-listen", ":2181")
    assert "will refuse to start" not in coordd(node, *restore, tmp_path / "local")
