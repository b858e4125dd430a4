"""A node without space for a copy of its state streams its backups."""

import socket
import subprocess

import pytest

from tests.support.cluster import free_ports
from tests.support.node import Node, binary, until
from tests.support.small_disk import fill, load, small_disk  # noqa: F401

pytestmark = pytest.mark.parametrize("small_disk", ["128m"], indirect=True)


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("client", ["coordd", "etcdctl"])
def test_a_backup_of_a_full_disk_has_every_acknowledged_write(tmp_path, small_disk, client):  # noqa: F811
    etcd, file = f"127.0.0.1:{free_ports(1)[0]}", tmp_path / "backup"
    with Node(tmp_path, "--etcd-listen", etcd, data=small_disk / "data") as node:
        values = load(node, 10)
        (node.data / "ballast").unlink(missing_ok=True)
        fill(small_disk)
        for key in ("key0", "key5", "key9"):
            assert node.request("DELETE", f"/v1/kv/{key}")[0] < 300
            del values[key]
        if client == "coordd":
            run(binary(), "backup", file, "--endpoints", f"http://127.0.0.1:{node.port}")
        else:
            run("etcdctl", "--endpoints", etcd, "snapshot", "save", file)
        until(lambda: node.request("GET", "/v1/events?kind=backup")[2]["events"], "the backup is recorded")
        assert [event["reason"] for event in node.request("GET", "/v1/events?kind=backup")[2]["events"]] == ["taken"]
    run(binary(), "restore", file, "--data-dir", tmp_path / "restored")
    with Node(tmp_path, data=tmp_path / "restored") as node:
        assert node.request("GET", "/v1/kv?count_only=true")[2]["count"] == len(values)
        for key, value in values.items():
            assert node.request("GET", f"/v1/kv/{key}", headers={"Accept": "application/json"})[2]["value"] == value


def test_a_stalled_download_blocks_neither_the_next_backup_nor_a_shutdown(tmp_path, small_disk):  # noqa: F811
    with socket.socket() as first, socket.socket() as second, Node(tmp_path, data=small_disk / "data") as node:
        load(node, 20)
        fill(small_disk)
        for stalled in (first, second):
            stalled.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            stalled.settimeout(60)
            stalled.connect(("127.0.0.1", node.port))
            stalled.sendall(b"GET /v1/snapshot HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert stalled.recv(100).startswith(b"HTTP/1.1 200 ")
            first.close()
        until(lambda: "backup failed" in node.log_text(), "the first download counts as failed")
        assert "wrote a backup" not in node.log_text()
