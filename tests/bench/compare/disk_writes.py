"""Counts what a quiet cluster writes to its disks, compares it with etcd, and writes the results into ../deployments.md.

    /usr/bin/python3 tests/bench/compare/disk_writes.py [--build DIRECTORY] [--seconds N] [--print-only]

It needs root, and uses the first etcd in PATH.
"""

import argparse
import contextlib
import os
import random
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.bench.compare.catch_up import call  # noqa: E402
from tests.bench.compare.history import b64  # noqa: E402
from tests.bench.compare.servers import Coordd, Etcd, versions  # noqa: E402

KEYS, VALUE_BYTES, BATCH, RATES, WARM_UP_S = 10_000, 100, 100, (5, 50), 6
COLUMNS = ["KiB written", "Writes", "Flushes", "KiB that `iotop` shows"]
STARTING = threading.Lock()  # Choosing ports is not thread-safe.


@contextlib.contextmanager
def dedicated_disk(directory: Path) -> Iterator[Path]:
    """Mounts ext4 on a loop device, and yields the file with the counters of that device."""
    image = directory.with_suffix(".image")
    directory.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "2G"], check=True,
                   stdout=subprocess.DEVNULL)
    subprocess.run(["mount", "-o", "loop", image, directory], check=True)
    try:
        device = directory.stat().st_dev
        yield Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    finally:
        subprocess.run(["umount", "-l", directory], check=True)


def totals(disks: list[Path], pids: list[int]) -> list[float]:
    """Returns the sums of all nodes in the order of COLUMNS. The kernel's Documentation/block/stat.rst has the fields."""
    writes, sectors, flushes = (sum(int(disk.read_text().split()[field]) for disk in disks) for field in (4, 6, 15))
    accounted = sum(int(Path(f"/proc/{pid}/io").read_text().split("\nwrite_bytes:")[1].split()[0]) for pid in pids)
    return [sectors / 2, writes, flushes, accounted / 1024]


def put_request(key: int, draw: random.Random) -> dict[str, str]:
    return {"key": b64(b"k/%07d" % key), "value": b64(draw.randbytes(VALUE_BYTES))}


def put_at_rate(port: int, rate: int, seconds: int, draw: random.Random) -> None:
    """Sends one put at a time, because concurrent ones would share their flushes."""
    began = time.monotonic()
    for number in range(rate * seconds):
        call(port, "kv/put", **put_request(draw.randrange(KEYS), draw))
        time.sleep(max(0, began + (number + 1) / rate - time.monotonic()))
    if time.monotonic() - began > seconds + 2:
        raise RuntimeError(f"the machine is too busy for {rate} puts per second")


def measure(kind: type[Coordd] | type[Etcd], prefix: str, options: argparse.Namespace) -> dict[int, list[str]]:
    draw, results = random.Random(1), {}
    with tempfile.TemporaryDirectory(dir=options.build.resolve()) as place, contextlib.ExitStack() as stack:
        disks = [stack.enter_context(dedicated_disk(Path(place, f"{prefix}{number}"))) for number in (1, 2, 3)]
        with STARTING:
            system = kind(Path(place))
        stack.callback(system.close)
        port = system.etcd_ports[system.leader()]
        for first in range(0, KEYS, BATCH):
            call(port, "kv/txn", success=[{"request_put": put_request(key, draw)} for key in range(first, first + BATCH)])
        for name in system.names:
            system.kill(name)
            system.restart(name)
        port = system.etcd_ports[system.leader()]
        for rate in RATES:
            put_at_rate(port, rate, WARM_UP_S, draw)
            before = totals(disks, system.pids)
            put_at_rate(port, rate, options.seconds, draw)
            results[rate] = [figures.number((end - start) / len(disks) / options.seconds)
                             for start, end in zip(before, totals(disks, system.pids), strict=True)]
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--seconds", type=int, default=21, help="the duration of each rate")
    parser.add_argument("--print-only", action="store_true", help="leave the benchmark page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    where = figures.where(figures.commit())
    with ThreadPoolExecutor() as pool:
        runs = {"coordd": pool.submit(measure, Coordd, "n", options),
                versions("etcd")[0]: pool.submit(measure, Etcd, "e", options)}
    rows = [[f"{rate} puts: {name}", *run.result()[rate]] for rate in RATES for name, run in runs.items()]
    text = f"{where}\n\n{figures.table(['For each node and second', *COLUMNS], rows)}"
    print(text)
    if not options.print_only:
        figures.write("disk-writes", text, figures.DEPLOYMENTS)


if __name__ == "__main__":
    main()
