"""SIGHUP, and what the log and /metrics tell an operator."""

import fcntl
import json
import os
import signal
import subprocess
import termios
import unittest.mock

from tests.support.node import Node, until


def lines(node):
    return [json.loads(line) for line in node.log_text().splitlines()]


def said(node, fact, count=1):
    """The newest line of that fact, once there are so many."""
    def found():
        hits = [line for line in lines(node) if line["fact"].startswith(fact)]
        return hits[-1] if len(hits) >= count else None

    return until(found, fact)


def test_sighup_reads_again_what_needs_no_restart(tmp_path):
    file = tmp_path / "settings"
    file.write_text("log-format = json\nheartbeat-ms = 100\n")
    with Node(tmp_path, "--config", str(file)) as node:
        node.signal(signal.SIGHUP)
        assert said(node, "SIGHUP: reloaded")["need_a_restart"] == "none"
        file.write_text("log-format = json\nlog-level = debug  # for a while\nheartbeat-ms = 50\nhosts = a\n")
        node.signal(signal.SIGHUP)
        line = said(node, "SIGHUP: reloaded", 2)
        assert line["log_level"] == "debug" and line["need_a_restart"] == "hosts, heartbeat-ms"
        file.write_text("colour = red\n")
        node.signal(signal.SIGHUP)
        assert "colour" in said(node, "SIGHUP: the settings are invalid")["why"]
        assert node.request("PUT", "/v1/kv/a", body="1")[0] == 201


def in_a_terminal(node):
    """Started from one of its own, whose other end is returned: closing that closes the terminal."""
    ours, theirs = os.openpty()
    before = subprocess.Popen

    def take():
        fcntl.ioctl(theirs, termios.TIOCSCTTY, 0)

    def popen(*arguments, **options):
        return before(*arguments, start_new_session=True, preexec_fn=take, **options)

    with unittest.mock.patch("subprocess.Popen", popen):
        node.start()
    os.close(theirs)
    return ours


def test_a_closed_terminal_ends_it(tmp_path):
    node = Node(tmp_path)
    terminal = in_a_terminal(node)
    node.signal(signal.SIGHUP)
    until(lambda: "SIGHUP: reloaded" in node.log_text(), "it lives as long as the terminal")
    os.close(terminal)
    assert node.wait_exit() == 0 and "fact=stopped" in node.log_text()


def test_who_takes_from_others_leaves_a_line(tmp_path):
    with Node(tmp_path, "--log-format", "json") as node:
        assert node.request("POST", "/v1/locks/a/acquire?ttl=10m&owner=x")[0] == 201
        assert node.request("POST", "/v1/locks/a/break?reason=it+hangs&assume_dead=true")[0] == 200
        line = said(node, "audited operation performed")
        assert line.items() >= {"operation": "lock.break", "client": "127.0.0.1", "name": "a", "reason": "it hangs"}.items()
        assert node.request("POST", "/v1/locks/a/break")[0] == 409
        for key in "ab":
            assert node.request("PUT", f"/v1/kv/jobs/{key}", body="1")[0] == 201
        assert node.request("POST", "/v1/txn", {"then": [{"op": "kv.delete_prefix", "prefix": "jobs/"}]})[0] == 200
        line = said(node, "audited operation performed", 2)
        assert line.items() >= {"operation": "kv.delete_prefix", "client": "127.0.0.1", "prefix": "jobs/", "deleted": 2}.items()


def test_locks_held_are_counted(node):
    def held():
        text = node.request("GET", "/metrics")[2]
        return int(next(line for line in text.splitlines() if line.startswith("coordd_locks_held ")).split()[1])

    assert held() == 0
    tokens = [node.request("POST", f"/v1/locks/a{i}/acquire?ttl=10m")[2]["token"] for i in range(3)]
    until(lambda: held() == 3, "three are held")
    assert node.request("POST", f"/v1/locks/a0/release?token={tokens[0]}")[0] == 200
    until(lambda: held() == 2, "two are held")
