"""The diagnosis counts a backup only if the node has sent all of it."""

import socket

import pytest

from tests.support.node import Node, until
from tests.support.small_disk import fill, load, small_disk  # noqa: F401


def download(node):
    until(lambda: node.request("GET", "/v1/snapshot")[0] == 200, "the earlier downloads have released their slots")


@pytest.mark.parametrize("small_disk", ["192m"], indirect=True)
@pytest.mark.parametrize("streamed", [False, True])
def test_neither_a_head_request_nor_an_aborted_download_is_a_backup(tmp_path, small_disk, streamed):  # noqa: F811
    with Node(tmp_path, data=small_disk / "data") as node:
        def reasons():
            return [event["reason"] for event in node.request("GET", "/v1/events?kind=backup")[2]["events"]]

        load(node, 20)
        if streamed:
            fill(small_disk)
        assert node.request("HEAD", "/v1/snapshot")[0] == 200
        with socket.socket() as client:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.settimeout(60)
            client.connect(("127.0.0.1", node.port))
            client.sendall(b"GET /v1/snapshot HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert client.recv(100).startswith(b"HTTP/1.1 200 ")
        assert until(reasons, "the download is recorded") == ["failed"]
        view = node.request("GET", "/v1/cluster")[2]
        assert view["last_backup"] is None and "backup_failed" in [problem["code"] for problem in view["problems"]]
        download(node)
        until(lambda: "taken" in reasons(), "the backup is recorded")
        assert reasons() == ["taken", "failed"]


def test_a_burst_of_events_does_not_displace_a_backup(tmp_path):
    with Node(tmp_path) as node:
        until(lambda: node.request("GET", "/v1/events")[0] == 200, "the cluster records events")
        for _ in range(12):
            assert node.request("PUT", "/v1/kv/k", "x")[0] < 300  # Backups of the same revision can share one event.
            download(node)
        until(lambda: len(node.request("GET", "/v1/events?kind=backup")[2]["events"]) == 12, "all backups are recorded")
