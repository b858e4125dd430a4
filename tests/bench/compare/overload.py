"""Measures renewals and throughput while clients offer ten times the load that three nodes can serve, and writes
the results into ../scaling.md.

    /usr/bin/python3 tests/bench/compare/overload.py [--build DIRECTORY] [--seconds SECONDS] [--print-only]
"""

import argparse
import asyncio
import base64
import collections
import itertools
import json
import os
import resource
import sys
import tempfile
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.bench.compare.servers import Coordd  # noqa: E402

KEYS, FACTOR, PEAK_CLIENTS, RENEWAL_PAUSE_S = 140_000, 10, 12, 0.02


def b64(text):
    return base64.b64encode(text.encode()).decode()


# With a filter, a count must inspect every key.
COUNT = {"key": b64("a/"), "range_end": b64("a0"), "count_only": True, "min_mod_revision": 1}
WORKLOADS = {
    "Range": ("/v3/kv/range", COUNT),
    "Read-only Txn": ("/v3/kv/txn", {"success": [{"request_range": COUNT}]}),
    "Txn that also writes a key": ("/v3/kv/txn", {"success": [{"request_range": COUNT}, {"request_put": {"key": b64("b")}}]}),
}


class Pool:
    """Sends requests to one port. It opens another connection whenever all are busy."""

    def __init__(self, port):
        self.port, self.idle = port, []

    async def post(self, path, body=""):
        """Returns the status, or 0 if the connection broke."""
        try:
            reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection("127.0.0.1", self.port)
            writer.write(f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            head = (await reader.readuntil(b"\r\n\r\n")).lower()
            await reader.readexactly(int(head.split(b"content-length:")[1].split(b"\r")[0]))
        except (OSError, asyncio.IncompleteReadError):
            return 0
        self.idle.append((reader, writer))
        return int(head[9:12])

    def close(self):
        for _, writer in self.idle:
            writer.close()


async def peak(pools, path, body, seconds):
    """Returns the successes per second of a few clients that each wait for their response."""
    end, served = time.monotonic() + seconds, 0

    async def client(pool):
        nonlocal served
        while time.monotonic() < end:
            status = await pool.post(path, body)
            served += status == 200 and time.monotonic() < end

    await asyncio.gather(*map(client, itertools.islice(itertools.cycle(pools), PEAK_CLIENTS)))
    return served / seconds


async def flood(pools, path, body, rate, seconds):
    """Sends requests at a fixed rate, whatever the responses are. Returns the successes per second, and the statuses."""
    start, served, tasks = time.monotonic(), 0, []

    async def request(pool):
        nonlocal served
        status = await pool.post(path, body)
        served += status == 200 and time.monotonic() < start + seconds
        return status

    for number, pool in zip(range(int(rate * seconds)), itertools.cycle(pools)):
        await asyncio.sleep(max(0, start + number / rate - time.monotonic()))
        tasks.append(asyncio.create_task(request(pool)))
    statuses = collections.Counter(await asyncio.gather(*tasks))
    return served / seconds, statuses


async def renew(port, path, renewals):
    pool = Pool(port)
    try:
        while True:
            sent = time.monotonic()
            status = await pool.post(path)
            renewals.append((time.monotonic() - sent, status))
            await asyncio.sleep(RENEWAL_PAUSE_S)
    finally:
        pool.close()


async def measure(system, renewal_path, path, body, seconds):
    pools, renewals = [Pool(port) for port in system.etcd_ports.values()], []
    most = await peak(pools, path, body, seconds / 2)
    holders = [asyncio.create_task(renew(port, renewal_path, renewals)) for port in system.ports.values()]
    served, statuses = await flood(pools, path, body, FACTOR * most, seconds)
    for holder in holders:
        holder.cancel()
    for pool in pools:
        pool.close()
    times_ms = sorted(1000 * took for took, _ in renewals)
    return [figures.number(most), figures.number(statuses.total() / seconds), f"{served / most:.0%}",
            figures.number(times_ms[len(times_ms) // 2]), figures.number(times_ms[-1]),
            str(sum(status != 200 for _, status in renewals)), str(statuses.total() - statuses[200] - statuses[503])]


def prepare(node):
    """Writes the keys and acquires a lock. Returns the path that renews the lock."""
    with node.client() as client:
        for first in range(0, KEYS, 125):
            puts = [{"op": "kv.put", "key": f"a/{number:07}", "value": "x"} for number in range(first, first + 125)]
            assert client.request("POST", "/v1/txn", {"then": puts})[0] == 200
        return f"/v1/locks/held/renew?token={client.request('POST', '/v1/locks/held/acquire?ttl=10m')[2]['token']}"


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", default=str(TOP / "build"))
    parser.add_argument("--seconds", type=float, default=10, help="the duration of each overload")
    parser.add_argument("--print-only", action="store_true", help="leave the benchmark page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(Path(options.build).resolve() / "coordd")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory(dir=options.build) as directory:
        system = Coordd(Path(directory).resolve())
        try:
            renewal_path = prepare(system.cluster[system.leader()])
            rows = [[title, *asyncio.run(measure(system, renewal_path, path, json.dumps(body), options.seconds))]
                    for title, (path, body) in WORKLOADS.items()]
        finally:
            system.close()
    head = ["Request", "Peak per second", "Offered per second", "Share of the peak served", "Median renewal (ms)",
            "Longest renewal (ms)", "Failed renewals", "Errors other than 503"]
    text = f"{figures.where(figures.commit())}\n\n{figures.table(head, rows)}"
    print(text)
    if not options.print_only:
        figures.write("overload", text, figures.SCALING)


if __name__ == "__main__":
    main()
