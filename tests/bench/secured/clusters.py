"""The servers of each system, with TLS for clients and peers. `admit()` returns the port and the secret of an ordinary user."""

import contextlib
import functools
import http.client
import itertools
import json
import subprocess

from tests.bench.compare import servers
from tests.bench.compare.history import b64
from tests.support.access import ADMIN, bearer
from tests.support.authority import Authority, client_context
from tests.support.cluster import free_ports
from tests.support.node import binary

PASSWORD = "the-password-of-the-benchmark"
TOKEN_NUMBERS = itertools.count()


class Secured:
    @functools.cached_property
    def authority(self):
        return Authority(self.directory, "ca")

    def certificate(self, name):
        return self.authority.certificate(name, names=f"DNS:{name},DNS:localhost,IP:127.0.0.1")

    def ask(self, name, method, path, body, timeout_s=10, headers=None):
        connection = http.client.HTTPSConnection("127.0.0.1", self.ports[name], timeout=timeout_s,
                                                 context=client_context(self.authority.ca))
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return json.load(response) if response.status < 300 else None
        return None


class Coordd(Secured, servers.Processes):
    def __init__(self, directory):
        (directory / "admin").write_text(ADMIN)
        (directory / "secret").write_text(PASSWORD)
        super().__init__(directory, ["n1", "n2", "n3"])

    def command(self, name):
        certificate, key = self.certificate(name)
        return [binary(), "serve", "--name", name, "--data-dir", name, "--listen", f"127.0.0.1:{self.ports[name]}",
                "--peer-listen", f"127.0.0.1:{self.peers[name]}",
                "--initial-cluster", ",".join(f"{each}=127.0.0.1:{port}" for each, port in self.peers.items()),
                "--tls-cert", certificate, "--tls-key", key, "--peer-cert", certificate, "--peer-key", key,
                "--peer-ca", self.authority.ca, "--admin-token-file", "admin", "--cluster-secret-file", "secret"]

    def admin(self, method, path, node="n1", **body):
        return self.ask(node, method, path, json.dumps(body) if body else None, headers=bearer(ADMIN))

    def create_cluster(self):
        return self.admin("POST", "/v1/cluster/init")

    def ready(self):
        rules = [{"path": f"/{kind}/bench*", "may": ["read", "use"]} for kind in ("kv", "locks", "queues")]
        return all(self.admin("PUT", "/v1/auth/policies/bench", name, rules=rules) for name in self.names)

    def admit(self):
        token = self.admin("POST", "/v1/auth/tokens", name=f"bench-{next(TOKEN_NUMBERS)}", policies=["bench"])["token"]
        return self.ports[self.admin("GET", "/v1/cluster")["leader"]], token

    def has_tasks(self) -> bool:
        return any(queue["ready"] + queue["claimed"] for queue in self.admin("GET", "/v1/queues")["queues"])


class Redis(Secured, servers.Redis):
    """One process without a replica."""

    def command(self, name: str) -> list[str]:
        certificate, key = map(str, self.certificate(name))
        return [*super().command(name), "--port", "0", "--tls-port", str(self.ports[name]), "--tls-auth-clients", "no",
                "--tls-cert-file", certificate, "--tls-key-file", key, "--user", "default", "off",
                "--user", "bench", "on", f">{PASSWORD}", "~*", "&*", "+@all", "-@admin"]

    def admit(self) -> tuple[int, str]:
        return self.ports[self.leader()], PASSWORD

    def has_tasks(self) -> bool:
        """Covers only the lists of the bare commands."""
        command = ["redis-cli", "-p", str(self.ports[self.leader()]), "--tls", "--cacert", self.authority.ca,
                   "--user", "bench", "--pass", PASSWORD, "--no-auth-warning", "keys", "bench-*"]
        return bool(subprocess.check_output(command).strip())  # Redis deletes a list when it becomes empty.


class Etcd(Secured, servers.Etcd):
    def command(self, name):
        certificate, key = self.certificate(name)
        return [*(word.replace("http://", "https://") for word in super().command(name)),
                "--cert-file", certificate, "--key-file", key, "--peer-cert-file", certificate, "--peer-key-file", key,
                "--peer-trusted-ca-file", self.authority.ca, "--peer-client-cert-auth"]

    def admit(self):
        leader = self.leader()
        steps = [step for name in ("root", "bench") for step in (
            ("user/add", {"name": name, "password": PASSWORD}), ("role/add", {"name": name}),
            ("user/grant", {"user": name, "role": name}))]
        permission = {"permType": "READWRITE", "key": b64(b"bench"), "range_end": b64(b"benci")}
        for path, body in *steps, ("role/grant", {"name": "bench", "perm": permission}), ("enable", {}):
            assert self.ask(leader, "POST", f"/v3/auth/{path}", json.dumps(body)), path
        assert not self.write(leader, 10), "etcd serves anonymous clients"
        return self.ports[leader], PASSWORD


class ZooKeeper(Secured, servers.ZooKeeper):
    """The port without TLS remains, and serves only to find the leader."""

    @functools.cached_property
    def secure_ports(self):
        return dict(zip(self.names, free_ports(len(self.names)), strict=True))

    def command(self, name):
        command = super().command(name)
        store = self.directory / f"{name}.pem"
        store.write_text("".join(file.read_text() for file in self.certificate(f"z{name}")))
        with open(command[-1], "a", encoding="utf-8") as settings:
            settings.write(f"secureClientPort={self.secure_ports[name]}\nsecureClientPortAddress=127.0.0.1\n"
                           "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n"
                           "sslQuorum=true\nssl.clientAuth=none\n")
            for prefix in "ssl", "ssl.quorum":
                settings.write(f"{prefix}.keyStore.location={store}\n{prefix}.trustStore.location={self.authority.ca}\n")
        return command

    def admit(self):
        return self.secure_ports[self.leader()], PASSWORD
