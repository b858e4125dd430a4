"""Measures a node with many keys and a long history, and writes the results into ../scaling.md.

    /usr/bin/python3 tests/bench/compare/history.py [--build DIRECTORY] [--print-only]
"""

import argparse
import base64
import contextlib
import json
import os
import random
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.bench.compare.servers import memory_mb  # noqa: E402
from tests.support.cluster import free_ports  # noqa: E402
from tests.support.node import Client, Node  # noqa: E402

MIB, SHORT_MIB = 1 << 20, 64
BATCH, LOADERS, PAGES = 125, 8, 200
UPDATED_KEYS, VALUE_BYTES = 2_000, 5_000


def b64(data):
    return base64.b64encode(data).decode()


@contextlib.contextmanager
def running(options, *flags):
    os.environ["TEST_COORDD"] = str(options.build / "coordd")
    with tempfile.TemporaryDirectory(dir=options.build.resolve()) as directory:
        node = Node(directory, *flags)
        try:
            yield node.start()
        finally:
            node.kill9()


def timed_ms(client, method, path, body):
    """The time includes the retries of a request that an overloaded node rejects."""
    start = time.perf_counter()
    while True:
        client.send(method, path, body)
        response = client.connection.getresponse()
        text, took = response.read(), time.perf_counter() - start
        if response.status != 503 or took > 60:
            assert response.status < 300, text
            return 1000 * took
        time.sleep(0.01)


def puts(keys, value):
    return ('{"then":[' + ",".join(f'{{"op":"kv.put","key":"{key}","value":"{value()}"}}' for key in keys) + "]}").encode()


def load(node, numbers, body_of):
    """Sends one transaction for each number."""
    remaining = iter(numbers)

    def loader(_):
        with node.client() as client:
            for number in remaining:
                timed_ms(client, "POST", "/v1/txn", body_of(number))

    with ThreadPoolExecutor(LOADERS) as pool:
        list(pool.map(loader, range(LOADERS)))


def create_keys(node, first, end):
    load(node, range(first, end, BATCH),
         lambda start: puts((f"a/{number:09}" for number in range(start, min(start + BATCH, end))), lambda: "0123456789abcdef"))


def random_value():
    return b64(random.randbytes(VALUE_BYTES * 3 // 4))


def fill_history(node, mib):
    """Writes more than fits, so that the node has begun to reuse the space of dropped versions."""
    bodies = [puts((f"u/{start + number}" for number in range(BATCH)), random_value) for start in range(0, UPDATED_KEYS, BATCH)]
    load(node, range((mib + SHORT_MIB) * MIB // (BATCH * VALUE_BYTES)), lambda number: bodies[number % len(bodies)])


def first_page_ms(options):
    port, medians, few = free_ports(1)[0], [], options.page_keys // 10
    body = json.dumps({"key": b64(b"a/"), "range_end": b64(b"a0"), "limit": 1})
    with running(options, "--etcd-listen", f"127.0.0.1:{port}") as node, node.client() as writer, Client(port) as reader:
        fill_history(node, SHORT_MIB)
        for first, end in (0, few), (few, options.page_keys):
            create_keys(node, first, end)
            assert int(reader.request("POST", "/v3/kv/range", body)[2]["count"]) == end
            times = []
            for _ in range(PAGES):
                timed_ms(writer, "PUT", f"/v1/kv/a/{random.randrange(end):09}", "changed")
                times.append(timed_ms(reader, "POST", "/v3/kv/range", body))
            medians.append(statistics.median(times))
    return medians


def heap_mb(options):
    """Returns the final and the highest heap."""
    with ThreadPoolExecutor() as pool, running(options) as node:
        loading = pool.submit(create_keys, node, 0, options.heap_keys)
        samples, unfinished = [], True
        while unfinished:
            unfinished = wait([loading], timeout=0.05).not_done
            samples.append(memory_mb([node.pid], "RssAnon"))
        loading.result()
    return samples[-1], max(samples)


def write_p99_ms(options, mib):
    with running(options) as node, node.client() as client:
        timed_ms(client, "PUT", f"/v1/cluster/history?keep=1d&max_bytes={mib * MIB}", None)
        fill_history(node, mib)
        history = client.request("GET", "/v1/cluster/history")[2]
        assert history["oldest_revision"] and history["bytes"] > 0.95 * mib * MIB, f"the history is not full: {history}"
        os.sync()
        times, end = [], time.monotonic() + options.seconds
        while time.monotonic() < end:
            times.append(timed_ms(client, "PUT", f"/v1/kv/u/{random.randrange(UPDATED_KEYS)}", random_value()))
    return sorted(times)[len(times) * 99 // 100]


def measure(options):
    """Yields the title and the result of each row."""
    titles = [f"First page at {keys:,} keys (ms)" for keys in (options.page_keys // 10, options.page_keys)]
    yield from zip(titles, first_page_ms(options))
    for mib in SHORT_MIB, options.history_mib:
        yield f"p99 of a write with {mib:,} MiB of history (ms)", write_p99_ms(options, mib)
    yield from zip([f"Heap with {options.heap_keys:,} keys (MB)", "Highest heap while they are written (MB)"], heap_mb(options))


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--page-keys", type=int, default=150_000, help="the larger range; the smaller one has a tenth")
    parser.add_argument("--heap-keys", type=int, default=10_000_000, help="the number of keys at which the heap is measured")
    parser.add_argument("--history-mib", type=int, default=4096, help="the size of the long history")
    parser.add_argument("--seconds", type=float, default=10, help="the duration of each measurement of writes")
    parser.add_argument("--print-only", action="store_true", help="leave the benchmark page unchanged")
    options = parser.parse_args()
    rows = []
    for title, value in measure(options):
        rows.append([title, figures.number(value)])
        print(*rows[-1], sep="  ", file=sys.stderr)
    text = f"{figures.where(figures.commit())}\n\n{figures.table(['Measurement', 'Result'], rows)}"
    print(text)
    if not options.print_only:
        figures.write("history", text, figures.SCALING)


if __name__ == "__main__":
    main()
