"""The command line where it is started, signalled or cut off in odd ways: nothing is held by nobody, nobody works without it."""

import http.server
import os
import signal
import threading
import time

import pytest

from tests.support.client import FAMILY, alive, ended, holders, keeper_of, lines, pids
from tests.support.fake_servers import Lossy
from tests.support.node import until


def task(node, number=1):
    return node.request("GET", f"/v1/queues/jobs/tasks/{number}")[2]


def add_task(node, **fields):
    return int(node.request("POST", "/v1/queues/jobs/tasks", {"payload": "text"} | fields)[2]["id"])


@pytest.mark.timing
def test_no_node_answers_when_a_task_ends(node, client, tmp_path):
    """For longer than the claim lasts."""
    number = add_task(node)
    worker = client("work", "jobs", "--ttl", "2s", "--tasks", "1", "--", "sh", "-c",
                    f"echo $$ >pids; kill -9 {node.pid}; echo result")
    running = pids(tmp_path, 1)
    node.process.wait()
    until(lambda: not alive(running[0]), "the command has ended")
    end = time.monotonic() + 2.5
    until(lambda: time.monotonic() > end, "the claim would be over")
    node.start()
    until(lambda: task(node, number)["state"] == "done", "it is told")
    assert task(node, number)["result"] == "result" and ended(worker)[0] == 0


def test_a_caller_that_ignores_its_children(node, client):
    process = client("lock", "job", "--", "sh", "-c", "exit 7", preexec_fn=lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN))
    assert ended(process)[0] == 7


@pytest.mark.timing
def test_stopped_while_it_waits(node, client, tmp_path):
    """It is granted the lock, and has lost it before it goes on."""
    lease = node.request("POST", "/v1/locks/job/acquire?ttl=1h")[2]["lease"]
    process = client("lock", "job", "--ttl", "1s", "--", "sh", "-c", "echo ran >>ran")
    until(lambda: node.request("GET", "/v1/locks/job")[2]["waiter_count"] == 1, "it waits")
    process.send_signal(signal.SIGSTOP)
    node.request("DELETE", f"/v1/leases/{lease}")
    lease = node.request("POST", "/v1/locks/job/acquire?ttl=1h&wait=10m")[2]["lease"]
    process.send_signal(signal.SIGCONT)
    until(lambda: node.request("GET", "/v1/locks/job")[2]["waiter_count"] == 1 or process.poll() is not None, "it waits again")
    assert not lines(tmp_path / "ran")
    node.request("DELETE", f"/v1/leases/{lease}")
    assert ended(process)[0] == 0 and lines(tmp_path / "ran") == ["ran"]


@pytest.mark.timing
def test_a_task_has_a_timeout(node, client, tmp_path):
    """It counts as lost, and the command has ended by then."""
    number = add_task(node, timeout="2s", max_attempts=1)
    worker = client("work", "jobs", "--tasks", "1", "--", "sh", "-c", "echo $$ >pids; exec sleep 1000")
    running = pids(tmp_path, 1)
    until(lambda: task(node, number)["losses"] == 1, "it is lost")
    assert not alive(running[0]) and ended(worker)[0] == 0


def test_a_command_that_ends_in_good_order(node, client, tmp_path):
    """When it was told to end: what it has started does not go on without the lock."""
    process = client("lock", "job", "--", "bash", "-c", "trap 'exit 0' TERM; " + FAMILY)
    running = pids(tmp_path)
    process.send_signal(signal.SIGTERM)
    until(lambda: not holders(node), "the lock is free")
    assert not any(alive(pid) for pid in running) and ended(process)[0] == 0


@pytest.mark.timing
def test_a_signal_for_the_whole_group(node, client, tmp_path):
    """Comes once, also when it is sent to each process for itself, and as one for `coordd lock` alone does."""
    script = "trap 'echo TERM >>seen' TERM; trap 'exit 3' USR1; echo $$ >>pids; while :; do sleep 0.01; done"
    process = client("lock", "job", "--", "bash", "-c", script, start_new_session=True)
    running = pids(tmp_path, 1)
    process.send_signal(signal.SIGSTOP)
    os.killpg(process.pid, signal.SIGTERM)
    until(lambda: lines(tmp_path / "seen"), "it has come")
    process.send_signal(signal.SIGCONT)
    for pid in (process.pid, keeper_of(process), running[0]):
        os.kill(pid, signal.SIGTERM)
    end = time.monotonic() + 1
    until(lambda: time.monotonic() > end, "another one would have come")
    assert len(lines(tmp_path / "seen")) == 2
    process.send_signal(signal.SIGTERM)
    until(lambda: len(lines(tmp_path / "seen")) == 3, "one for itself comes, too")
    process.send_signal(signal.SIGUSR1)
    assert ended(process)[0] == 3


def test_closed_standard_files(node, client):
    number = add_task(node)
    code = ended(client("work", "jobs", "--tasks", "1", "--", "cat", stdin=None, preexec_fn=lambda: os.close(0)))[0]
    assert code == 0 and task(node, number)["result"] == "text"
    assert ended(client("list", preexec_fn=lambda: os.close(1)))[0] == 1


