"""Prints the duration and the memory of `coordd import-zookeeper` into three nodes."""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare.servers import cpu_s, memory_mb  # noqa: E402
from tests.support.node import binary  # noqa: E402
from tests.zookeeper.moving import environment  # noqa: E402
from tests.zookeeper.servers import RealZooKeeper, ZooKeeperCluster  # noqa: E402
from tests.zookeeper.wire import CLOSE, create, multi  # noqa: E402


class Source(RealZooKeeper):
    jvm_flags: list[str] = []


def fill(source: RealZooKeeper, thousands: int) -> None:
    with source.session() as client:
        for parent in range(thousands):
            client.call(multi(create(f"/{parent}"), *(create(f"/{parent}/child-{i}", bytes(100)) for i in range(999))))
        client.call(CLOSE)


def measure(source: RealZooKeeper, cluster: ZooKeeperCluster) -> None:
    source_s, start, peak_mb = cpu_s([source.process.pid]), time.monotonic(), 0.0
    command = [binary(), "import-zookeeper", source.hosts]
    with subprocess.Popen(command, env=environment(cluster["n1"]), stderr=subprocess.PIPE, text=True) as process:
        for progress in process.stderr:
            print(progress, end="")
            peak_mb = memory_mb([process.pid], "VmHWM")
        own_s = cpu_s([process.pid])
    assert process.returncode == 0
    print(f"{time.monotonic() - start:.0f} s, with {peak_mb:.0f} MB in the command. CPU time: command {own_s:.1f} s, "
          f"ZooKeeper {cpu_s([source.process.pid]) - source_s:.1f} s, "
          f"nodes {cpu_s([node.pid for node in cluster.nodes.values()]):.1f} s.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--thousands", type=int, default=1000, help="thousands of znodes, with 100 bytes each")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    with tempfile.TemporaryDirectory(dir=options.build.resolve()) as directory, Source(Path(directory, "zk")) as source:
        fill(source, options.thousands)
        with ZooKeeperCluster(directory) as cluster:
            measure(source, cluster)


if __name__ == "__main__":
    main()
