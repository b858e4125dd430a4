"""Compares coordd and etcd as the store of a large Kubernetes cluster, and writes the results into ../deployments.md.

    /usr/bin/python3 tests/bench/compare/kubernetes.py [--build DIRECTORY] [--etcd BINARY] [--scale FRACTION] [--print-only]
"""

import argparse
import os
import random
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.bench.compare.kube_objects import EVENTS, LEASES, PODS, api_server, copies, load, put_all  # noqa: E402
from tests.bench.compare.servers import Coordd, Etcd, cpu_s, wait_idle  # noqa: E402
from tests.etcd.client import GrpcClient  # noqa: E402

CLIENTS, PEAK_CLIENTS, LISTS, WRITTEN_MB_PER_S = 32, 512, 3, 12


def ports(store):
    """The leader is first, so that in both systems the leader and one follower send the events."""
    leader = store.leader()
    return [store.etcd_ports[name] for name in sorted(store.names, key=lambda name: name != leader)]


def generator(options, store, prefix, updates, clients):
    return [options.build / "tests/bench/bench_kubernetes", prefix, *map(str, (updates, clients, *ports(store)))]


def list_s(options, store, expected):
    count, seconds = subprocess.check_output(generator(options, store, PODS, 0, 0)).split()
    assert int(count) == expected
    return float(seconds)


def update(options, store, prefix, count, clients):
    """Returns the updates per second, and the CPU time of one in microseconds, including work that follows the response."""
    command = generator(options, store, prefix, count, clients)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        process.stdout.readline()
        wait_idle(store.pids)
        before = cpu_s(store.pids)
        output, errors = process.communicate()
    sys.stderr.write(errors)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command, stderr=errors)
    wait_idle(store.pids)
    return count / float(output.split()[1]), 1e6 * (cpu_s(store.pids) - before) / count


def peak_rate(options, store, count):
    """Returns None if the store responds with an error, as it can on a slow machine. The other results remain valid."""
    try:
        return update(options, store, LEASES, count, PEAK_CLIENTS)[0]
    except subprocess.CalledProcessError as error:
        if "a request failed:" not in error.stderr:
            raise
        return None


def write_until(stopped, port):
    """Returns the MB per second that the store accepted."""
    value, start, written = random.Random(1).randbytes(10**6), time.monotonic(), 0
    with GrpcClient(port) as client:
        while not stopped.wait(start + written / WRITTEN_MB_PER_S - time.monotonic()):
            put_all(client, [(b"/unrelated", value)])
            written += 1
    return written / (time.monotonic() - start)


def pod_cache_is_ready(api):
    """The API server rejects this list with 429 until its cache can serve it."""
    return api.request("GET", "/api/v1/pods?resourceVersion=0&fieldSelector=spec.nodeName%3Dnone")[0] == 200


def start_api_server(store, directory):
    """Returns the seconds until it has cached all pods, how often it filled that cache, and the rate of the writes."""
    stopped = threading.Event()
    with ThreadPoolExecutor() as pool, api_server(directory, ports(store)) as api:
        start, writer = time.monotonic(), pool.submit(write_until, stopped, ports(store)[0])
        try:
            api.until(lambda: pod_cache_is_ready(api), "the pods are cached", 600)
            seconds = time.monotonic() - start
        finally:
            stopped.set()
        time.sleep(2)  # If the watch that follows the list fails, the API server lists again after a second.
        with api.open("GET", "/metrics") as response:
            completed = re.search(rb'watch_cache_initializations_total\{[^}]*resource="pods"\} (\d+)', response.read())
        assert completed and pod_cache_is_ready(api), "the cache has failed"
        return seconds, int(completed[1]), writer.result()


def measure(options, store, directory):
    """Yields the title and the result of each row."""
    def scaled(count):
        return max(1, round(count * options.scale))

    pods, nodes, peak_nodes, objects = map(scaled, (150_000, 5_000, 130_000, 1_000_000))
    load(ports(store)[0], copies(PODS, range(pods)))
    load(ports(store)[0], copies(LEASES, range(nodes)))
    yield "CPU time of a pod update (µs)", update(options, store, PODS, scaled(20_000), CLIENTS)[1]
    yield "CPU time of a lease update (µs)", update(options, store, LEASES, scaled(40_000), CLIENTS)[1]
    yield f"List of {pods:,} pods in pages of 10,000 (s)", statistics.median(list_s(options, store, pods) for _ in range(LISTS))
    yield from zip(("Start of an API server (s)", "Initializations of its pod cache", "Concurrent writes (MB/s)"),
                   start_api_server(store, directory))
    load(ports(store)[0], copies(LEASES, range(nodes, peak_nodes)))
    load(ports(store)[0], copies(EVENTS, range(objects - pods - peak_nodes)))
    yield f"Lease updates per second with {objects:,} objects", peak_rate(options, store, peak_nodes)


def cell(result, digits=3):
    return "failed" if result is None else figures.number(result, digits)


def table(results, version):
    rows = [[title, cell(own), cell(other), "-" if None in (own, other) else cell(other / own, 2)]
            for title, (own, other) in results.items()]
    return figures.table(["Measurement", "coordd", f"etcd {version}", "etcd / coordd"], rows)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--etcd", type=os.path.abspath, default=shutil.which("etcd"), help="default: the installed etcd")
    parser.add_argument("--scale", type=float, default=1, help="the fraction of the objects and updates to use (default: 1)")
    parser.add_argument("--print-only", action="store_true", help="leave the benchmark page unchanged (implied by --scale)")
    options = parser.parse_args()
    if not options.etcd or not 0 < options.scale <= 1:
        parser.error("this benchmark needs etcd, and a scale above 0 and at most 1")
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    version, results = subprocess.check_output([options.etcd, "--version"], text=True).split()[2], {}
    for start in Coordd, lambda directory: Etcd(directory, 3, [options.etcd, f"--quota-backend-bytes={8 << 30}"]):
        with tempfile.TemporaryDirectory(dir=options.build.resolve()) as directory, closing(start(Path(directory))) as store:
            for title, result in measure(options, store, Path(directory)):
                print(time.strftime("%T"), type(store).__name__, title, cell(result), file=sys.stderr)
                results.setdefault(title, []).append(result)
    text = f"{figures.where(figures.commit())}\n\n{table(results, version)}"
    print(text)
    if options.scale == 1 and not options.print_only:
        figures.write("kubernetes", text, figures.DEPLOYMENTS)


if __name__ == "__main__":
    main()
