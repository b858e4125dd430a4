"""Servers of ZooKeeper's protocol on loopback: a coordd node, a coordd cluster, and a real ZooKeeper to compare them with."""

import socket
import subprocess
from pathlib import Path
from typing import Any

from tests.support import java
from tests.support.cluster import Cluster, Member, free_ports
from tests.support.node import Node, describe_process, launched, until
from tests.zookeeper import jars
from tests.zookeeper.client import PATIENCE_S, Client
from tests.zookeeper.wire import digest_id

SUPERUSER = "super:a password"


class Endpoint:
    zookeeper_port: int

    @property
    def hosts(self) -> str:
        return f"127.0.0.1:{self.zookeeper_port}"

    def connect(self, **options: Any) -> Client:
        """Makes one attempt to connect."""
        return Client(self.zookeeper_port, **options)

    def session(self, **options: Any) -> Client:
        """Connects as real clients do: it tries again if the server closes the connection."""
        def attempt() -> Client | None:
            try:
                return self.connect(**options)
            except ConnectionError:
                return None

        return until(attempt, "the server accepts a session", pause_s=0.05)

    def reattach(self, former: Client, **options: Any) -> Client:
        return self.session(session_id=former.session_id, password=former.password, zxid=former.zxid,
                            timeout_ms=former.timeout_ms, **options)

    def word(self, letters: str, timeout_s: float = PATIENCE_S) -> str:
        with socket.create_connection(("127.0.0.1", self.zookeeper_port), timeout=timeout_s) as connection:
            connection.sendall(letters.encode())
            with connection.makefile() as response:
                return response.read()


class ZooKeeperNode(Endpoint, Node):
    """A coordd node. `request` and `client` use the native API."""

    def __init__(self, directory: Path, *flags: str, **options: Any) -> None:
        self.zookeeper_port, = free_ports(1)
        super().__init__(directory, "--zookeeper-listen", self.hosts, *flags, **options)


class ZooKeeperMember(ZooKeeperNode, Member):
    pass


class ZooKeeperCluster(Cluster):
    kind_of_member = ZooKeeperMember

    @property
    def hosts(self) -> str:
        return ",".join(node.hosts for node in self.nodes.values())

    def kill_as_leader(self, name: str) -> None:
        self.make_leader(name)
        self.kill9(name)
        self.wait_leader(but=name)
        self.restart(name)

    def kill_each_leader(self) -> None:
        """Every client loses its connection at least once."""
        for name in self.nodes:
            self.kill_as_leader(name)


class RealZooKeeper(Endpoint):
    """A ZooKeeper process whose data are in DIRECTORY/data. `settings` are further lines of zoo.cfg.

    It deletes empty containers and expired TTL znodes every `cleanup_ms`."""

    program = "zookeeper"
    jvm_flags = java.QUICK

    def __init__(self, directory: Path, *settings: str, cleanup_ms: int = 86_400_000) -> None:
        self.zookeeper_port, = free_ports(1)
        directory.mkdir(parents=True, exist_ok=True)
        self.log = directory / "log"
        (directory / "zoo.cfg").write_text("\n".join([
            "tickTime=2000", "maxClientCnxns=0", "admin.enableServer=false", "4lw.commands.whitelist=*", "forceSync=no",
            "preAllocSize=1024", "extendedTypesEnabled=true", "dataDir=./data", "clientPortAddress=127.0.0.1",
            "authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider",
            f"clientPort={self.zookeeper_port}", f"DigestAuthenticationProvider.superDigest={digest_id(SUPERUSER)}", *settings]))
        command = ["java", *self.jvm_flags, f"-Dznode.container.checkIntervalMs={cleanup_ms}",
                   "-cp", jars.class_path(self.program), "org.apache.zookeeper.server.quorum.QuorumPeerMain", "./zoo.cfg"]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        launched.append(self)

    def is_serving(self) -> bool:
        assert self.process.poll() is None, self.log.read_text()
        try:
            return "Mode: " in self.word("srvr", timeout_s=2)
        except OSError:
            return False

    def failure_report(self) -> tuple[str, str]:
        return "ZooKeeper", describe_process(self.process, self.log)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def __enter__(self) -> "RealZooKeeper":
        try:
            until(self.is_serving, "ZooKeeper serves requests", limit_s=300, pause_s=0.1)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
