"""Fixtures for the tests of the etcd v3 API. README.md lists them."""

import functools
import itertools
import os
import shutil

import pytest

from tests.etcd.servers import EtcdCluster, EtcdNode, RealEtcd
from tests.etcd.small_node import SmallNode
from tests.support.cluster import STEADY

prefix_numbers = itertools.count(1)


def start_real_etcd(directory):
    if not shutil.which("etcd"):
        pytest.skip("etcd is not installed")
    return RealEtcd(directory)


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    """One node for all tests of a file. With TEST_REAL_ETCD=1 it is a real etcd, which checks the tests themselves."""
    if os.environ.get("TEST_REAL_ETCD"):
        etcd = start_real_etcd(tmp_path_factory.mktemp("etcd"))
        yield etcd
        etcd.close()
    else:
        with EtcdNode(tmp_path_factory.mktemp("node")) as shared:
            yield shared


@pytest.fixture
def own_node(tmp_path):
    """Returns a function that starts a node with the given flags, for this test only."""
    nodes = []

    def start(*flags, kind=EtcdNode, **options):
        nodes.append(kind(tmp_path / f"node{len(nodes)}", *flags, **options).start())
        return nodes[-1]

    yield start
    for each in nodes:
        each.kill9()
        each.check_log()


@pytest.fixture
def small_node(own_node):
    """Like own_node, for a node with 384 MiB of memory."""
    return functools.partial(own_node, kind=SmallNode)


@pytest.fixture
def client(node):
    """A gRPC client of the shared node."""
    with node.grpc() as connection:
        yield connection


@pytest.fixture
def gateway(node):
    """A JSON client of the shared node."""
    return node.gateway()


@pytest.fixture(params=["grpc", "gateway"])
def any_client(request, node):
    """Runs the test once for each transport."""
    with getattr(node, request.param)() as connection:
        yield connection


@pytest.fixture
def prefix():
    """A key prefix that no other test uses."""
    return b"/test-%d/" % next(prefix_numbers)


@pytest.fixture
def cluster(tmp_path):
    """Three ready nodes for this test only. The leader does not change by itself."""
    with EtcdCluster(tmp_path, 3, *STEADY) as running:
        yield running


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    """Three nodes for all tests of a file. A test that stops a node must restart it."""
    with EtcdCluster(tmp_path_factory.mktemp("cluster"), 3, *STEADY) as running:
        yield running


@pytest.fixture(scope="module")
def real_etcd(tmp_path_factory):
    etcd = start_real_etcd(tmp_path_factory.mktemp("etcd"))
    yield etcd
    etcd.close()
