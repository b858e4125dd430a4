"""Three nodes of coordd or etcd, with what a fleet's events need from them."""

import json
import os
import signal

from tests.bench.compare import servers
from tests.bench.compare.history import b64
from tests.bench.secured.clusters import Secured
from tests.support.node import binary, until

LOCK_TTL_S = 15  # The library's default, which exceeds the TTL of a member.


class Common(Secured):
    def ask(self, name, method, path, body=None, timeout_s=10):
        if self.tls:
            return super().ask(name, method, path, body, timeout_s)
        return servers.ask(self.ports[name], method, path, body, timeout_s)

    def request(self, method, path, body=None):
        """Repeats the request until some node has served it."""
        def answer():
            return next(filter(None, (self.ask(name, method, path, body) for name in reversed(self.names))), None)
        return until(answer, f"{method} {path} succeeds", pause_s=0.1)

    def running(self):
        return {name: process.pid for name, process in self.processes.items() if process.returncode is None}

    def open_files(self, name):
        return len(os.listdir(f"/proc/{self.processes[name].pid}/fd"))

    def stop(self, name):
        self.processes[name].terminate()
        assert self.processes[name].wait() == self.STATUS_AFTER_STOP


class Nodes(Common, servers.Processes):
    """coordd with default settings and limited memory."""

    STATUS_AFTER_STOP = 0

    def __init__(self, directory, memory_mib, tls, flags=()):
        self.memory_mib, self.tls, self.flags = memory_mib, tls, flags
        super().__init__(directory, ["n1", "n2", "n3"])

    def command(self, name):
        command = ["prlimit", f"--data={self.memory_mib << 20}", binary(), "serve", "--name", name, "--data-dir", name,
                   "--listen", f"127.0.0.1:{self.ports[name]}", "--peer-listen", f"127.0.0.1:{self.peers[name]}",
                   "--initial-cluster", ",".join(f"{each}=127.0.0.1:{port}" for each, port in self.peers.items()), *self.flags]
        if self.tls:
            certificate, key = self.certificate(name)
            command += ["--tls-cert", certificate, "--tls-key", key]
        return command

    def create_cluster(self):
        return self.ask("n1", "POST", "/v1/cluster/init")

    def ready(self):
        return all(self.ask(name, "GET", "/readyz") is not None for name in self.names)

    def leader(self):
        return until(lambda: self.request("GET", "/v1/cluster")["leader"], "a leader", pause_s=0.1)

    def transfer(self, name):
        self.request("POST", f"/v1/cluster/transfer?to={name}")

    def wait_until_dispensable(self, name):
        until(lambda: self.request("GET", f"/v1/cluster/can-stop?node={name}")["can_stop"], f"{name} can stop", pause_s=0.1)

    def probe(self, groups, version):
        steps = [step for group in groups for step in (
            {"op": "group.join", "group": f"service-{group}", "id": "probe", "version": str(version), "ttl": "1h"},
            {"op": "queue.enqueue", "queue": f"service-{group}", "payload": 1})]
        self.request("POST", "/v1/txn", json.dumps({"then": steps}))

    def has_tasks(self):
        return any(queue["ready"] + queue["claimed"] for queue in self.request("GET", "/v1/queues?limit=1000")["queues"])

    def outlast_ttl(self, name):
        for owner in "first", "second":
            self.request("POST", f"/v1/locks/{name}/acquire?ttl={LOCK_TTL_S}s&wait=5s&owner={owner}")


class EtcdNodes(Common, servers.Etcd):
    """etcd with default settings. As with coordd, only the clients use TLS."""

    STATUS_AFTER_STOP = -signal.SIGTERM

    def __init__(self, directory, tls):
        self.tls = tls
        super().__init__(directory)

    def command(self, name):
        if not self.tls:
            return super().command(name)
        address, (certificate, key) = f"127.0.0.1:{self.ports[name]}", self.certificate(name)
        return [*(f"https://{address}" if word == f"http://{address}" else word for word in super().command(name)),
                "--cert-file", certificate, "--key-file", key]

    def call(self, path, **body):
        return self.request("POST", f"/v3/{path}", json.dumps(body))

    def transfer(self, name):
        target = next(each["ID"] for each in self.call("cluster/member/list")["members"] if each["name"] == name)
        self.call("maintenance/transfer-leadership", targetID=target)

    def wait_until_dispensable(self, _):
        until(self.ready, "all members are healthy", pause_s=0.1)

    def probe(self, groups, version):
        rows = [row for group in groups for row in ((f"groups/{group}/probe", str(version)), (f"tasks/{group}/{version}", "0"))]
        self.call("kv/txn", success=[{"request_put": {"key": b64(key.encode()), "value": b64(value.encode())}}
                                     for key, value in rows])

    def has_tasks(self):
        return "kvs" in self.call("kv/range", key=b64(b"tasks/"), range_end=b64(b"tasks0"), limit=1)

    def outlast_ttl(self, name):
        key = b64(name.encode())
        self.call("kv/put", key=key, lease=self.call("lease/grant", TTL=LOCK_TTL_S)["ID"])
        until(lambda: "kvs" not in self.call("kv/range", key=key), "the lease expires", pause_s=2)
