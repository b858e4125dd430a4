"""Programs that wait for a grant and report their work to the witness, one for each way of holding a grant."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from tests.clients.driver import Client, Driver, environment
from tests.clients.witness import TTL_S, Witness, contest_of
from tests.support import java
from tests.support.go import ETCD_MODULE, go
from tests.support.node import binary
from tests.zookeeper import jars

PROGRAMS = Path(__file__).with_name("witnessed")
STEP_S = 0.25
WORK = f'while echo "$PROGRAM $COORD_FENCING_TOKEN" >>"$STEPS"; do sleep {STEP_S}; done'
Way = Callable[["Contender"], None]


def process_tree(root: int) -> list[int]:
    """Returns a process and its descendants, parents first. A wrapper and a library start helpers in other sessions."""
    parents = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            parents[int(stat.parent.name)] = int(stat.read_bytes().rpartition(b")")[2].split()[1])
    tree = [root]
    for pid in tree:
        tree += [child for child, parent in parents.items() if parent == pid]
    return tree


class Contender(threading.Thread):
    """A machine with its own address for the nodes. Like a service manager, it restarts its program whenever that ends."""

    def __init__(self, name: str, way: Way, witness: Witness, address: str, ports: dict[str, list[int]]) -> None:
        super().__init__(name=name, daemon=True)
        self.way, self.witness, self.address, self.contest = way, witness, address, contest_of(name)
        self.hosts = {protocol: [f"{address}:{port}" for port in each] for protocol, each in ports.items()}
        self.urls = [f"http://{host}" for host in self.hosts["http"]]
        self.process: subprocess.Popen[Any] | None = None
        self.closed = threading.Event()

    def run(self) -> None:
        while not self.closed.wait(0.5):
            self.way(self)

    def execute(self, *command: object) -> None:
        variables = environment(PROGRAM=self.name, CONTEST=self.contest, STEPS=str(self.witness.file), TTL=str(TTL_S),
                                COORDD_ENDPOINTS=",".join(self.urls))
        with open(self.witness.file.with_name(f"{self.name}.log"), "a") as log:
            self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=variables)
        self.process.wait()

    def is_connected(self) -> bool:
        """The sockets of a JVM are IPv6 sockets, even for an IPv4 address."""
        remote = socket.inet_aton(self.address)[::-1].hex().upper() + ":"
        rows = [line.split() for table in Path("/proc/thread-self/net").glob("tcp*") for line in table.read_text().splitlines()]
        return any(row[3] == "01" and remote in row[2] for row in rows)

    def signal(self, number: int) -> None:
        """A paused wrapper resumes after its command, which is the worst order."""
        if self.process and self.process.poll() is None:
            tree = process_tree(self.process.pid)
            for pid in reversed(tree) if number == signal.SIGCONT else tree:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)

    def close(self) -> None:
        self.closed.set()
        while self.is_alive():
            self.signal(signal.SIGKILL)
            self.join(0.1)


def use_library(command: list[str], me: Contender) -> None:
    """Each step follows a successful `check` of the grant in the library's driver."""
    with Driver(me.name, command, me.witness.file.parent) as driver:
        me.process = driver.process
        try:
            lock = Client(driver, {"urls": me.urls}).send("lock", name=me.contest)
            with driver.changed:
                driver.changed.wait_for(lambda: lock.seen("granted", "error") or driver.ended)
            while lock.seen("granted") and lock.tell("check").end()["event"] == "done":
                me.witness.report(me.name, lock.seen("granted")[0]["token"])
                time.sleep(STEP_S)
            lock.end()
        except (AssertionError, BrokenPipeError):
            if driver.process.wait(10) != -signal.SIGKILL:
                raise


def ways(directory: Path, drivers: list[Driver]) -> dict[str, Way]:
    """Builds the programs. This can download packages, so call it before entering a private network."""
    go("build", "-o", directory / "mutex", "mutex.go", cwd=ETCD_MODULE)
    curator = "java", *java.QUICK, "-cp", jars.compiled("zookeeper", PROGRAMS / "CuratorMutex.java"), "CuratorMutex"
    libraries: dict[str, Way] = {driver.name: partial(use_library, driver.command) for driver in drivers}
    return libraries | {
        "lock": lambda me: me.execute(binary(), "lock", me.contest, "--", "sh", "-c", WORK),
        "elect": lambda me: me.execute(binary(), "elect", me.contest, "--", "sh", "-c", WORK),
        "pipe": lambda me: me.execute("bash", PROGRAMS / "pipe.sh", binary()),
        "stream": lambda me: me.execute(sys.executable, PROGRAMS / "stream.py", *me.hosts["http"]),
        "etcd": lambda me: me.execute(directory / "mutex", *me.hosts["etcd"]),
        "curator": lambda me: me.execute(*curator, ",".join(me.hosts["zookeeper"]))}
