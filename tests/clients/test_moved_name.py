"""A holder with the default TTL keeps its lock when its only endpoint's name moves, and the old address is silent."""

import functools
import os
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.clients.driver import LIMIT_S, Driver, environment, eventually, together
from tests.clients.relay import HANG, Relay, shut
from tests.support.fake_servers import need_namespaces
from tests.support.node import Node, binary

pytestmark = pytest.mark.timing
HOST, OLD, NEW = "coordd.test", "127.0.0.2", "127.0.0.3"
STOP_S = 15 * 3 / 4  # A holder with the default TTL stops if it has not been renewed for this long.
# The old address accepts connections, or drops them. In the last case, the name moves only when a renewal is already slow.
FAULTS = "accepts", "drops", "late"
LATE_S = 3


class Name(ExitStack):
    """A host name for one process. Its old and its new address are relays to the same node."""

    def __init__(self, node: Node, directory: Path, fault: str) -> None:
        super().__init__()
        self.directory, self.fault = directory, fault
        self.old = self.enter_context(Relay(node.port, address=(OLD, 0)))
        self.port = self.old.listener.getsockname()[1]
        self.new = self.enter_context(Relay(node.port, address=(NEW, self.port)))
        self.url = f"http://{HOST}:{self.port}"
        directory.mkdir()
        (directory / "hosts").write_text(f"{OLD} {HOST}\n")
        (directory / "nsswitch.conf").write_text("hosts: files\n")  # No query leaves the machine.
        script = 'for file in hosts nsswitch.conf; do mount --bind "$0/$file" "/etc/$file"; done; exec "$@"'
        self.prefix = ["unshare", "-rm", "sh", "-ec", script, str(directory)]

    def move(self, ended: Callable[[], object]) -> None:
        """Returns after a renewal that the holder sends only if an earlier one has succeeded at the new address."""
        stop_at = time.monotonic() + STOP_S
        self.old.rule = lambda _: HANG
        if self.fault == "drops":  # The kernel ignores new connections while a listener's backlog is full.
            shut(self.old.listener)
            self.enter_context(socket.create_server((OLD, self.port), backlog=0))
            self.enter_context(socket.create_connection((OLD, self.port), LIMIT_S))
        elif self.fault == "late":
            eventually(lambda: ended() or any(each.at + LATE_S < time.monotonic() for each in self.old.matching("renew")),
                       f"a renewal of {self.directory.name} is slow")
        with open(self.directory / "hosts", "r+") as hosts:  # The file is never empty.
            hosts.write(f"{NEW} {HOST}\n")
        eventually(lambda: ended() or any(each.executed and each.at > stop_at for each in self.new.matching("renew")),
                   f"{self.directory.name} renews its lock at the new address")


@pytest.fixture
def names(tmp_path: Path) -> Iterator[Callable[[str], list[Name]]]:
    """A function that returns a Name for each fault."""
    need_namespaces("-rm")
    with Node(tmp_path / "node", "--hosts", HOST) as node, ExitStack() as stack:
        yield lambda holder: [stack.enter_context(Name(node, tmp_path / f"{holder}-{fault}", fault)) for fault in FAULTS]


def test_a_library_follows_the_name(drivers: list[Driver], names: Callable[[str], list[Name]]) -> None:
    def hold(command: list[str], name: Name) -> None:
        with Driver(name.directory.name, [*name.prefix, *command], name.directory) as driver:
            held = driver.client([name.url]).hold(name=driver.name)
            name.move(lambda: held.seen("lost", "error"))
            assert not held.seen("lost", "error"), held
            held.tell("check").result()
            held.finish().result()

    together(*(functools.partial(hold, driver.command, name) for driver in drivers for name in names(driver.name)))


def test_the_standby_thread_of_typescript_follows_the_name(drivers: list[Driver], names: Callable[[str], list[Name]]) -> None:
    for command in (driver.command for driver in drivers if driver.name == "typescript"):
        name = names("blocked")[0]
        with Driver("blocked", [*name.prefix, *command], name.directory) as driver:
            os.mkfifo(pipe := name.directory / "pipe")
            held = (client := driver.client([name.url])).hold(name=driver.name)
            client.send("saturate", file=pipe).next("saturated")
            name.move(lambda: driver.ended)
            pipe.write_text("")
            held.tell("check").result()


def test_the_command_line_follows_the_name(names: Callable[[str], list[Name]]) -> None:
    def hold(name: Name) -> None:
        started, finish = name.directory / "started", name.directory / "finish"
        work = "sh", "-c", 'touch "$0"; until [ -e "$1" ]; do sleep 0.2; done', str(started), str(finish)
        command = [*name.prefix, binary(), "lock", name.directory.name, f"--endpoints={name.url}", "--", *work]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, env=environment()) as process:
            try:
                eventually(lambda: started.exists() or process.poll() is not None, "the command starts")
                name.move(lambda: process.poll() is not None)
            finally:
                finish.touch()
            log = process.communicate(timeout=LIMIT_S)[1]
        assert process.returncode == 0, log

    together(*(functools.partial(hold, name) for name in names("command")))
