"""Runs the commands that back up and restore a cluster."""

import subprocess

from tests.support.node import binary


def coordd(*arguments):
    done = subprocess.run([binary(), *map(str, arguments)], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def back_up(cluster, name, file):
    coordd("backup", file, "--endpoints", f"http://127.0.0.1:{cluster.ports[name]}")


def put(client, name, value):
    status, _, answer = client.request("PUT", f"/v1/kv/{name}", value)
    assert status < 300, answer
    return answer["revision"]
