"""A cluster of small nodes with access control, and with TLS on every port."""

import itertools
import uuid
from http.client import HTTPSConnection

from tests.etcd.programs.stores import ADMIN
from tests.etcd.servers import EtcdMember
from tests.support.authority import Authority, client_context
from tests.support.cluster import Cluster, free_ports
from tests.support.mounts import founding
from tests.support.node import BROKEN, Client, until


class SmallMember(EtcdMember):
    launcher = ("prlimit", f"--data={1 << 30}")

    def add_zookeeper_port(self):
        self.zookeeper_address = f"127.0.0.1:{free_ports(1)[0]}"
        self.flags += ["--zookeeper-listen", self.zookeeper_address]


class SecuredCluster(Cluster):
    """`data` maps the names of nodes to data directories other than the default."""

    kind_of_member = SmallMember

    def __init__(self, directory, proxied=False, **data):
        directory.mkdir()
        super().__init__(directory, 3, proxied=proxied)
        self.authority, peers = Authority(directory, "clients"), Authority(directory, "peers")
        self.context, self.turns = client_context(self.authority.ca), itertools.cycle(self.founders)
        self.urls = [f"https://127.0.0.1:{port}" for port in self.ports.values()]
        self.admin_file = directory / "admin"
        self.admin_file.write_text(ADMIN)
        self.admin_file.chmod(0o600)
        for name in self.founders:
            certificate, key = self.authority.certificate(name, names="IP:127.0.0.1")
            peer_certificate, peer_key = peers.certificate(name)
            flags = ["--tls-cert", certificate, "--tls-key", key, "--tls-client-ca", self.authority.ca, "--peer-ca", peers.ca,
                     "--peer-cert", peer_certificate, "--peer-key", peer_key, "--admin-token-file", self.admin_file]
            self.make(name, *founding(self), *map(str, flags), data=data.get(name))

    def ask(self, name, method, path, timeout_s=30.0, body=None, headers=None):
        with Client(self.ports[name]) as client:
            client.connection = HTTPSConnection("127.0.0.1", self.ports[name], timeout=timeout_s, context=self.context)
            try:
                return client.request(method, path, body, {"Authorization": f"Bearer {ADMIN}"} | (headers or {}))
            except BROKEN:
                return 0, {}, None

    def call(self, method, path, body=None, token=ADMIN, at=None, allowed=None):
        """Repeats a request until its outcome is known. It must succeed, or fail with the code `allowed`."""
        headers = {"Idempotency-Key": uuid.uuid4().hex, "Authorization": f"Bearer {token}"}

        def attempt():
            status, _, response = self.ask(at or next(self.turns), method, "/v1/" + path, body=body, headers=headers)
            code = response["code"] if status >= 400 else None
            if status in (0, 503, 504) or code in ("duplicate_in_flight", "storage_full"):
                return None
            assert code in (None, allowed), (method, path, response)
            return [response]

        return until(attempt, f"a response to {method} {path}", pause_s=0.1)[0]

    def set_policy(self, name, *paths):
        self.call("PUT", f"auth/policies/{name}", {"rules": [{"path": path, "may": ["read", "use", "manage"]} for path in paths]})

    def new_token(self, name, *paths):
        self.set_policy(name, *paths)
        return self.call("POST", "auth/tokens", {"name": name, "policies": [name]})["token"]
