"""The commands that move a tree between ZooKeeper and coordd, and a way to compare trees."""

import os
import subprocess
from pathlib import Path

from tests.support.node import Node, binary
from tests.zookeeper import wire
from tests.zookeeper.client import Client


def environment(node: Node) -> dict[str, str]:
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("COORDD_")}
    return inherited | {"COORDD_ENDPOINTS": f"http://127.0.0.1:{node.port}"}


def coordd(node: Node, *arguments: str | Path, status: int = 0, stdin: str = "", cwd: Path | None = None) -> str:
    """Runs a command for the node's cluster, and returns all that it has printed."""
    done = subprocess.run([binary(), *arguments], env=environment(node), input=stdin, cwd=cwd, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=600, check=False)
    assert done.returncode == status, done.stdout
    return done.stdout


def tree(client: Client) -> dict[str, tuple]:
    """Returns the data, the stat and the ACL of every znode."""
    found, level = {}, ["/"]
    client.call(wire.sync())
    while level:
        contents, acls = (client.pipeline([read(path) for path in level]) for read in (wire.get_data, wire.get_acl))
        assert not any(reply.error for reply in contents + acls)
        found |= {path: (*content.value, acl.value[0]) for path, content, acl in zip(level, contents, acls)}
        level = [f"{path.rstrip('/')}/{name}" for path in level if found[path][1].children
                 for name in client.call(wire.get_children(path))]
    return found
