"""Compressed values and long keys, from a running node through the offline commands."""

import re
import subprocess

from tests.support.node import Node, binary, until

VALUES = {"k" * size + str(number): f"{9 - number} of {size}; " * 10000 for size in (1, 4000) for number in range(6)}


def metric(node, name):
    return int(re.search(rf"^coordd_{name} (\d+)$", node.request("GET", "/metrics")[2], re.M)[1])


def store(node, values):
    for key, value in values.items():
        assert node.request("PUT", f"/v1/kv/{key}", value)[0] == 201
    until(lambda: metric(node, "state_rows_dirty") == 0, "the state is committed")


def check(node):
    """Sorting by value holds more values than the state keeps unpacked."""
    assert metric(node, "state_bytes") < sum(map(len, VALUES.values())) / 2
    status, _, response = node.request("POST", "/v1/txn", {"then": [{"op": "kv.range", "order": "value"}]})
    assert status == 200, response
    items = response["results"][0]["result"]["keys"]
    assert [(item["key"], item["value"]) for item in items] == sorted(VALUES.items(), key=lambda item: item[1])


def test_they_survive_a_restore_and_a_recovery(tmp_path):
    def run(*arguments):
        subprocess.run([binary(), *arguments], capture_output=True, timeout=60, check=True)

    with Node(tmp_path / "old") as node:
        store(node, VALUES)
        check(node)
        run("backup", tmp_path / "file", "--endpoints", f"http://127.0.0.1:{node.port}")
    run("restore", tmp_path / "file", "--data-dir", tmp_path / "restored")
    run("recover", "--data-dir", node.data)
    for data in tmp_path / "restored", node.data:
        with Node(tmp_path / "new", data=data) as new:
            check(new)
