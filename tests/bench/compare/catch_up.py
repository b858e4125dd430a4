"""Measures how long an empty node needs to catch up, compares it with etcd, and writes the results into ../deployments.md.

    /usr/bin/python3 tests/bench/compare/catch_up.py [--build DIRECTORY] [--megabytes N] [--print-only]

It uses the first etcd in PATH.
"""

import argparse
import contextlib
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.bench.compare.history import VALUE_BYTES, b64  # noqa: E402
from tests.bench.compare.servers import CoorddAlone, Etcd, Processes, ask  # noqa: E402
from tests.support.cluster import free_ports  # noqa: E402
from tests.support.node import until  # noqa: E402

BATCH = 25  # This makes enough log entries for etcd to send a snapshot.


def call(port, path, **request):
    return until(lambda: ask(port, "POST", f"/v3/{path}", json.dumps(request), 60), f"{path} succeeds", 600, 0.02)


def load(port, megabytes):
    def write(batch):
        draw = random.Random(batch)  # Repeated values would flatter a compressed snapshot.
        values = [b64(draw.randbytes(VALUE_BYTES)) for _ in range(BATCH)]
        call(port, "kv/txn", success=[{"request_put": {"key": b64(b"%08d/%d" % (batch, number)), "value": value}}
                                      for number, value in enumerate(values)])

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(write, range(megabytes * 1_000_000 // VALUE_BYTES // BATCH)))
    call(port, "kv/put", key=b64(b"last"))


def seconds_to_catch_up(launch, port):
    os.sync()
    start, request = time.perf_counter(), json.dumps({"key": b64(b"last"), "serializable": True})
    launch()
    until(lambda: "kvs" in (ask(port, "POST", "/v3/kv/range", request, 1) or {}), "the node has the last key", 600, 0.02)
    return time.perf_counter() - start


class GrowingCoordd(CoorddAlone):
    def __init__(self, directory):
        super().__init__(directory)
        self.port = self.etcd_ports["n1"]

    def add_node(self, name):
        [port] = free_ports(1)
        flags = ["--observer", "--etcd-listen", f"127.0.0.1:{port}"]
        took = seconds_to_catch_up(lambda: self.cluster.join(name, "n1", *flags), port)
        self.kill(name)
        return took


class GrowingEtcd(Etcd):
    def __init__(self, directory):
        self.program = ["etcd"]
        Processes.__init__(self, directory, ["n1"])
        self.port = self.ports["n1"]

    def command(self, name):
        return [*super().command(name), "--quota-backend-bytes", str(8 << 30), "--snapshot-count", "1000",
                "--initial-cluster-state", "new" if name == "n1" else "existing"]

    def add_node(self, name):
        self.ports[name], self.peers[name] = free_ports(2)
        added = call(self.port, "cluster/member/add", peerURLs=[f"http://127.0.0.1:{self.peers[name]}"], isLearner=True)
        took = seconds_to_catch_up(lambda: self.launch(name), self.ports[name])
        self.kill(name)
        call(self.port, "cluster/member/remove", ID=added["member"]["ID"])
        del self.peers[name]
        return took


def measure(options, kind):
    with tempfile.TemporaryDirectory(dir=options.build.resolve()) as place, contextlib.closing(kind(Path(place))) as system:
        load(system.port, options.megabytes)
        times = [system.add_node(f"n{2 + number}") for number in range(options.rounds)]
    return [figures.number(value, 2) for value in (statistics.median(times), min(times), max(times))]


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--megabytes", type=int, default=1200, help="the size of all values")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--print-only", action="store_true", help="leave the benchmark page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    etcd = "etcd " + subprocess.check_output(["etcd", "--version"], text=True).split()[2]
    rows = [["coordd", *measure(options, GrowingCoordd)], [etcd, *measure(options, GrowingEtcd)]]
    head = [f"{options.megabytes:,} MB of values", "Median (s)", "Shortest", "Longest"]
    text = f"{figures.where(figures.commit())}\n\n{figures.table(head, rows)}"
    print(text)
    if not options.print_only:
        figures.write("catch-up", text, figures.DEPLOYMENTS)


if __name__ == "__main__":
    main()
