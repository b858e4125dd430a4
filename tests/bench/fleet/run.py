"""Takes a fleet of Go programs through deployments and failures, and prints what each event costs."""

import argparse
import contextlib
import ctypes
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import servers  # noqa: E402
from tests.bench.fleet.fleet import Fleet, build_host  # noqa: E402
from tests.bench.fleet.nodes import EtcdNodes, Nodes  # noqa: E402
from tests.bench.rivals import programs  # noqa: E402
from tests.support.go import OPTIMIZED  # noqa: E402

CLONE_NEWNET = 0x40000000


def enter_own_network():
    """connect() becomes very slow when one destination has used half of the local ports, so the range must be wider."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET):
        sys.exit("This benchmark needs root, because it creates a network namespace.")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    Path("/proc/sys/net/ipv4/ip_local_port_range").write_text("1024 65535")


def measure(fleet, title, event):
    start = time.monotonic()
    event()
    happened = time.monotonic()
    fleet.wait_until_served()
    served = time.monotonic()
    nodes = fleet.nodes.running()
    processes = [*([pid] for pid in nodes.values()), [host.pid for host in fleet.hosts]]
    before = [servers.cpu_s(pids) for pids in processes]
    fleet.outlast_ttl()
    cores = [round((servers.cpu_s(pids) - cpu_s) / (time.monotonic() - served), 3) for pids, cpu_s in zip(processes, before)]
    heap = [round(servers.memory_mb(pids, "RssAnon")) for pids in processes]
    each_ms = 60_000 / (fleet.groups * fleet.size)
    print(f"{title}: took {happened - start:.1f} s, all served {served - happened:.1f} s later,"
          f" {fleet.lost_grants()} grants lost so far\n"
          f"  nodes: {[fleet.nodes.open_files(name) for name in nodes]} open files, {heap[:-1]} MB, {cores[:-1]} cores;"
          f" programs: {heap[-1]} MB, {cores[-1]} cores\n"
          f"  CPU ms for each program and minute: {sum(cores[:-1]) * each_ms:.1f} + {cores[-1] * each_ms:.1f}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--programs", type=int, default=3000)
    parser.add_argument("--group-size", type=int, default=20)
    parser.add_argument("--memory-mib", type=int, default=4096, help="the memory of each node")
    parser.add_argument("--tls", action="store_true")
    parser.add_argument("--spread", action="store_true")
    parser.add_argument("--etcd", action="store_true", help="measure etcd instead")
    parser.add_argument("--events", default="", metavar="PATTERN", help="after the start, run only the events that match")
    options = parser.parse_args()
    build = options.build.resolve()
    os.environ["TEST_COORDD"] = str(build / "coordd")
    program = programs.put_on_path() / "fleet_host" if options.etcd else build_host(build, **OPTIMIZED)
    directory = Path(tempfile.mkdtemp(prefix="fleet-", dir=build))
    print(f"The logs are in {directory}.", flush=True)
    enter_own_network()
    nodes = EtcdNodes(directory, options.tls) if options.etcd else Nodes(directory, options.memory_mib, options.tls)
    with (contextlib.closing(nodes),
          Fleet(nodes, program, options.programs // options.group_size, options.group_size, options.spread) as fleet):
        ports = *nodes.ports.values(), *nodes.peers.values()
        Path("/proc/sys/net/ipv4/ip_local_reserved_ports").write_text(",".join(map(str, ports)))
        for title, event in fleet.events().items():
            if title == "Start" or re.search(options.events, title):
                measure(fleet, title, event)


if __name__ == "__main__":
    main()
