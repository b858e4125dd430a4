"""Servers of the etcd v3 API on loopback: a coordd node, a coordd cluster, and a real etcd to compare them with."""

import fcntl
import os
import subprocess
import termios
import time

from tests.etcd.client import EtcdError, GatewayClient, GrpcClient
from tests.support.cluster import Cluster, Member, free_ports
from tests.support.node import Node, describe_process, launched, until


class Endpoint:
    """A server that has the etcd API on `etcd_port`."""

    @property
    def etcd_url(self):
        return f"http://127.0.0.1:{self.etcd_port}"

    def grpc(self, **options):
        return GrpcClient(self.etcd_port, **options)

    def gateway(self, **options):
        return GatewayClient(self.etcd_port, **options)


class EtcdNode(Endpoint, Node):
    """A coordd node. `request` and `client` use the native API."""

    def __init__(self, directory, *flags, **options):
        self.etcd_port, = free_ports(1)
        super().__init__(directory, "--etcd-listen", f"127.0.0.1:{self.etcd_port}", *flags, **options)


class EtcdMember(EtcdNode, Member):
    pass


class EtcdCluster(Cluster):
    kind_of_member = EtcdMember


def environment_without_etcd_settings():
    """The user's own settings must not redirect etcd or etcdctl."""
    return {name: value for name, value in os.environ.items()
            if not name.startswith("ETCD") and not name.lower().endswith("_proxy")}


class RealEtcd(Endpoint):
    """A single etcd process, which serves requests when the constructor returns."""

    def __init__(self, directory, *flags):
        self.etcd_port, peer_port = free_ports(2)
        self.log, peer_url = directory / "log", f"http://127.0.0.1:{peer_port}"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                ["etcd", "--data-dir", str(directory / "data"), "--unsafe-no-fsync", "--listen-client-urls", self.etcd_url,
                 "--advertise-client-urls", self.etcd_url, "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls",
                 peer_url, "--initial-cluster", f"default={peer_url}", "--logger", "zap", "--log-level", "error", *flags],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment_without_etcd_settings())
        launched.append(self)
        try:
            until(self.is_serving, "etcd serves requests", pause_s=0.05)
        except BaseException:
            self.close()
            raise

    def is_serving(self):
        assert self.process.poll() is None, self.log.read_text()
        try:
            with self.grpc() as client:
                return client.call("Range", key=b"a").header.revision > 0
        except EtcdError as error:
            return error.message == "etcdserver: user name is empty"

    def failure_report(self):
        return "etcd", describe_process(self.process, self.log)

    def close(self):
        self.process.kill()
        self.process.wait()


def has_all_arrived(connection):
    """Returns True if the peer's kernel acknowledges everything that was sent, which it may delay by 40 ms."""
    end = time.monotonic() + 0.2
    while fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4)) != bytes(4):
        if time.monotonic() > end:
            return False
        time.sleep(0.002)
    return True


def metric(node, name):
    """Returns the value of `coordd_NAME`, where the name includes any labels, or 0 if the node does not report it."""
    lines = node.metrics().splitlines()
    return next((float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(f"coordd_{name} ")), 0)
