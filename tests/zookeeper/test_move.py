"""`coordd import-zookeeper` and `coordd convert --to zookeeper`, with a real ZooKeeper."""

import contextlib
import random
import re
import select
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support.authority import Authority, client_context
from tests.support.cluster import free_ports
from tests.support.mounts import mounted
from tests.support.node import binary, until
from tests.support.sandbox import Sandbox
from tests.zookeeper import wire
from tests.zookeeper.client import PATIENCE_S, Client
from tests.zookeeper.moving import coordd, environment, tree
from tests.zookeeper.servers import SUPERUSER, Endpoint, RealZooKeeper, ZooKeeperNode
from tests.zookeeper.wire import ADMIN, ALL, OPEN, READ, Error, Mode, create

OWNER = "owner:secret"
PRIVATE = [(ALL, "digest", wire.digest_id(OWNER))]
NewNode = Callable[..., ZooKeeperNode]


def owner(server: Endpoint) -> Client:
    client = server.session(timeout_ms=600_000)
    client.call(wire.auth(OWNER))
    return client


def write(client: Client, *requests: wire.Request) -> None:
    assert not any(reply.error for reply in client.pipeline(requests))


@pytest.fixture
def source(real_zookeeper: RealZooKeeper) -> Iterator[Client]:
    """A client of ZooKeeper, whose znodes are deleted afterwards."""
    with owner(real_zookeeper) as client:
        yield client
    with owner(real_zookeeper) as client:
        write(client, *(wire.delete(path) for path in reversed(tree(client)) if path.split("/")[1] not in ("", "zookeeper")))


class LowZxids(ZooKeeperNode, Sandbox):
    """A sandbox begins at index 1, so an import must raise its zxids."""


class OldZooKeeper(RealZooKeeper):
    program = "old-zookeeper"


