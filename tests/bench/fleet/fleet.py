"""A cluster with a fleet of Go programs, and the events that they go through."""

import concurrent.futures
import contextlib
import json
import os
import subprocess
import time

from tests.bench.compare import servers
from tests.bench.secured.clusters import Secured
from tests.clients.driver import environment
from tests.support.go import go
from tests.support.node import TOP, binary, until

HOST_PROGRAMS = 500  # With many more, a garbage collection stalls a host's programs for seconds.
STARTS_PER_S = 300
LOCK_TTL = "15s"  # The library's default, which exceeds the TTL of a member.


def build_host(directory, **variables):
    go("build", "-o", directory / "fleet_host", TOP / "tests/bench/fleet/host.go",
       cwd=TOP / "tests/clients/drivers/go", **variables)
    return directory / "fleet_host"


class Nodes(Secured, servers.Processes):
    """Three nodes with default settings and limited memory."""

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

    def ask(self, name, method, path, body=None):
        return super().ask(name, method, path, body) if self.tls else servers.ask(self.ports[name], method, path, body, 10)

    def request(self, method, path, body=None):
        """Repeats the request until some node has served it."""
        def answer():
            return next(filter(None, (self.ask(name, method, path, body) for name in reversed(self.names))), None)
        return until(answer, f"{method} {path} succeeds", pause_s=0.1)

    def ready(self):
        return all(self.ask(name, "GET", "/v1/locks") is not None for name in self.names)

    def leader(self):
        return until(lambda: self.request("GET", "/v1/cluster")["leader"], "a leader", pause_s=0.1)

    def running(self):
        return {name: process.pid for name, process in self.processes.items() if process.returncode is None}

    def open_files(self, name):
        return len(os.listdir(f"/proc/{self.processes[name].pid}/fd"))

    def wait_until_dispensable(self, name):
        until(lambda: self.request("GET", f"/v1/cluster/can-stop?node={name}")["can_stop"], f"{name} can stop", pause_s=0.1)


class Fleet(contextlib.ExitStack):
    def __init__(self, nodes, program, groups, size, spread):
        super().__init__()
        self.nodes, self.groups, self.size, self.probes, self.hosts = nodes, groups, size, 0, []
        scheme = "https" if nodes.tls else "http"
        variables = {"COORDD_ENDPOINTS": ",".join(f"{scheme}://127.0.0.1:{port}" for port in nodes.ports.values())}
        variables |= {"COORDD_SPREAD": "1"} if spread else {}
        variables |= {"COORDD_CA": str(nodes.authority.ca)} if nodes.tls else {}
        variables |= {"GOMAXPROCS": "1", "GOGC": "300"}  # The hosts should leave as much CPU time as possible to the nodes.
        log = self.enter_context(open(nodes.directory / "hosts.log", "ab"))
        for _ in range(0, groups * size, HOST_PROGRAMS):
            self.hosts.append(self.enter_context(subprocess.Popen(
                [program, str(groups), str(size)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                env=environment() | variables)))
            self.callback(self.hosts[-1].kill)

    def ask(self, host, *command):
        print(*command, file=host.stdin, flush=True)
        answer = host.stdout.readline()
        assert answer, (self.nodes.directory / "hosts.log").read_text()[-2000:]
        return json.loads(answer)

    def deploy(self, groups):
        def deploy_on(host):
            for group in groups:
                if self.hosts[group * len(self.hosts) // self.groups] is host:
                    self.ask(host, "deploy", group)
                    time.sleep(self.size * len(self.hosts) / STARTS_PER_S)

        with concurrent.futures.ThreadPoolExecutor(len(self.hosts)) as pool:
            list(pool.map(deploy_on, self.hosts))

    def kill(self, leader):
        """Restarts the previous victim, and kills the node with the most connections, as the leader or as a follower."""
        nodes = self.nodes
        self.revive()
        victim = max(nodes.names, key=nodes.open_files)
        nodes.wait_until_dispensable(victim)
        while (nodes.leader() == victim) != leader:
            nodes.request("POST", "/v1/cluster/transfer" + (f"?to={victim}" if leader else ""))
        nodes.kill(victim)

    def revive(self):
        for name in set(self.nodes.names) - set(self.nodes.running()):
            self.nodes.launch(name)
        until(self.nodes.ready, "all nodes are ready", pause_s=0.1)

    def restart_nodes(self):
        self.revive()
        leader = self.nodes.leader()
        for name in sorted(self.nodes.names, key=leader.__eq__):
            self.nodes.wait_until_dispensable(name)
            self.nodes.processes[name].terminate()
            assert self.nodes.processes[name].wait() == 0
            self.nodes.launch(name)
            self.wait_until_served()

    def events(self):
        return {"Start": lambda: self.deploy(range(self.groups)),
                "Rolling deployment": lambda: self.deploy(range(0, self.groups, 10)),
                "A follower dies": lambda: self.kill(leader=False),
                "The leader dies": lambda: self.kill(leader=True),
                "Rolling restart": self.restart_nodes}

    def wait_until_served(self):
        """Changes every group and gives it a task. Returns when all lists show the change and all tasks are done."""
        self.probes += 1
        request, services = self.nodes.request, [f"service-{number}" for number in range(self.groups)]
        steps = [step for service in services for step in (
            {"op": "group.join", "group": service, "id": "probe", "version": str(self.probes), "ttl": "1h"},
            {"op": "queue.enqueue", "queue": service, "payload": 1})]
        for first in range(0, len(steps), 20):
            request("POST", "/v1/txn", json.dumps({"then": steps[first:first + 20]}))
        for host in self.hosts:
            until(lambda: self.ask(host, "probe", self.probes)["current"], "all lists are current", pause_s=0.2)
        until(lambda: all(queue["ready"] + queue["claimed"] == 0 for queue in request("GET", "/v1/queues?limit=1000")["queues"]),
              "all tasks are done", pause_s=0.2)

    def outlast_ttl(self):
        """Returns when a lock that nobody renews has expired."""
        for owner in "first", "second":
            self.nodes.request("POST", f"/v1/locks/unrenewed-{self.probes}/acquire?ttl={LOCK_TTL}&wait=5s&owner={owner}")

    def lost_grants(self):
        return sum(self.ask(host, "probe", self.probes)["lost"] for host in self.hosts)
