"""The systems that are compared: real processes on loopback, each on free ports, with data below a directory of its own.

Each has `pids`, `ports` (name -> port that clients use), `leader()` (a name), `close()`; coordd and etcd also what failover.py
needs. All are set so that an answer comes after an fsync (of a quorum, where there are three), else they are as they come.
"""

import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import time
from pathlib import Path

from tests.bench.rivals import programs
from tests.support.cluster import Cluster, free_ports
from tests.support.node import until
from tests.zookeeper import jars

ZOOKEEPER_WARM_UP_S = 70  # The JVMs need this much load to compile their code.


def zookeeper_jars():
    return jars.class_path("newest-zookeeper")


def ask(port, method, path, body, timeout_s):
    """The answer as JSON; None when there was none, or an error."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s)
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        text = response.read()
        return json.loads(text or "{}") if response.status in (200, 201, 204) else None
    except (OSError, http.client.HTTPException, ValueError):
        return None
    finally:
        connection.close()


class Coordd:
    def __init__(self, directory, count=3):
        self.cluster = Cluster(directory, count)
        self.etcd_ports = dict(zip(self.cluster.founders, free_ports(count)))
        founders = ",".join(f"{name}={self.cluster.address(name)}" for name in self.cluster.founders)
        for name, port in self.etcd_ports.items():
            self.cluster.make(name, "--initial-cluster", founders, "--etcd-listen", f"127.0.0.1:{port}")
        self.cluster.start()
        self.ports, self.names = self.cluster.ports, list(self.cluster.nodes)

    @property
    def pids(self):
        return [node.pid for node in self.cluster.nodes.values()]

    def write(self, name, timeout_s):
        return ask(self.ports[name], "PUT", "/v1/kv/bench", "1", timeout_s) is not None

    def leader(self):
        return self.cluster.wait_leader()

    def kill(self, name):
        self.cluster.kill9(name)

    def restart(self, name):
        self.cluster.restart(name)

    def close(self):
        self.cluster.close()


class CoorddAlone(Coordd):
    def __init__(self, directory):
        super().__init__(directory, 1)


class Processes:
    """Names, ports, and a command for each."""

    def __init__(self, directory, names):
        self.directory, self.names, self.processes = directory, names, {}
        self.ports, self.peers = (dict(zip(names, free_ports(len(names)))) for _ in range(2))
        try:
            for name in names:
                self.launch(name)
            until(self.create_cluster, f"{type(self).__name__} has formed a cluster", 60, 0.1)
            until(self.ready, f"{type(self).__name__} is ready", 60, 0.1)
        except BaseException:
            self.close()
            raise

    @property
    def pids(self):
        return [process.pid for process in self.processes.values()]

    def launch(self, name):
        (self.directory / name).mkdir(exist_ok=True)
        with open(self.directory / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(self.command(name), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                    cwd=self.directory)

    def create_cluster(self):
        """Only coordd waits for a request before it forms a cluster."""
        return True

    def leader(self):
        return self.names[0]

    def ready(self):
        try:
            for port in self.ports.values():
                socket.create_connection(("127.0.0.1", port), 1).close()
            return True
        except OSError:
            return False

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def close(self):
        for name in self.processes:
            self.kill(name)


class Etcd(Processes):
    def __init__(self, directory, count=3, program=("etcd",)):
        self.program = program
        super().__init__(directory, [f"e{number + 1}" for number in range(count)])
        self.etcd_ports = self.ports

    def command(self, name):
        client, peer = (f"http://127.0.0.1:{ports[name]}" for ports in (self.ports, self.peers))
        cluster = ",".join(f"{each}=http://127.0.0.1:{port}" for each, port in self.peers.items())
        return [*self.program, "--name", name, "--data-dir", str(self.directory / name), "--initial-cluster", cluster,
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]

    def ask(self, name, *request):
        return ask(self.ports[name], *request)

    def write(self, name, timeout_s):
        return self.ask(name, "POST", "/v3/kv/put", '{"key":"YmVuY2g=","value":"MQ=="}', timeout_s) is not None

    def ready(self):
        return all(self.write(name, 1) for name in self.names)

    def leader(self):
        def found():
            for name in self.names:
                status = self.ask(name, "POST", "/v3/maintenance/status", "{}", 1)
                if status and status.get("leader") == status["header"]["member_id"]:
                    return name
            return None
        return until(found, "etcd has a leader")

    def restart(self, name):
        self.launch(name)
        until(lambda: self.write(name, 1), f"{name} is back")


class ZooKeeper(Processes):
    def __init__(self, directory):
        self.votes = dict(zip(("1", "2", "3"), free_ports(3)))
        super().__init__(directory, ["1", "2", "3"])

    def command(self, name):
        own = self.directory / name
        servers = "".join(f"server.{each}=127.0.0.1:{self.peers[each]}:{self.votes[each]}\n" for each in self.names)
        (own / "myid").write_text(name + "\n")
        (self.directory / f"{name}.cfg").write_text(
            f"tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={own}\n"
            f"clientPort={self.ports[name]}\nclientPortAddress=127.0.0.1\n"
            f"maxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=srvr\n{servers}")
        return ["java", "-cp", zookeeper_jars(), "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                str(self.directory / f"{name}.cfg")]

    def mode(self, name):
        try:
            with socket.create_connection(("127.0.0.1", self.ports[name]), 1) as connection:
                connection.sendall(b"srvr")
                return connection.makefile("rb").read().decode().partition("Mode: ")[2].partition("\n")[0]
        except OSError:
            return ""

    def ready(self):
        return sorted(self.mode(name) for name in self.names) == ["follower", "follower", "leader"]

    def leader(self):
        return until(lambda: next((name for name in self.names if self.mode(name) == "leader"), None), "ZooKeeper has a leader")


class Floor(Processes):
    def __init__(self, directory):
        super().__init__(directory, ["f1"])

    def command(self, name):
        program = Path(os.environ["TEST_COORDD"]).parent / "tests/bench/bench_floor"
        return [str(program), str(self.directory / name), str(self.ports[name])]

    @property
    def pids(self):
        leader = self.processes["f1"].pid
        return [leader, *map(int, subprocess.check_output(["pgrep", "-P", str(leader)]).split())]


class Beanstalkd(Processes):
    def __init__(self, directory):
        super().__init__(directory, ["b1"])

    def command(self, name):
        return ["beanstalkd", "-l", "127.0.0.1", "-p", str(self.ports[name]), "-b", str(self.directory / name), "-f", "0"]


class Redis(Processes):
    def __init__(self, directory):
        super().__init__(directory, ["r1"])

    def command(self, name):
        return ["redis-server", "--bind", "127.0.0.1", "--port", str(self.ports[name]), "--dir", str(self.directory / name),
                "--appendonly", "yes", "--appendfsync", "always", "--save", ""]


class Nats(Processes):
    """JetStream with one replicated work queue, which flushes every write."""

    def __init__(self, directory):
        super().__init__(directory, ["s1", "s2", "s3"])

    def command(self, name):
        settings = {"server_name": name, "listen": f"127.0.0.1:{self.ports[name]}",
                    "jetstream": {"store_dir": name, "sync_interval": "always"},
                    "cluster": {"name": "bench", "listen": f"127.0.0.1:{self.peers[name]}",
                                "routes": [f"nats://127.0.0.1:{port}" for port in self.peers.values()]}}
        (self.directory / f"{name}.conf").write_text(json.dumps(settings, indent=1))
        return ["nats", f"{name}.conf"]

    def ask(self, subject, **body):
        """Returns the response of JetStream's API, or {} after an error."""
        text = json.dumps(body)
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.ports["s1"]), 3) as connection:
            connection.sendall(f"CONNECT {{}}\r\nSUB reply 1\r\nPUB $JS.API.{subject} reply {len(text)}\r\n{text}\r\n".encode())
            response = next((json.loads(line) for line in connection.makefile("rb") if line.startswith(b"{")), {})
            return {} if "error" in response else response
        return {}

    def ready(self):
        consumer = {"durable_name": "bench", "ack_policy": "explicit", "max_ack_pending": -1}
        return (self.ask("STREAM.CREATE.bench", name="bench", retention="workqueue", storage="file", num_replicas=3)
                and self.ask("CONSUMER.CREATE.bench.bench", stream_name="bench", config=consumer))

    def leader(self):
        return until(lambda: self.ask("STREAM.INFO.bench").get("cluster", {}).get("leader"), "the stream has a leader")


