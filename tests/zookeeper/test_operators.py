"""Operators see, back up and delete through the native API what ZooKeeper clients have stored."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path

from tests.support.node import binary, until
from tests.zookeeper.servers import ZooKeeperNode
from tests.zookeeper.wire import Change, Mode, create, get_data

Start = Callable[..., ZooKeeperNode]


def test_the_native_api_shows_and_ends_a_session(own_node: Start) -> None:
    node = own_node()
    with node.session() as holder, node.session() as waiter, node.client() as watcher:
        holder.pipeline([create("/a", None), create("/a/lock", b"\xff", Mode.EPHEMERAL)])
        waiter.call(get_data("/a/lock", watch=True))
        assert node.request("GET", "/v1/znodes/a")[2]["data"] is None
        lock = node.request("GET", "/v1/znodes/a/lock")[2]
        assert (lock["data"], lock["stat"]["session"]) == ({"base64": "/w=="}, f"L{holder.session_id:x}")
        wanted = {"coordd_znodes 6", "coordd_znodes_ephemeral 1", "coordd_znode_sessions 2",
                  'coordd_znode_events_total{event="created"} 2'}
        until(lambda: wanted <= set(node.request("GET", "/metrics")[2].splitlines()), "the metrics are current", pause_s=0.1)

        watcher.send("GET", "/v1/watch?prefix=/znodes/a/&initial=true", headers={"Accept": "text/event-stream"})
        events = (json.loads(line[5:]) for line in watcher.connection.getresponse() if line.startswith(b"data:"))
        types = (event["type"] for event in events if event.get("path") == "/znodes/a/lock")
        assert next(types) == "present"
        assert node.request("DELETE", f"/v1/zookeeper/sessions/{lock['stat']['session']}")[2]["ended"]
        assert next(types) == "deleted"
        assert waiter.next_event()[:2] == (Change.DELETED, "/a/lock")
        holder.wait_closed()


def test_a_restore_keeps_stats_and_repeats_no_zxid(own_node: Start, tmp_path: Path) -> None:
    node, backup = own_node(), tmp_path / "backup"
    with node.session() as client:
        client.call(create("/a", b"kept"))
        before = client.call(get_data("/a"))
        subprocess.run([binary(), "backup", backup, "--endpoints", f"http://127.0.0.1:{node.port}"], check=True, timeout=120)
        lost = client.reply(create("/b")).zxid
    node.stop()
    subprocess.run([binary(), "restore", backup, "--data-dir", tmp_path / "restored"], check=True, timeout=120)
    with own_node(data=tmp_path / "restored").session() as client:
        assert client.call(get_data("/a")) == before
        client.call(create("/b"))
        assert lost < client.zxid < 2**53


def test_only_new_sessions_reattach_after_a_restore(own_node: Start, tmp_path: Path) -> None:
    node, backup = own_node(), tmp_path / "backup"
    with node.session() as holder:
        holder.call(create("/older-lock", mode=Mode.EPHEMERAL))
        subprocess.run([binary(), "backup", backup, "--endpoints", f"http://127.0.0.1:{node.port}"], check=True, timeout=120)
        holder.call(create("/lock", mode=Mode.EPHEMERAL))
    node.stop()
    subprocess.run([binary(), "restore", backup, "--data-dir", tmp_path / "restored"], check=True, timeout=120)
    restored = own_node(data=tmp_path / "restored")
    with restored.reattach(holder) as former, restored.session() as rival:
        rival.call(create("/lock", mode=Mode.EPHEMERAL))
        assert former.timeout_ms == 0, "two clients hold the lock"
        rival.call(get_data("/older-lock"))
    with restored.reattach(rival) as again:
        assert again.session_id == rival.session_id
