"""Fixtures for the tests of ZooKeeper's protocol. README.md lists them."""

import itertools
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.cluster import STEADY
from tests.zookeeper.client import Client
from tests.zookeeper.servers import Endpoint, RealZooKeeper, ZooKeeperCluster, ZooKeeperNode
from tests.zookeeper.wire import create

root_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Endpoint]:
    kind = RealZooKeeper if os.environ.get("TEST_REAL_ZOOKEEPER") else ZooKeeperNode
    with kind(tmp_path_factory.mktemp("node")) as shared:
        yield shared


@pytest.fixture
def own_node(tmp_path: Path) -> Iterator[Callable[..., ZooKeeperNode]]:
    nodes: list[ZooKeeperNode] = []

    def start(*flags: str, kind: type = ZooKeeperNode, **options: Any) -> ZooKeeperNode:
        nodes.append(kind(tmp_path / f"node{len(nodes)}", *flags, **options).start())
        return nodes[-1]

    yield start
    for each in nodes:
        each.kill9()
    for each in nodes:
        each.check_log()


@pytest.fixture
def client(node: Endpoint) -> Iterator[Client]:
    with node.session() as session:
        yield session


@pytest.fixture
def root(client: Client) -> str:
    return client.call(create(f"/test-{next(root_numbers)}"))


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ZooKeeperCluster]:
    with ZooKeeperCluster(tmp_path, 3, *STEADY) as running:
        yield running


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ZooKeeperCluster]:
    with ZooKeeperCluster(tmp_path_factory.mktemp("cluster"), 3, *STEADY, "--zookeeper-request-mb", "4") as running:
        yield running


@pytest.fixture(scope="module")
def real_zookeeper(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealZooKeeper]:
    with RealZooKeeper(tmp_path_factory.mktemp("zookeeper"), "maxSessionTimeout=600000") as running:
        yield running
