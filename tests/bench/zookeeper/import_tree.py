"""Measures the duration and the memory of `coordd import-zookeeper` into three nodes."""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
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


def measure(source: RealZooKeeper, cluster: ZooKeeperCluster, recheck: bool) -> list[str]:
    source_s, start, peak_mb = cpu_s([source.process.pid]), time.monotonic(), 0.0
    command = [binary(), "import-zookeeper", source.hosts]
    with subprocess.Popen(command, env=environment(cluster["n1"]), stderr=subprocess.PIPE, text=True) as process:
        for progress in process.stderr:
            print(progress, end="")
            if recheck and not peak_mb:
                with source.session() as client:
                    client.call(CLOSE)
            peak_mb = memory_mb([process.pid], "VmHWM")
        own_s = cpu_s([process.pid])
    assert process.returncode == 0
    nodes_s = cpu_s([node.pid for node in cluster.nodes.values()])
    results = time.monotonic() - start, peak_mb, own_s, cpu_s([source.process.pid]) - source_s, nodes_s
    return [figures.number(each) for each in results]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--thousands", type=int, default=1000, help="thousands of znodes, with 100 bytes each")
    parser.add_argument("--recheck", action="store_true", help="open a session during the import, which causes a second walk")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    with tempfile.TemporaryDirectory(dir=options.build.resolve()) as directory, Source(Path(directory, "zk")) as source:
        fill(source, options.thousands)
        with ZooKeeperCluster(directory) as cluster:
            row = [f"{options.thousands * 1000:,}", *measure(source, cluster, options.recheck)]
        version = source.word("srvr").split()[2].partition("-")[0]
    head = ["Znodes", "Duration, s", "Peak memory of the command, MB", "CPU time of the command, s", "CPU time of ZooKeeper, s",
            "CPU time of all nodes, s"]
    text = f"{figures.table(head, [row])}\n{figures.where(figures.commit(), f'ZooKeeper {version}')}\n"
    print(text)
    if options.thousands == parser.get_default("thousands") and not options.recheck:
        figures.write("import", text, Path(__file__).with_name("README.md"))


if __name__ == "__main__":
    main()
