"""The lines of api/guide/operations.md, as they stand, take a cluster from the released version through all that they tell."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from tests.cluster.test_upgrade import RELEASED, SHIPPED
from tests.support.cluster import BLOCK, free_ports
from tests.support.node import BROKEN, TOP, Client, Node, until

PAGE = (Path(TOP) / "api" / "guide" / "operations.md").read_text()
SECTIONS = [(part.split("\n")[0], "\n".join(line[4:] for line in part.split("\n") if line.startswith("    ")))
            for part in re.split(r"(?m)^## ", PAGE)[1:]]


def free_decades():
    """Returns two numbers that replace the 740 and 741 of the page. No other test process uses their twenty ports."""
    first = (free_ports(BLOCK - 1)[0] + 9) // 10
    return first, first + 1


class Shell:
    """One shell for the whole page, as whoever copies from it has."""

    def __init__(self, directory):
        self.directory, self.programs = directory, directory / "programs"
        self.programs.mkdir()
        self.http, self.peers = free_decades()
        environment = {name: value for name, value in os.environ.items() if not name.startswith("COORDD_")}
        environment["PATH"] = f"{self.programs}:{environment['PATH']}"
        self.output = open(directory / "output", "wb")
        self.process = subprocess.Popen(["bash", "-e"], cwd=directory, env=environment, stdin=subprocess.PIPE,
                                        stdout=self.output, stderr=self.output)

    def install(self, program):
        link = self.programs / "new"
        link.symlink_to(program)
        link.rename(self.programs / "coordd")

    def run(self, lines):
        done = self.directory / "done"
        lines = lines.replace(":740", f":{self.http}").replace(":741", f":{self.peers}")
        self.process.stdin.write(f"{lines}\ntouch done\n".encode())
        self.process.stdin.flush()
        until(lambda: done.exists() or self.process.poll() is not None, lines, 120, 0.02)
        assert done.exists(), self.told()
        done.unlink()

    def told(self):
        files = [self.directory / "output", *self.directory.glob("n?.log")]
        return "".join(f"--- {file.name}\n{file.read_text()[-3000:]}\n" for file in files)

    def close(self):
        self.process.stdin.close()
        self.process.wait(60)
        for file in self.directory.glob("n?.pid"):
            subprocess.run(["kill", "-9", file.read_text().strip()], check=False, stderr=subprocess.DEVNULL)
        self.output.close()

    def ask(self, number, method, path, body=None):
        try:
            with Client(self.http * 10 + number, "localhost") as client:
                return client.request(method, path, body)
        except BROKEN:
            return 0, {}, None


@pytest.fixture
def shell(tmp_path):
    shell = Shell(tmp_path)
    try:
        yield shell
    except BaseException:
        print(shell.told())
        raise
    finally:
        shell.close()


def members(shell, number):
    answer = shell.ask(number, "GET", "/v1/cluster")[2] or {"members": []}
    voters = [m for m in answer["members"] if m["role"] in ("leader", "follower") and m["healthy"]]
    return sorted((m["name"], m["peer"].split(":")[0]) for m in voters)


def test_the_page_does_what_it_says(shell):
    old = Path(RELEASED).is_file()
    shell.install(RELEASED if old else SHIPPED)
    address, token = "127.0.0.1", None
    for title, lines in SECTIONS[:-1]:
        if title == "Upgrade":
            assert ("level" in shell.ask(1, "GET", "/v1/cluster")[2]) != old
            shell.install(SHIPPED)
        if title == "Move to new addresses":
            address = "127.0.0.2"
        shell.run(lines)
        expected = [(f"n{i}", address) for i in (1, 2, 3)]
        until(lambda: all(members(shell, i) == expected for i in (1, 2, 3)), f"{title}: three vote\n{shell.told()}", pause_s=0.05)
        if not token:
            assert shell.ask(1, "PUT", "/v1/kv/kept", "1")[0] == 201
            token = shell.ask(2, "POST", "/v1/locks/kept/acquire?ttl=1h")[2]["token"]
        for i in (1, 2, 3):
            assert shell.ask(i, "GET", "/v1/kv/kept")[0] == 200, title
            assert shell.ask(i, "GET", f"/v1/locks/kept/check?token={token}")[0] == 200, title
    assert token and address == "127.0.0.2" and len(SECTIONS) == 11


def test_what_is_to_be_watched_is_there(tmp_path):
    table = PAGE[PAGE.index("## What to watch"):]
    with Node(tmp_path) as node:
        metrics = node.request("GET", "/metrics")[2]
    sources = "".join(path.read_text() for path in (Path(TOP) / "coordd").rglob("*.c"))
    sources = re.sub(r'"\s*\n\s*"', "", sources)  # The formatter splits long messages into several literals.
    for name in set(re.findall(r"coordd_\w+", table)):
        if "certificate_expiry" in name:
            continue  # only where there are certificates: process/test_tls.py
        assert f"# TYPE {name} " in metrics, name
    for line in table.splitlines()[5:]:
        for text in re.findall(r"`([^`]+)`", line.split("|")[2] if line.startswith("|") else ""):
            assert text in sources, text
