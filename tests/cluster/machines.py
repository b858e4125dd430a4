"""Runs the ```bash blocks of the manual's pages for several machines, in one shell, as a reader who pastes them does.

The networks 10.0.N.0 become loopback networks, the ports become free ones, and machines.sh replaces ssh, scp, systemctl and apt.
"""

import os
import re
import shlex
import signal
import subprocess
from pathlib import Path

from tests.api.guide_examples import EXAMPLE, Example
from tests.support.cluster import free_ports
from tests.support.node import BROKEN, TOP, Client, binary, until

GUIDE = Path(TOP) / "api" / "guide"


def examples(page, heading=None):
    """Returns the ```bash blocks of a page, or those between a heading and the next one."""
    text = (GUIDE / page).read_text()
    if heading:
        text = re.split(r"\n#{2,} ", text.split(f"# {heading}\n")[1])[0]
    text = text.replace("```sh\n", "```single-node\n").replace("```bash\n", "```sh\n")
    found = [Example(match) for match in EXAMPLE.finditer(text)]
    assert found, f"{page} has no commands under {heading}"
    return found


class Machines:
    def __init__(self, directory, count):
        self.directory = directory
        self.port, self.peer_port = free_ports(2)
        for number in range(1, count + 1):
            for folder in "etc", "lib/data", "root":
                (self.machine(number) / folder).mkdir(parents=True)
            (self.machine(number) / "program").symlink_to(Path(binary()).resolve())
        environment = {name: value for name, value in os.environ.items() if not name.startswith("COORDD_")}
        environment["PATH"] = f"{Path(binary()).resolve().parent}:{environment['PATH']}"
        self.shell = subprocess.Popen(["bash", "-e", "-o", "pipefail"], cwd=directory, env=environment, stdin=subprocess.PIPE,
                                      start_new_session=True)
        self.run(f". {shlex.quote(str(Path(__file__).with_suffix('.sh')))}")

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        try:
            os.killpg(self.shell.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.shell.communicate()
        if failure:
            print(*(f"--- {file}\n{file.read_text()[-3000:]}" for file in self.directory.glob("machines/*/log")), sep="\n")

    def machine(self, number):
        return self.directory / "machines" / f"127.1.0.{number}"

    def run(self, script):
        """Runs the commands, and returns what they printed."""
        for shown, used in {"10.0.0.": "127.1.0.", "10.0.1.": "127.1.1.", ":7400": f":{self.port}", ":7401": f":{self.peer_port}",
                            "/root/": "root/", "/etc/coordd/": "etc/", "/var/lib/coordd/": "lib/",
                            "/run/credentials/coordd.service/": "credentials/",
                            "/usr/share/coordd/": f"bash {shlex.quote(str(TOP))}/deploy/"}.items():
            script = script.replace(shown, used)
        done, output = self.directory / "done", self.directory / "output"
        output.write_text("")
        self.shell.stdin.write(f"{{\n{script}\n}} </dev/null >output 2>&1\ntouch done\n".encode())
        self.shell.stdin.flush()
        until(lambda: done.exists() or self.shell.poll() is not None, script, 120, 0.02)
        assert done.exists(), script + output.read_text()
        done.unlink()
        return output.read_text()

    def follow(self, page, heading=None):
        """Runs the examples of a page or section, and compares what they print with the page."""
        for example in examples(page, heading):
            example.printed = self.run(example.match["script"])
            assert example.is_right(), str(example)

    def request(self, number, method, path, body=None):
        try:
            with Client(self.port, f"127.1.0.{number}") as client:
                return client.request(method, path, body)
        except BROKEN:
            return 0, {}, None
