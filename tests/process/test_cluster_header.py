"""Coord-Cluster tells a cluster that was created again from one that was restored or recovered."""

import subprocess
from pathlib import Path
from typing import Any

from tests.support.node import Node, binary


def run(*arguments: Any) -> None:
    subprocess.run([binary(), *map(str, arguments)], check=True, timeout=120)


def acquire(node: Node) -> tuple[int, dict[str, str]]:
    _, headers, grant = node.request("POST", "/v1/locks/a/acquire?ttl=1h")
    return grant["token"], {"Coord-Cluster": headers["Coord-Cluster"]}


def test_another_cluster_applies_nothing(tmp_path: Path) -> None:
    with Node(tmp_path / "old") as node:
        _, old = acquire(node)
    with Node(tmp_path / "new") as node:
        token, new = acquire(node)
        both = {"Coord-Cluster": ",".join([*new.values(), *old.values()])}
        release = {"op": "lock.release", "name": "a", "token": token}
        requests = [("POST", f"/v1/locks/a/{action}?token={token}", None) for action in ("renew", "release")]
        for request in *requests, ("POST", "/v1/batch", {"requests": [release]}), ("GET", "/v1/watch?prefix=/&since=1", None):
            for sent in old, both:
                status, headers, problem = node.request(*request, sent)
                assert (status, problem["code"], headers["Coord-Cluster"]) == (409, "other_cluster", *new.values())
        for sent in new, {"Coord-Cluster": ""}:
            assert node.request(*requests[0], sent)[0] == 200


def test_a_grant_survives_a_restore_and_a_recovery(tmp_path: Path) -> None:
    backup, data = tmp_path / "backup", tmp_path / "data"
    with Node(tmp_path / "first") as node:
        token, sent = acquire(node)
        ids = {node.request("GET", "/version")[2]["cluster_id"]}
        run("backup", backup, "--endpoints", f"http://127.0.0.1:{node.port}")
    for command in ["restore", backup], ["recover"]:
        run(*command, "--data-dir", data)
        with Node(tmp_path / "next", data=data) as node:
            assert node.request("POST", f"/v1/locks/a/renew?token={token}", None, sent)[0] == 200
            ids.add(node.request("GET", "/version")[2]["cluster_id"])
    assert len(ids) == 3
