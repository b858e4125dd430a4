"""Measures three nodes with 384 MiB and many keys with a TTL, and writes the results into ../scaling.md.

    /usr/bin/python3 tests/bench/compare/leases.py [--build DIRECTORY] [--print-only]
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.bench.compare.servers import memory_mb, wait_idle  # noqa: E402
from tests.support.cluster import Cluster, Member  # noqa: E402
from tests.support.node import Client, until  # noqa: E402

MEMORY_MIB, BATCH, LOADERS, TRANSFERS, STEADY_S = 384, 1000, 4, 3, 2
# The keys of all batches differ only in the digits that replace the #, so the client needs almost no CPU time.
BODY = '{"then":[' + ",".join(f'{{"op":"kv.put","key":"s/#{number:03}","value":"0123456789abcdef","ttl":"7d"}}'
                              for number in range(BATCH)) + "]}"


class SmallMember(Member):
    launcher = ("prlimit", f"--data={MEMORY_MIB << 20}")


class SmallCluster(Cluster):
    kind_of_member = SmallMember


def create_keys(cluster: Cluster, first: int, end: int) -> None:
    """Writes through the leader. A request that is repeated writes the same keys again."""
    batches, port = iter(range(first // BATCH, end // BATCH)), cluster.ports[cluster.wait_leader()]

    def loader(_: int) -> None:
        with Client(port) as client:
            def is_written(body: str) -> bool:
                client.send("POST", "/v1/txn", body)
                response = client.connection.getresponse()
                text = response.read()
                assert response.status in (200, 503, 504), text
                return bool(response.status == 200)

            for batch in batches:
                body = BODY.replace("#", f"{batch:06}")
                until(lambda body=body: is_written(body), f"the cluster accepts batch {batch}", 60, 0.01)

    with ThreadPoolExecutor(LOADERS) as pool:
        list(pool.map(loader, range(LOADERS)))


def heap_mb(cluster: Cluster) -> float:
    pids = [node.pid for node in cluster.nodes.values()]
    wait_idle(pids)
    return float(max(memory_mb([pid], "RssAnon") for pid in pids))


def transfer_s(cluster: Cluster) -> float:
    """Returns the time from the request until the end of the last slow or failed write."""
    leader, successor, bystander = cluster.roles()
    with ThreadPoolExecutor() as pool, Client(cluster.ports[bystander]) as client:
        began = served = time.monotonic()
        transfer = pool.submit(cluster.ask, leader, "POST", f"/v1/cluster/transfer?to={successor}", 30)
        while not transfer.done() or time.monotonic() < served + STEADY_S:
            assert time.monotonic() < began + 60, "the cluster does not serve steadily"
            sent, was_done = time.monotonic(), transfer.done()
            status = client.request("PUT", "/v1/kv/probe", "x")[0]
            if status >= 300 or not was_done or time.monotonic() > sent + 0.1:
                served = time.monotonic()
            time.sleep(0.005)
    assert cluster.wait_leader() != leader, transfer.result()
    return served - began


def measure(cluster: Cluster, sizes: list[int]) -> Iterator[list[str]]:
    """Yields the stored keys, the heap and the duration of a transfer for each size."""
    for first, end in zip([0, *sizes], sizes):
        create_keys(cluster, first, end)
        heap = heap_mb(cluster)
        seconds = statistics.median(transfer_s(cluster) for _ in range(TRANSFERS))
        assert len(cluster.running()) == len(cluster.nodes), cluster.logs()
        assert cluster.ask(cluster.wait_leader(), "GET", "/v1/kv/s/000000000")[0] == 200
        yield [f"{end:,}", figures.number(heap), figures.number(seconds, 2)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--keys", type=int, nargs="+", default=[1_000_000, 10_000_000], help="ascending multiples of 1,000")
    parser.add_argument("--print-only", action="store_true", help="leave the benchmark page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build / "coordd")
    rows = [["Keys with a TTL", "Largest heap of a node (MB)", "Transfer of leadership (s)"]]
    with tempfile.TemporaryDirectory(dir=options.build.resolve()) as directory, SmallCluster(directory, 3) as cluster:
        for row in measure(cluster, options.keys):
            rows.append(row)
            print(*row, sep="  ", file=sys.stderr)
    text = f"{figures.where(figures.commit())}\n\n{figures.table(rows[0], rows[1:])}"
    print(text)
    if not options.print_only:
        figures.write("leases", text, figures.SCALING)


if __name__ == "__main__":
    main()
