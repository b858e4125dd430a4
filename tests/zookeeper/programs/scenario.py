"""Runs the Java scenarios of this folder."""

import contextlib
import ctypes
import os
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support import java
from tests.support.node import describe_process, launched, readable, until
from tests.zookeeper import jars

HERE = Path(__file__).parent
NAMESPACES = {"net": 0x40000000, "uts": 0x04000000}
OPENED = "java.io", "java.lang", "java.nio", "java.util", "jdk.internal.misc", "sun.nio.ch"
FLAGS = [*java.QUICK, "-Xms128m", "-Xmx512m", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote",
         "-Djava.net.preferIPv4Stack=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
         *(f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in OPENED)]
LOGBACK = """<configuration><appender name="out" class="ch.qos.logback.core.ConsoleAppender">
<encoder><pattern>%d %p %c{0} %m%n</pattern></encoder></appender><root level="WARN"><appender-ref ref="out"/></root>
</configuration>"""


@contextlib.contextmanager
def only_loopback() -> Iterator[None]:
    """Moves this thread and its future children to a host named localhost that has no other network."""
    libc = ctypes.CDLL(None)
    with contextlib.ExitStack() as stack:
        for name, flag in NAMESPACES.items():
            original = stack.enter_context(open(f"/proc/thread-self/ns/{name}", "rb"))
            if libc.unshare(flag):
                pytest.skip("this test needs root, to create a network namespace")
            stack.callback(libc.setns, original.fileno(), flag)
        socket.sethostname("localhost")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        yield


class Scenario:
    """The constructor may download jars, so call it outside of only_loopback()."""

    def __init__(self, name: str, directory: Path) -> None:
        self.name, self.directory = name, directory / name
        self.class_path = jars.compiled(name.lower(), HERE / "Scenario.java", HERE / f"{name}.java")
        self.directory.mkdir()
        (self.directory / "logback.xml").write_text(LOGBACK)

    def run(self, *arguments: str, actions: dict[str, Callable[[], None]] | None = None) -> None:
        command = ["java", *FLAGS, f"-Dscenario={self.name}", f"-Duser.home={self.directory}",
                   f"-Djava.io.tmpdir={self.directory}", "Scenario", *arguments]
        with open(self.directory / "scenario.log", "ab") as log:
            self.process = subprocess.Popen(
                command, cwd=self.directory, env={"PATH": os.environ["PATH"], "CLASSPATH": f".:{self.class_path}"},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, process_group=0)
        launched.append(self)
        with self.process:
            try:
                while (action := self.next_request()) != "finish":
                    (actions or {})[action]()
                    print(file=self.process.stdin, flush=True)
            finally:
                os.killpg(self.process.pid, signal.SIGKILL)

    def next_request(self) -> str:
        until(lambda: readable(self.process.stdout), "the scenario makes progress", limit_s=1200, pause_s=0.1)
        return self.process.stdout.readline().strip() or pytest.fail(f"the scenario {self.name} has failed")

    def failure_report(self) -> tuple[str, str]:
        return self.name, "\n\n".join(describe_process(self.process, log) for log in sorted(self.directory.glob("*.log")))