class PausedImport:
    """An import that reads through a relay. It has sent a first batch, and waits to read the last znode."""

    LAST = "/a/b/c/last"

    def __init__(self, stack: contextlib.ExitStack, server: Endpoint, target: ZooKeeperNode, connections: int = 1,
                 stop_at: bytes = LAST.encode(), root: str = "", options: tuple[str, ...] = ()) -> None:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(PATIENCE_S)
        self.process = stack.enter_context(subprocess.Popen(
            [binary(), "import-zookeeper", f"127.0.0.1:{listener.getsockname()[1]}{root}", *options], env=environment(target),
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        stack.callback(self.process.kill)
        self.target = target
        for _ in range(connections):
            self.near = stack.enter_context(listener.accept()[0])
            self.far = stack.enter_context(socket.create_connection(("127.0.0.1", server.zookeeper_port)))
            self.held = self.relay(stop_at)
        assert self.held, self.process.stdout.read()

    def advance(self, stop_at: bytes) -> None:
        self.far.sendall(self.held)
        self.held = self.relay(stop_at)
        assert self.held, self.process.stdout.read()

    def relay(self, stop_at: bytes = b"") -> bytes:
        while True:
            sender = select.select([self.near, self.far], [], [], PATIENCE_S)[0][0]
            data = sender.recv(65536)
            if not data or (stop_at and stop_at in data):
                return data
            (self.far if sender is self.near else self.near).sendall(data)

    def resume(self, status: int) -> str:
        self.far.sendall(self.held)
        self.relay()
        return self.wait(status)

    def wait(self, status: int) -> str:
        self.near.close()
        output = self.process.communicate(timeout=PATIENCE_S)[0]
        assert self.process.returncode == status, output
        return output


PAUSING_TREE = create("/early"), create("/a", bytes(500_000)), create("/a/b"), create("/a/b/c"), create(PausedImport.LAST)


@pytest.fixture
def paused(source: Client, real_zookeeper: RealZooKeeper, own_node: NewNode) -> Iterator[PausedImport]:
    write(source, *PAUSING_TREE)
    with contextlib.ExitStack() as stack:
        yield PausedImport(stack, real_zookeeper, own_node())


def assert_rejects_sessions(node: ZooKeeperNode) -> None:
    with pytest.raises(ConnectionError):
        node.connect()


def assert_same_tree(first: Endpoint, second: Endpoint) -> None:
    with owner(first) as one, owner(second) as other:
        assert tree(one) == tree(other)


def test_a_tree_moves_in_and_back(source: Client, real_zookeeper: RealZooKeeper, own_node: NewNode, tmp_path: Path) -> None:
    write(source, wire.set_data("/", b"root"), create("/null", None), create("/empty"), create("/zookeeper/extra"),
          create('/ü "%?#\\', bytes(range(256))), create("/large", b"\1" * 1_048_000), create("/" + "p" * 4095),
          create("/private", b"1", acl=PRIVATE), wire.set_data("/private", b"2"),
          wire.set_acl("/private", [*PRIVATE, (0, "world", "anyone"), (READ, "ip", "192.0.2.0/24"), (READ, "x509", "CN=a")]),
          *(create("/deep" * depth) for depth in range(1, 30)), create("/queue"), create("/queue-2"),
          *[create("/queue/n", mode=Mode.SEQUENTIAL)] * 600, wire.delete("/queue/n0000000599"),
          create("/queue/lock", mode=Mode.EPHEMERAL))
    node = own_node("--zookeeper-timeout-max", "10m", "--accept-access-gap", "http")
    output = coordd(node, "import-zookeeper", f"127.0.0.1:{free_ports(1)[0]},{real_zookeeper.hosts}",
                    "--source-auth-file", "-", stdin=f"\ufeff{SUPERUSER}\r\n\r\n")
    assert "znodes so far" in output and "/queue/lock is ephemeral" in output and "Ephemeral znodes left out: 1." in output
    with owner(node) as client, owner(real_zookeeper) as original:
        assert tree(client) == without_lock(tree(original))
        name, stat = client.call(create("/queue/n", mode=Mode.SEQUENTIAL, stat=True))
        assert name == "/queue/n0000000601" and stat.czxid > source.zxid
        write(client, create("/container", mode=Mode.CONTAINER), create("/container/a"),
              create("/queue/lock", mode=Mode.EPHEMERAL), create("/lasting", mode=Mode.TTL, ttl_ms=86_400_000),
              wire.multi(create("/ttl", mode=Mode.TTL, ttl_ms=1), create("/ttl/a")))
        expected = without_lock(tree(client))
        coordd(node, "backup", tmp_path / "backup")
    with node.reattach(source) as stale:
        assert stale.timeout_ms == 0

    (tmp_path / "back").mkdir()
    output = coordd(node, "convert", tmp_path / "backup", tmp_path / "back" / "data", "--to", "zookeeper")
    assert f"Wrote {len(expected)} znodes" in output and "ephemeral znodes (1)" in output and "extendedTypesEnabled" in output
    with RealZooKeeper(tmp_path / "back", cleanup_ms=100) as back, owner(back) as returned, back.session() as stranger:
        assert tree(returned) == expected
        name, stat = returned.call(create("/queue/n", mode=Mode.SEQUENTIAL, stat=True))
        assert name == "/queue/n0000000603" and stat.czxid > client.zxid
        assert stranger.reply(wire.get_data("/private")).error == Error.NO_AUTH
        write(returned, wire.delete("/container/a"), wire.delete("/ttl/a"))
        until(lambda: {"container", "ttl", "lasting"} & set(returned.call(wire.get_children("/"))) == {"lasting"},
              "ZooKeeper deletes the empty container and the expired znode", pause_s=0.05)


def without_lock(znodes: dict[str, tuple]) -> dict[str, tuple]:
    """An ephemeral znode that is left out counts as deleted."""
    del znodes["/queue/lock"]
    data, stat, acl = znodes["/queue"]
    return znodes | {"/queue": (data, stat._replace(cversion=stat.cversion + 1, children=stat.children - 1), acl)}


@pytest.mark.parametrize("change, named", [
    (wire.set_data("/early", b"1"), "/early"), (wire.set_acl("/early", OPEN + PRIVATE), "an ACL"), (wire.delete("/early"), "/"),
    (create("/a/new"), "/a"), (wire.delete(PausedImport.LAST), PausedImport.LAST)])
def test_a_change_fails_the_import(paused: PausedImport, source: Client, change: wire.Request, named: str) -> None:
    source.call(change)
    assert f"the source changed during the import ({named})" in paused.resume(status=1)
    assert_rejects_sessions(paused.target)


@pytest.mark.parametrize("change", [wire.set_data(PausedImport.LAST, b"1"), wire.delete(PausedImport.LAST)])
def test_a_change_between_the_two_reads_of_a_znode_fails_the_import(paused: PausedImport, source: Client,
                                                                    change: wire.Request) -> None:
    paused.advance(PausedImport.LAST.encode())
    source.call(change)
    assert f"the source changed during the import ({PausedImport.LAST})" in paused.resume(status=1)


def test_data_is_read_in_batches(source: Client, real_zookeeper: RealZooKeeper, own_node: NewNode) -> None:
    def requests() -> int:
        return int(real_zookeeper.word("srvr").partition("Received: ")[2].split()[0])

    write(source, *(create(f"/{parent}{child}", b"data") for parent in range(1500) for child in ("", "/child")))
    node, before = own_node(), requests()
    coordd(node, "import-zookeeper", real_zookeeper.hosts)
    assert requests() - before < 3000 + 200  # Each znode needs one request for its ACL.
    assert_same_tree(node, real_zookeeper)


def test_batches_of_large_znodes_stay_small(own_node: NewNode) -> None:
    """The source is a coordd node, which rejects a read whose reply exceeds 16 MiB."""
    server, node = own_node("--zookeeper-timeout-max", "10m"), own_node()
    with owner(server) as client, contextlib.ExitStack() as stack:
        write(client, *PAUSING_TREE, *(create(f"/{each}", bytes([each]) * 1_000_000) for each in range(18)))
        paused = PausedImport(stack, server, node)
        client.call(wire.multi(create("/early/a"), wire.delete("/early/a")))
        assert "the source changed during the import (/early)" in paused.resume(status=1)  # The second walk has read them.
    coordd(node, "import-zookeeper", server.hosts)
    assert_same_tree(node, server)


def test_a_large_znode_is_sent_in_pieces(own_node: NewNode) -> None:
    server, node = (own_node("--zookeeper-request-mb", "4") for _ in range(2))
    with owner(server) as client:
        for size in (1 << 20) + 1, (3 << 20) + 5, 4 << 20:
            client.call(create(f"/{size}", random.Random(size).randbytes(size)))
    output = coordd(own_node("--zookeeper-request-mb", "2"), "import-zookeeper", server.hosts, "--check", status=1)
    assert "--zookeeper-request-mb" in output and "Problems: 2." in output
    assert "Imported 5 znodes" in coordd(node, "import-zookeeper", server.hosts)
    assert_same_tree(node, server)


def test_a_large_znode_moves_back(own_node: NewNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node, data = own_node("--zookeeper-request-mb", "4"), bytes(4 << 20)
    with owner(node) as client:
        client.call(create("/large", data))
    coordd(node, "backup", tmp_path / "backup")
    (tmp_path / "back").mkdir()
    output = coordd(node, "convert", tmp_path / "backup", tmp_path / "back" / "data", "--to", "zookeeper")
    monkeypatch.setattr(RealZooKeeper, "jvm_flags", [*RealZooKeeper.jvm_flags, *re.findall(r"-Djute\S+", output)])
    with RealZooKeeper(tmp_path / "back") as back, owner(back) as returned:
        assert len(returned.call(wire.get_data("/large"))[0]) == len(data)
        returned.call(wire.set_data("/large", data))
    assert "replaces all znodes" in output


def test_a_zookeeper_without_batches(own_node: NewNode, tmp_path: Path) -> None:
    node = own_node()
    with OldZooKeeper(tmp_path / "old", "maxSessionTimeout=600000") as old, owner(old) as client, contextlib.ExitStack() as stack:
        write(client, *PAUSING_TREE)
        paused = PausedImport(stack, old, node, connections=2)
        write(client, wire.set_acl("/early", PRIVATE))
        assert "the source changed during the import (an ACL)" in paused.resume(status=1)
        client.call(wire.sync())
        before = client.zxid
        coordd(node, "import-zookeeper", old.hosts, "--source-auth-file", "-", stdin=OWNER)
        client.call(wire.sync())
        assert client.zxid == before + 2  # The import has opened and closed one session.
        with owner(node) as imported:
            assert {path: znode for path, znode in tree(imported).items() if "zookeeper" not in path} == {
                path: znode for path, znode in tree(client).items() if "zookeeper" not in path}


def test_the_source_is_pinged_while_the_cluster_hangs(real_zookeeper: RealZooKeeper, own_node: NewNode) -> None:
    node, ping = own_node(), wire.encode((8, -2, wire.Op.PING))
    node.signal(signal.SIGSTOP)
    with contextlib.ExitStack() as stack:
        paused = PausedImport(stack, real_zookeeper, node, stop_at=ping)
        paused.advance(ping)
        node.signal(signal.SIGCONT)
        paused.resume(status=0)


def test_a_new_session_is_no_change(paused: PausedImport, real_zookeeper: RealZooKeeper) -> None:
    with real_zookeeper.session():
        paused.resume(status=0)
    assert_same_tree(paused.target, real_zookeeper)


def test_an_interrupted_import_stays_hidden_and_can_be_repeated(paused: PausedImport, source: Client,
                                                                real_zookeeper: RealZooKeeper, tmp_path: Path) -> None:
    node = paused.target
    source.call(wire.delete("/early"))
    output = paused.wait(status=3)
    assert "the server closed the connection" in output and "run this command again" in output
    node.kill9()
    node.start()
    assert node.request("GET", "/v1/zookeeper")[2]["data_bytes"] >= 500_000
    assert_rejects_sessions(node)
    assert node.request("GET", "/v1/znodes/a")[0] == 409
    coordd(node, "backup", tmp_path / "backup")
    assert "incomplete" in coordd(node, "convert", tmp_path / "backup", tmp_path / "out", "--to", "zookeeper", status=1)
    coordd(node, "import-zookeeper", real_zookeeper.hosts)
    assert_same_tree(node, real_zookeeper)


def test_a_second_import_replaces_the_first(paused: PausedImport, real_zookeeper: RealZooKeeper) -> None:
    coordd(paused.target, "import-zookeeper", real_zookeeper.hosts)
    paused.resume(status=1)
    assert_same_tree(paused.target, real_zookeeper)


@pytest.mark.parametrize("znode, status, message", [
    (create("/private", acl=PRIVATE), 4, "denies reading /private"),
    (create("/unreadable", acl=[*PRIVATE, (ADMIN, "world", "anyone")]), 4, "denies reading /unreadable"),
    (create("/masked", acl=[*PRIVATE, (READ, "world", "anyone")]), 4, "digests in the ACL of /masked"),
    (create("/" + "p" * 4096), 1, "has 4097 bytes, but the limit is 4096")])
def test_a_znode_that_cannot_be_copied_fails_the_import(source: Client, real_zookeeper: RealZooKeeper, own_node: NewNode,
                                                        znode: wire.Request, status: int, message: str) -> None:
    source.call(znode)
    node = own_node()
    assert message in coordd(node, "import-zookeeper", real_zookeeper.hosts, status=status)
    assert_rejects_sessions(node)


def subtree(client: Client, root: str) -> dict[str, tuple]:
    return {path: znode for path, znode in tree(client).items() if f"{path}/".startswith(f"{root}/")}


def test_one_application_moves_while_others_run(source: Client, real_zookeeper: RealZooKeeper, own_node: NewNode) -> None:
    write(source, create("/a", b"shared", acl=[*OPEN, *PRIVATE]), create("/a/b", bytes(500_000)), create("/a/b/c"),
          create(PausedImport.LAST), create("/a/b2", acl=PRIVATE), *[wire.set_data("/a/b/c", b"")] * 5000)
    node = own_node("--zookeeper-timeout-max", "10m", kind=LowZxids)
    with owner(node) as running, contextlib.ExitStack() as stack:
        write(running, create("/lock", mode=Mode.EPHEMERAL), wire.get_children("/", watch=True))
        assert running.zxid < source.zxid
        paused = PausedImport(stack, real_zookeeper, node, root="/a/b")
        write(source, wire.set_data("/a/b/c", b"late"))
        assert "the source changed during the import (/a/b/c)" in paused.resume(status=1)
        assert running.reply(wire.get_data("/a/b")).error == Error.NO_AUTH
        assert "the import of /a/b is unfinished" in coordd(node, "import-zookeeper", real_zookeeper.hosts, status=1)

        paused = PausedImport(stack, real_zookeeper, node, root="/a/b")
        write(source, create("/a/new"), wire.set_data("/a/b2", b"1"))
        with node.connect() as newcomer:
            write(newcomer, create("/during"))
        paused.resume(status=0)
        assert running.call(create("/during/after", stat=True))[1].czxid > source.zxid
        assert running.next_event()[:2] == (wire.Change.CHILDREN, "/")
        assert subtree(running, "/a/b") == subtree(source, "/a/b")
        assert running.call(wire.get_children("/")) == ["a", "during", "lock", "zookeeper"]
        assert running.call(wire.get_children("/a")) == ["b"]
        assert tree(running)["/a"][::2] == tree(source)["/a"][::2]


def test_the_check_lists_every_problem_and_changes_nothing(own_node: NewNode, tmp_path: Path,
                                                           monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(RealZooKeeper, "jvm_flags", [*RealZooKeeper.jvm_flags, "-Djute.maxbuffer=4000000"])
    node = own_node()
    with RealZooKeeper(tmp_path / "source", "maxSessionTimeout=600000") as server, owner(server) as client:
        write(client, *PAUSING_TREE, create("/private", acl=PRIVATE), create("/large", bytes(1_500_000)),
              create("/masked", acl=[*PRIVATE, (READ, "world", "anyone")]), create("/masked/" + "p" * 4096),
              create("/crowded", acl=[*OPEN, *((READ, "digest", f"user{each}:hash") for each in range(1000))]),
              create("/a/lock", mode=Mode.EPHEMERAL))
        output = coordd(node, "import-zookeeper", server.hosts, "--check", status=1)
        for problem in ("denies reading /private", "data of /large has 1500000 bytes", "digests in the ACL of /masked",
                        "has 4104 bytes", "the ACL of /crowded", "Problems: 5."):
            assert problem in output
        with contextlib.ExitStack() as stack:
            paused = PausedImport(stack, server, node, root="/a", options=("--check",))
            write(client, wire.delete(PausedImport.LAST))
            assert "Ephemeral znodes: 1. Problems: 0." in paused.resume(status=0)
        assert not any(node.request("GET", "/v1/zookeeper")[2].values())

        coordd(node, "import-zookeeper", f"{server.hosts}/early")
        assert "already has the znode /early" in coordd(node, "import-zookeeper", f"{server.hosts}/early", "--check", status=1)
        assert node.request("PUT", "/v1/quotas/a?paths=/znodes/a/*&max_bytes=400000")[0] == 201
        assert "quota" in coordd(node, "import-zookeeper", f"{server.hosts}/a", "--check", status=1)


def test_the_check_notices_a_small_disk(own_node: NewNode, tmp_path: Path) -> None:
    server, data = own_node(), random.Random(1).randbytes(1_000_000)
    with owner(server) as client:
        for number in range(40):
            client.call(create(f"/{number}", data))
    with mounted(tmp_path / "disk") as disk, ZooKeeperNode(tmp_path / "small", data=disk / "data") as node:
        until(lambda: node.request("GET", "/v1/cluster")[2]["members"][0]["disk_free_bytes"], "the disk is measured")
        assert "Problems: 0." in coordd(node, "import-zookeeper", f"{server.hosts}/0", "--check")
        assert "free disk space, but" in coordd(node, "import-zookeeper", server.hosts, "--check", status=1)


def test_a_private_copy_needs_no_credentials(source: Client, real_zookeeper: RealZooKeeper, own_node: NewNode,
                                             tmp_path: Path) -> None:
    write(source, create("/solr", b"secret", acl=PRIVATE), create("/solr/a", acl=[*PRIVATE, (ALL, "x509", "CN=solr")]))
    node = own_node()
    output = coordd(node, "import-zookeeper", f"{real_zookeeper.hosts}/solr", "--source-auth-file", "-", stdin="a:b", status=4)
    assert "private copy" in output and "--source-auth-file" not in output
    shutil.copytree(real_zookeeper.log.with_name("data"), tmp_path / "copy" / "data")
    with RealZooKeeper(tmp_path / "copy", "skipACL=yes") as private:
        coordd(node, "import-zookeeper", f"{private.hosts}/solr")
    with owner(node) as client:
        assert subtree(client, "/solr") == subtree(source, "/solr")


def test_mistakes_leave_the_target_unchanged(real_zookeeper: RealZooKeeper, own_node: NewNode, tmp_path: Path) -> None:
    node, hosts = own_node(), real_zookeeper.hosts
    for arguments, status, message in [
            ([f"{hosts}/kafka/"], 2, "for a subtree"), ([f"{hosts}/kafka"], 1, "no persistent znode /kafka"),
            ([f"127.0.0.1:{free_ports(1)[0]}"], 3, "Connection refused"),
            ([f"127.0.0.1:{node.port}"], 3, "cannot read from ZooKeeper"), ([hosts, "--source-key", "key"], 2, "--source-cert"),
            ([hosts, "--source-ca", tmp_path / "missing"], 2, "--source-ca"),
            ([hosts, "--source-auth-file", "-"], 2, "USER:PASSWORD")]:
        assert message in coordd(node, "import-zookeeper", *arguments, status=status, stdin="password")
    coordd(node, "backup", tmp_path / "backup")
    assert "no znodes" in coordd(node, "convert", tmp_path / "backup", tmp_path / "out", "--to", "zookeeper", status=1)
    with node.connect() as client:
        client.call(create("/mine"))
        before = tree(client)
        client.call(wire.CLOSE)
    assert "znodes" in coordd(node, "import-zookeeper", hosts, status=1)
    with node.connect() as client:
        assert tree(client) == before


def test_the_source_can_require_a_client_certificate(own_node: NewNode, tmp_path: Path) -> None:
    authority, other = Authority(tmp_path, "ca"), Authority(tmp_path, "other")
    certificate, key = authority.certificate("server", names="IP:127.0.0.1")
    identity = authority.certificate("mover")
    secured = own_node("--tls-cert", certificate, "--tls-key", key, "--tls-client-ca", authority.ca,
                       "--accept-access-gap", "http,zookeeper")
    with secured.session(tls=client_context(authority.ca, identity)) as client:
        client.call(create("/a", acl=[(ALL, "x509", "CN=mover")]))
    node, command = own_node(), ["import-zookeeper", "--source-cert", identity[0], "--source-key", identity[1], "--source-ca"]
    assert "TLS handshake failed" in coordd(node, *command, other.ca, secured.hosts, status=3)
    assert "mismatch" in coordd(node, *command, authority.ca, f"localhost:{secured.zookeeper_port}", status=3)
    coordd(node, *command, authority.ca, secured.hosts)
    with node.session() as client:
        assert client.call(wire.get_children("/")) == ["a", "zookeeper"]
