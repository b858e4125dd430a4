"""A node whose clock stands still (../instructions/lockstep.c), so that all its work is due to the test's requests."""

import http.client
import os
import re
import select
import signal
import struct
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.instructions.lockstep import ADMIN_TOKEN, SAME_PROCESSOR, await_threads
from tests.support.cluster import free_ports
from tests.support.node import READY, Node, binary, until
from tests.support.releases import run

HEADERS = {"Authorization": f"Bearer {ADMIN_TOKEN}"}


class MeteredNode(Node):
    """`unit` is "rows" or "instructions"."""

    def __init__(self, directory: Path, unit: str) -> None:
        self.etcd_port, zookeeper_port = free_ports(2)
        self.unit, self.now_ms, self.profiles = unit, int(time.time() + 7200) * 1000, 0  # No real timed wait expires.
        self.control, self.meter, self.token_file = directory / "control", directory / "meter", directory / "admin"
        environment = {"LOCKSTEP_CONTROL": str(self.control), "ROW_METER": str(self.meter), "TEST_MAP_MIB": "1024"}
        super().__init__(directory, f"--etcd-listen=127.0.0.1:{self.etcd_port}", f"--zookeeper-listen=127.0.0.1:{zookeeper_port}",
                         "--api-threads=1", environment=environment | SAME_PROCESSOR, preload=os.environ["TEST_LOCKSTEP"])
        self.meter.write_bytes(bytes(8))
        self.control.write_bytes(struct.pack("qq", self.now_ms, 0))
        self.token_file.touch(0o600)
        self.token_file.write_text(ADMIN_TOKEN)
        self.has_access_control = False

    def begin(self, access_control: bool) -> None:
        """Returns when the node serves requests."""
        def ready() -> bool:
            self.pass_time(500)
            log = self.log_text()
            self.port = int(match.group(1)) if (match := READY.search(log)) else 0
            return bool(self.port) and (not access_control or "access control is on" in log)

        program = binary()
        self.has_access_control = access_control
        if access_control:
            self.flags.append(f"--admin-token-file={self.token_file}")
        if self.unit == "instructions":
            program = str(self.directory / "coordd")  # valgrind starts much faster without the debug information.
            subprocess.run(["strip", "--strip-debug", "-o", program, binary()], check=True)
            self.launcher = ("valgrind", "-q", "--tool=callgrind", "--vgdb=no", "--read-inline-info=no",
                             "--dump-before=lockstep_profile", f"--callgrind-out-file={self.directory}/profile")
        run(program, self.launch)
        until(ready, "the node is ready", limit_s=600)

    def settle(self) -> None:
        """Returns when the node has nothing to do."""
        await_threads(self.pid, "S")

    def pass_time(self, duration_ms: int) -> None:
        """Advances the clock in steps that the node does not take for a stall, and lets it do what is due."""
        for left in range(duration_ms or 1, 0, -500):
            self.now_ms += min(left, duration_ms, 500)
            with self.control.open("r+b") as file:
                file.write(struct.pack("qq", self.now_ms, self.profiles))
            for number in (signal.SIGSTOP, signal.SIGCONT):  # This interrupts the wait of every thread.
                os.kill(self.pid, number)
                await_threads(self.pid, "T" if number == signal.SIGSTOP else "S")

    def await_response(self, connection: http.client.HTTPConnection) -> None:
        """Lets time pass only if the node is idle although it has not responded."""
        poll = select.poll()
        poll.register(connection.sock, select.POLLIN)
        for _ in range(1000):
            if poll.poll(20):
                return
            self.settle()
            if not poll.poll(0):
                self.pass_time(10)
        raise AssertionError("no response")

    def work(self, action: Callable[[], object]) -> int:
        """Returns the node's work for the action, including what follows the response."""
        before = self.reading()
        action()
        self.settle()
        return self.reading() - (before if self.unit == "rows" else 0)

    def reading(self) -> int:
        """Returns all accesses to rows so far, or the instructions since the previous call."""
        if self.unit == "rows":
            return int(struct.unpack("Q", self.meter.read_bytes())[0])
        self.profiles += 1
        self.pass_time(0)
        return int(re.findall(r"^totals: (\d+)", (self.directory / f"profile.{self.profiles}").read_text(), re.M)[0])
