"""Locks, watches, idle periods, reconnections and expiry, with the same expectations of coordd and of ZooKeeper."""

import contextlib
import queue
import subprocess
import threading
from pathlib import Path

import pytest

from tests.support import java
from tests.support.go import go
from tests.support.node import until
from tests.support.npm import npm_install
from tests.support.proxy import Proxy
from tests.zookeeper import jars, wire
from tests.zookeeper.client import PATIENCE_S
from tests.zookeeper.servers import RealZooKeeper, ZooKeeperNode
from tests.zookeeper.wire import Change, create

HERE = Path(__file__).parent
TIMEOUT_S = 12
PROMPT_S = 1.5  # An event that waited for a ping would take longer.


@pytest.fixture(scope="module", params=["go", "node", "c", "java-3.4"])
def command(request, tmp_path_factory):
    program = tmp_path_factory.mktemp("driver") / "driver"
    if request.param == "node":
        return ["env", f"NODE_PATH={npm_install('node-zookeeper-client@1.1.3')}/node_modules", "node", HERE / "driver.mjs"]
    if request.param == "java-3.4":
        return ["java", *java.QUICK, "-cp", jars.compiled("old-client", HERE / "ZooKeeperDriver.java"), "ZooKeeperDriver"]
    if request.param == "go":
        go("build", "-o", program, cwd=HERE / "go")
    else:
        subprocess.run(["cc", "-o", program, HERE / "driver.c", "-lzookeeper_st"], check=True)
    return [program]


class Driver:
    def __init__(self, stack, command, port):
        self.process = stack.enter_context(subprocess.Popen([*command, f"127.0.0.1:{port}", str(TIMEOUT_S * 1000)], text=True,
                                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=1))
        self.lines = {kind: queue.Queue() for kind in ("reply", "event", "state")}
        reader = threading.Thread(target=self.read)
        reader.start()
        stack.callback(reader.join)
        stack.callback(self.process.kill)
        assert self.next("state") == "connected"

    def read(self):
        for line in self.process.stdout:
            kind, text = line.strip().split(" ", 1)
            self.lines[kind].put(text)

    def next(self, kind, limit_s=PATIENCE_S):
        return self.lines[kind].get(timeout=limit_s)

    def call(self, verb, path):
        print(verb, path, file=self.process.stdin)
        return self.next("reply")

    def state_after_reconnecting(self):
        return until(lambda: (state := self.next("state")) != "disconnected" and state, "the client reconnects")


def hand_over_a_lock(first, second):
    held, waiting = first.call("create", "/lock/n"), second.call("create", "/lock/n")
    assert held < waiting
    second.call("watch", held)
    first.call("delete", held)
    assert second.next("event", PROMPT_S) == f"{Change.DELETED:d} {held}"
    return waiting


def stay_idle(driver, writer, paths):
    """The driver sends only pings for longer than its timeout. The changes fall into all phases between two pings."""
    for path, pause in zip(paths, (0.2, 0.2, 0.4, 0.3, 0.2)):
        with pytest.raises(queue.Empty):
            driver.next("state", pause * TIMEOUT_S)
        writer.call(wire.set_data(path, b"1"))
        assert driver.next("event", PROMPT_S) == f"{Change.DATA:d} {path}"


def reconnect(driver, writer, proxy, missed, later):
    proxy.both("?", "server", hold=True)
    proxy.kill("?", "server")
    assert driver.next("state") == "disconnected"
    writer.call(wire.delete(missed))
    proxy.heal()
    assert driver.state_after_reconnecting() == "connected"
    assert driver.next("event") == f"{Change.DELETED:d} {missed}"
    writer.call(wire.set_data(later, b"1"))
    assert driver.next("event") == f"{Change.DATA:d} {later}"


@pytest.mark.parametrize("kind", [ZooKeeperNode, RealZooKeeper])
def test_scenario(command, kind, tmp_path, monkeypatch, request):
    # Some libraries restore all watches in one request, for which ZooKeeper needs a higher limit.
    monkeypatch.setattr(RealZooKeeper, "jvm_flags", [*java.QUICK, "-Djute.maxbuffer=4000000"])
    paths = [f"/{number:0200}" for number in range(6000)]
    with kind(tmp_path / "server") as server, Proxy({"server": server.zookeeper_port}) as proxy, contextlib.ExitStack() as stack:
        with server.session() as writer:
            assert not any(reply.error for reply in writer.pipeline([create(path) for path in ("/lock", *paths)]))
        rival, holder = Driver(stack, command, server.zookeeper_port), Driver(stack, command, proxy.ports["server"])
        lock = hand_over_a_lock(rival, holder)
        rival.call("watch", lock)
        for path in paths:
            holder.call("watch", path)
        with server.session() as writer:
            stay_idle(holder, writer, paths)
            reconnect(holder, writer, proxy, *paths[-2:])
        assert rival.lines["event"].empty()

        proxy.both("?", "server", hold=True)
        assert rival.next("event") == f"{Change.DELETED:d} {lock}"
        if request.node.callspec.params["command"] != "node":  # That library never notices a silent server.
            assert holder.next("state", limit_s=0) == "disconnected"
        proxy.heal()
        assert holder.state_after_reconnecting() == "expired"
        assert rival.lines["state"].empty()