def test_the_keeper_is_killed_while_it_tells_a_result(node, client, tmp_path):
    number = add_task(node)
    worker = client("work", "jobs", "--tasks", "1", "--", "sh", "-c", f"echo $$ >pids; echo precious; kill -9 {node.pid}")
    running, keeper = pids(tmp_path, 1), keeper_of(worker)
    until(lambda: not alive(running[0]), "the command has ended")
    os.kill(keeper, signal.SIGKILL)
    until(lambda: not alive(keeper), "the keeper has ended")
    node.process.wait()
    node.start()
    ended(worker)
    assert task(node, number)["state"] == "ready"


def test_a_full_disk(node, client):
    node.request("PUT", "/v1/kv/big", "x" * 900000)
    for command in (["get", "big"], ["list"], ["list", "--json"], ["status"], ["watch", "/kv/", "--initial"]):
        with open("/dev/full", "w", encoding="utf-8") as full:
            assert ended(client(*command, stdout=full))[0] == 1, command


def test_a_proxy_for_the_world_outside(node, client):
    here = ["--endpoints", f"http://127.0.0.1:{node.port}"]
    assert ended(client("health", *here, environment={"http_proxy": "http://127.0.0.1:1"}))[0] == 0


@pytest.mark.parametrize("command", ["lock job -- sleep 1000", "backup -"])
def test_children_of_the_shell_that_it_was(node, client, tmp_path, command):
    """One ends, another one goes on, and neither matters."""
    script = """sh -c 'until [ -e go ]; do sleep 0.01; done' >/dev/null 2>&1 & echo $! >pids
        sleep 1000 >/dev/null 2>&1 & echo $! >>pids; exec "$COORDD" """ + command
    if command == "backup -":
        node.signal(signal.SIGSTOP)
    process = client("-c", script, program="sh", errors="replace")
    first, second = pids(tmp_path)

    def holds_signals():
        with open(f"/proc/{process.pid}/status", encoding="utf-8") as status:
            return "SigBlk:\t0000000000000000" not in status.read()

    until(holds_signals, "it is coordd by now")
    try:
        if command != "backup -":
            until(lambda: holders(node), "it holds the lock")
        (tmp_path / "go").touch()
        until(lambda: not alive(first), "the first one has ended")
        if command == "backup -":
            node.signal(signal.SIGCONT)
        else:
            os.kill(keeper_of(process, first, second), signal.SIGKILL)
        assert ended(process)[0] == (0 if command == "backup -" else 120) and alive(second)
    finally:
        os.kill(second, signal.SIGKILL)


def test_what_an_earlier_task_left(node, client, tmp_path):
    """It goes on when the keeper of a later one is killed."""
    add_task(node)
    add_task(node)
    script = """if [ -e first ]; then echo $$ >>pids; exec sleep 1000; fi
        touch first; sleep 1000 >/dev/null 2>&1 & echo $! >>pids"""
    worker = client("work", "jobs", "--tasks", "2", "--", "sh", "-c", script)
    left, running = pids(tmp_path)
    try:
        os.kill(keeper_of(worker, left), signal.SIGKILL)
        assert ended(worker)[0] == 0 and alive(left) and not alive(running)
    finally:
        os.kill(left, signal.SIGKILL)


def test_a_node_that_hangs_is_not_waited_for(node, client):
    node.signal(signal.SIGSTOP)
    code, _, said = ended(client("lock", "job", "--wait", "10ms", "--", "true"))
    node.signal(signal.SIGCONT)
    assert code == 124 and "no node responded" in said


@pytest.mark.timing
def test_given_back_at_another_node(node, client, tmp_path):
    """The keeper is killed long after the start, and the node that was asked then is gone."""

    class All(set):
        def __contains__(self, _):
            return True

    def given_back():
        """False: the machine was so slow that the lease was over before."""
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Lossy)
        server.node, server.seen = node, All()
        threading.Thread(target=server.serve_forever).start()
        endpoints = f"http://127.0.0.1:{server.server_port},http://127.0.0.1:{node.port}"
        try:
            process = client("lock", "job", "--ttl", "2s", "--endpoints", endpoints, "--", "sh", "-c", FAMILY)
            pids(tmp_path)
        finally:
            server.shutdown()
            server.server_close()
        end = time.monotonic() + 2.2
        until(lambda: time.monotonic() > end, "the first lease would be over")
        os.kill(keeper_of(process), signal.SIGKILL)
        assert ended(process)[0] == 120
        until(lambda: not holders(node), "the lock is free")
        (tmp_path / "pids").unlink()
        return node.request("GET", "/v1/locks/job")[2]["history"][0]["reason"] == "released"

    until(given_back, "it is given back")


def test_odd_words(node, client):
    for key in (".", "..", "a/../b"):
        assert ended(client("put", key, key))[0] == 0 and ended(client("get", key))[1] == key
    assert "KEY is empty" in ended(client("get", ""))[2]
    code, out, _ = ended(client("lock", "job", "--help"))
    assert code == 0 and out.startswith("usage: coordd lock")
    for endpoints in (",", "ftp://127.0.0.1"):
        assert ended(client("get", "k", "--endpoints", endpoints))[0] == 2
