"""Large znodes and large multis, also on nodes with little memory and with different settings."""

import os
import random
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.access import ADMIN
from tests.support.admin import admin_token_flags
from tests.support.cluster import STEADY
from tests.support.full_disk import figure
from tests.support.mounts import founding, mounted
from tests.support.node import binary, until
from tests.zookeeper.client import Client
from tests.zookeeper.servers import ZooKeeperCluster, ZooKeeperMember, ZooKeeperNode
from tests.zookeeper.wire import Error, auth, check, create, delete, get_data, multi, set_data

Start = Callable[..., ZooKeeperNode]
MIB = 2**20
LARGEST = random.Random(1).randbytes(4 * MIB)
RAISED = "--zookeeper-request-mb", "4"


def with_memory(mib: int) -> tuple:
    return () if os.environ.get("TEST_SANITIZE") else ("prlimit", f"--data={mib * MIB}", "--core=0")


class SmallMember(ZooKeeperMember):
    launcher = with_memory(256)


class MixedCluster(ZooKeeperCluster):
    """Only n2 accepts large requests."""

    kind_of_member = SmallMember

    def __init__(self, directory: Path, *flags: str) -> None:
        super().__init__(directory, 3, *STEADY, *flags)
        self.make("n2", *founding(self), *RAISED).launcher = with_memory(512)


def holds_largest(node: ZooKeeperNode, path: str) -> bool:
    with node.session() as client:
        return client.call(get_data(path))[0] == LARGEST


@pytest.mark.parametrize("size", [40_000, pytest.param(300_000, marks=pytest.mark.campaign)])
def test_a_multi_deletes_a_thousand_znodes_as_deleteall_does(own_node: Start, size: int) -> None:
    paths = [f"/{number}" for number in range(1000)]
    with own_node(kind=SmallMember).session() as client:
        client.pipeline([create(path, LARGEST[:size]) for path in paths], window=20)
        assert client.call(multi(*map(delete, paths), check("/absent")))[-1] == Error.NO_NODE
        assert len(client.call(get_data(paths[-1]))[0]) == size
        assert set(client.call(multi(*map(delete, paths)))) == {None}


@pytest.mark.campaign
def test_a_multi_may_fill_a_default_frame_with_short_parts(client: Client) -> None:
    paths = [f"/{number:x}" for number in range(47_000)]
    for start in range(3):
        client.call(multi(*map(create, paths[start::3])))
    assert set(client.call(multi(*map(delete, paths)))) == {None}


@pytest.mark.parametrize("flags, limit", [((), MIB), (("--zookeeper-request-mb", "2"), 2 * MIB), (RAISED, 4 * MIB)])
def test_the_setting_limits_the_data(own_node: Start, flags: tuple, limit: int) -> None:
    node = own_node(*flags)
    with node.session() as client:
        replies = client.pipeline([create("/a", bytes(limit + 1)), create("/a", bytes(limit))])
        assert [reply.error for reply in replies] == [Error.BAD_ARGUMENTS, Error.OK]
        assert client.reply(multi(*[set_data("/a", bytes(limit))] * 2)).error == Error.BAD_ARGUMENTS
    assert "--zookeeper-request-mb" in node.log_text() and figure(node, "zookeeper_data_max_bytes") == limit


@pytest.mark.skipif(not SmallMember.launcher, reason="sanitizers need more memory")
def test_the_setting_needs_memory(tmp_path: Path) -> None:
    node = SmallMember(tmp_path, *RAISED)
    node.launch()
    assert node.wait_exit() == 1 and "needs 512 MiB of memory, but this node has 256 MiB" in node.log_text()


def test_a_large_znode_passes_access_control_and_the_log(own_node: Start, tmp_path: Path) -> None:
    node = own_node(*RAISED, *admin_token_flags(tmp_path, ADMIN))
    with node.session() as client:
        client.call(auth(f"ann:{ADMIN}"))
        client.call(create("/a", LARGEST))
    node.kill9()
    with node.start().session() as client:
        client.call(auth(f"ann:{ADMIN}"))
        assert len(client.call(get_data("/a"))[0]) == len(LARGEST)


def test_nodes_with_the_default_replicate_and_restore_large_znodes(own_node: Start, tmp_path: Path) -> None:
    with MixedCluster(tmp_path, "--log-keep-mb", "0") as cluster:
        cluster.make_leader("n1")
        with cluster["n2"].session() as client:
            client.call(create("/a", LARGEST))
            client.call(create("/compressible", bytes(len(LARGEST))))
            assert holds_largest(cluster["n1"], "/a") and holds_largest(cluster["n3"], "/a")
            for _ in range(6):
                client.call(set_data("/a", LARGEST))
        cluster.join("n4", "n1")
        cluster.wait_ready("n4")
        assert holds_largest(cluster["n4"], "/a") and "installed a snapshot" in cluster["n4"].log_text()
        subprocess.run([binary(), "backup", tmp_path / "backup", "--endpoints", f"http://127.0.0.1:{cluster['n1'].port}"],
                       check=True, timeout=120)
    subprocess.run([binary(), "restore", tmp_path / "backup", "--data-dir", tmp_path / "restored"], check=True, timeout=120)
    assert holds_largest(own_node(data=tmp_path / "restored"), "/a")


@pytest.mark.campaign
@pytest.mark.parametrize("leader", ["n1", "n2"])
def test_the_most_expensive_requests_stop_no_small_node(tmp_path: Path, leader: str) -> None:
    def write(number: int) -> None:
        with cluster["n2"].session() as writer:
            writer.call(create(f"/large-{number}", LARGEST))
            assert len(writer.call(get_data(f"/large-{number}"))[0]) == len(LARGEST)

    with MixedCluster(tmp_path) as cluster, ThreadPoolExecutor(8) as pool:
        cluster.make_leader(leader)
        list(pool.map(write, range(8)))
        with cluster["n2"].session() as client:
            assert client.reply(multi(*[check("/")] * 200_000)).error == Error.BAD_ARGUMENTS
            assert Error.MARSHALLING in client.call(multi(*[set_data("/", bytes(20))] * 100_000))
            assert client.call(multi(*(create(f"/{number}", b"x") for number in range(78_000))))[0] == "/0"
            assert client.reply(create("/acl", acl=[(1, "", "")] * 350_000)).error == Error.BAD_ARGUMENTS
        assert all(holds_largest(node, "/large-0") for node in cluster.nodes.values())


@pytest.mark.campaign
def test_a_disk_that_large_znodes_have_filled_recovers(tmp_path: Path) -> None:
    with (mounted(tmp_path / "disk", "128m") as disk, ZooKeeperNode(tmp_path, *RAISED, data=disk / "data") as node,
          node.session() as client):
        count = 0
        while not (error := client.reply(create(f"/{count}", LARGEST)).error):
            count += 1
        assert error == Error.QUOTA_EXCEEDED
        client.call(multi(*(delete(f"/{number}") for number in range(count))))
        until(lambda: not client.reply(create("/0", LARGEST)).error, "the node accepts writes", pause_s=0.2)