def versions(*systems):
    commands = {"etcd": ["etcd", "--version"], "beanstalkd": ["beanstalkd", "-v"], "Redis": ["redis-server", "-v"]}
    pinned = {"ZooKeeper": "zookeeper:zookeeper:", "Curator": "curator-recipes:", "NATS": "nats-server/v2 ",
              "go-redis": "go-redis/v9 ", "Asynq": "hibiken/asynq "}
    pins = " ".join(jars.ARTIFACTS["newest-zookeeper"]) + (programs.MODULE / "go.mod").read_text()

    def text(system):
        return pins.partition(pinned[system])[2] if system in pinned else subprocess.check_output(commands[system], text=True)
    return [system + " " + re.search(r"\d+\.\d+(\.\d+)?", text(system))[0] for system in systems]


def cpu_s(pids):
    """Returns the CPU time of the processes, including ended threads. The clock ID is that of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def wait_idle(pids):
    """Waits until the processes have finished their background work. The pause exceeds the one between coordd's large commits."""
    def idle():
        before = cpu_s(pids)
        time.sleep(1.1)
        return cpu_s(pids) - before < 0.1
    until(idle, "the servers are idle")


def memory_mb(pids, field):
    """Returns the total of a field of /proc/PID/status, such as VmRSS."""
    statuses = (Path(f"/proc/{pid}/status").read_text(encoding="utf-8") for pid in pids)
    return sum(int(re.search(rf"{field}:\s*(\d+)", status)[1]) for status in statuses) * 1024 / 1e6
