"""Measures the memory of an idle node, and writes it into ../scaling.md.

    /usr/bin/python3 tests/bench/compare/idle.py [--build DIRECTORY]
"""

import argparse
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.support.cluster import free_ports  # noqa: E402
from tests.support.node import until  # noqa: E402

IDLE_S = 5


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", default=str(TOP / "build"))
    coordd = str(Path(parser.parse_args().build).resolve() / "coordd")
    version = re.search(r"\((\w{7})", subprocess.check_output([coordd, "version"], text=True))[1]
    address = f"127.0.0.1:{free_ports(1)[0]}"
    health = [coordd, "health", "--endpoints", f"http://{address}"]
    with tempfile.TemporaryDirectory() as directory, \
            subprocess.Popen([coordd, "serve", "--listen", address], cwd=directory, stderr=subprocess.DEVNULL) as node:
        try:
            until(lambda: subprocess.run(health, capture_output=True, check=False).returncode == 0, "the node is ready")
            time.sleep(IDLE_S)
            status = Path(f"/proc/{node.pid}/status").read_text(encoding="utf-8")
        finally:
            node.terminate()
    rows = [[title, figures.number(int(re.search(rf"{field}:\s*(\d+)", status)[1]) * 1024 / 1e6, 2)]
            for title, field in (("Resident, including shared libraries and mapped files (`VmRSS`)", "VmRSS"),
                                 ("The anonymous part of that, such as the heap and the stacks (`RssAnon`)", "RssAnon"))]
    text = f"{figures.where(version)}\n\n{figures.table(['Memory', 'MB'], rows)}"
    figures.write("idle", text, figures.SCALING)
    print(text)


if __name__ == "__main__":
    main()
