"""Three secured nodes under callgrind that take turns, so that their work does not depend on the load of the machine.

Only one node runs at a time, until all its threads sleep. Time passes only when the test advances it (lockstep.c)."""

import http.client
import json
import os
import re
import signal
import struct
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.authority import Authority, client_context
from tests.support.cluster import Cluster
from tests.support.node import binary, preloading, read_answer, readable, until
from tests.support.releases import run

ADMIN_TOKEN = "the-admin-token-of-the-lockstep-cluster"
# glibc and OpenSSL use the same code on every x86-64 processor with AES instructions. valgrind counts each byte of a `rep`.
SAME_PROCESSOR = {
    "GLIBC_TUNABLES": "glibc.cpu.hwcaps=-AVX2,-AVX_Fast_Unaligned_Load,-SSE4_1,-SSE4_2,-SSSE3,-ERMS",
    "OPENSSL_ia32cap": "~0x1000000000000000:0",
}


def thread_states(pid: int) -> list[tuple[str, ...]]:
    """Returns the state of each thread, and how often it has gone to sleep."""
    try:
        return [tuple(re.findall(r"\n(?:State|voluntary_ctxt_switches):\s+(\w+)", (task / "status").read_text()))
                for task in Path(f"/proc/{pid}/task").iterdir()]
    except (FileNotFoundError, ProcessLookupError):  # A thread has just ended.
        return [("R",)]


def await_threads(pid: int, state: str) -> None:
    """Waits until all threads are in this state at the same time."""
    for attempt in range(6000):
        time.sleep(min(0.002 * (1 + attempt * attempt), 0.1))
        states = thread_states(pid)
        assert states[0][0] != "Z", "a node has exited"
        if all(each[0] == state for each in states) and (state == "T" or states == thread_states(pid)):
            return
    raise AssertionError(f"the threads of a node never reached the state {state}")


class Lockstep:
    """The cluster, with a client connection to each node."""

    def __init__(self, directory: Path) -> None:
        self.control = directory / "control"
        self.control.touch()
        self.now_ms, self.profiles = (int(time.time()) // 3600 + 2) * 3600 * 1000, 0
        self.advance(0)
        admin, authority = directory / "admin", Authority(directory, "nodes")
        admin.touch(0o600)
        admin.write_text(ADMIN_TOKEN)
        environment = SAME_PROCESSOR | preloading(os.environ["TEST_LOCKSTEP"]) | {"LOCKSTEP_CONTROL": str(self.control)}
        environment["TEST_MAP_MIB"] = "1024"  # valgrind has no address space for the usual map.
        self.cluster = Cluster(directory, 3, f"--admin-token-file={admin}", f"--peer-ca={authority.ca}", "--api-threads=1",
                               environment=environment)
        self.connections: dict[str, http.client.HTTPSConnection] = {}
        self.leader = "n1"
        for name, node in self.cluster.nodes.items():
            cert, key = authority.certificate(name, names=f"DNS:{name},IP:127.0.0.1")
            node.flags += [f"--tls-cert={cert}", f"--tls-key={key}", f"--peer-cert={cert}", f"--peer-key={key}"]
            node.launcher = ("valgrind", "-q", "--tool=callgrind", "--vgdb=no", "--read-inline-info=no",
                             "--compress-strings=no", "--dump-before=lockstep_profile",
                             f"--callgrind-out-file={node.directory}/profile")
            self.connections[name] = http.client.HTTPSConnection("127.0.0.1", node.port, timeout=600,
                                                                 context=client_context(authority.ca))

    def start(self) -> None:
        """Returns when all nodes check access."""
        def ready() -> bool:
            self.rest(100)
            return all("access control is on" in node.log_text() for node in self.cluster.nodes.values())

        def created() -> bool:
            self.rest(100)
            with self.running("n1"):
                return self.cluster["n1"].ask_to_create()

        program = str(self.cluster.directory / "coordd")  # valgrind starts much faster without the debug information.
        subprocess.run(["strip", "--strip-debug", "-o", program, binary()], check=True)
        run(program, self.cluster.launch)
        until(created, "the cluster is created", limit_s=600)
        until(ready, "all nodes check access", limit_s=600)
        with self.running(self.leader):
            self.leader = self.version_headers()["Coord-Leader"]
        with self.running(self.leader):
            self.version_headers()
        self.rest(1200)

    def version_headers(self) -> Any:
        """This request needs only one node, and also consumes the TLS session tickets."""
        self.connections[self.leader].request("GET", "/version")
        return read_answer(self.connections[self.leader])[1]

    def close(self) -> None:
        """Kills the nodes."""
        for name, node in self.cluster.nodes.items():
            self.connections[name].close()
            if node.process:
                node.kill9()

    def advance(self, duration_ms: int) -> None:
        """Advances the clocks without running any node."""
        self.now_ms += duration_ms
        with self.control.open("r+b") as file:
            file.write(struct.pack("qq", self.now_ms, self.profiles))

    @contextmanager
    def running(self, name: str) -> Iterator[None]:
        """Lets one node run during the block, and then until it has nothing to do."""
        pid = self.cluster[name].pid
        os.kill(pid, signal.SIGCONT)
        yield
        await_threads(pid, "S")
        os.kill(pid, signal.SIGSTOP)
        await_threads(pid, "T")

    def run(self, *names: str) -> None:
        """Gives each of these nodes one turn."""
        for name in names:
            with self.running(name):
                pass

    def round_trip(self) -> None:
        """Runs the followers, and then the leader."""
        self.run(*(name for name in self.cluster.nodes if name != self.leader), self.leader)

    def rest(self, duration_ms: int) -> None:
        """Lets time pass without requests."""
        for _ in range(0, duration_ms, 100):
            self.advance(100)
            self.round_trip()

    def request(self, method: str, path: str, body: object, headers: dict[str, str]) -> Any:
        """Returns the leader's response, which must be a success. Each request takes one millisecond."""
        connection = self.connections[self.leader]
        self.advance(1)
        connection.request(method, path, json.dumps(body), headers)
        self.run(self.leader)
        for _ in range(100):
            self.round_trip()
            if readable(connection.sock):
                break
        else:
            raise AssertionError(f"no response to {path}")
        with self.running(self.leader):
            status, _, response = read_answer(connection)
        assert status < 300, response
        return response

    def instructions(self) -> int:
        """Returns what all nodes have executed since the previous call."""
        self.profiles += 1
        self.advance(0)
        self.round_trip()
        return sum(int(re.findall(r"^totals: (\d+)", self.profile(name), re.M)[0]) for name in self.cluster.nodes)

    def profile(self, name: str) -> str:
        """Returns the node's profile from the last call of `instructions`."""
        return (self.cluster[name].directory / f"profile.{self.profiles}").read_text()

    def calls(self, name: str, function: str) -> int:
        """Returns how often that profile shows a call of the function."""
        return sum(map(int, re.findall(rf"^cfn={function}(?:'\d+)?\ncalls=(\d+)", self.profile(name), re.M)))
