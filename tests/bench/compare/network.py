"""Compares coordd with etcd on links between zones and regions, and writes the results into ../deployments.md.

    /usr/bin/python3 tests/bench/compare/network.py [--build DIRECTORY] [--links NAME...] [--systems NAME...] [--print-only]

It needs root, and uses the first etcd in PATH.
"""

import argparse
import contextlib
import functools
import json
import os
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP))

from tests.bench.compare import figures  # noqa: E402
from tests.bench.compare.history import b64  # noqa: E402
from tests.bench.compare.servers import Processes, ask  # noqa: E402
from tests.support.node import binary, until  # noqa: E402
from tests.support.sites import Sites  # noqa: E402

LINKS = {"zones": {"rtt_ms": 2, "mbit": 100}, "regions": {"rtt_ms": 70, "mbit": 100},
         "bad": {"rtt_ms": 150, "mbit": 20, "loss": 0.01}}
NAMES = ["n1", "n2", "n3"]
WRITE_BYTES = [200_000] * 21 + [1_000_000] * 3
TTL_S, PAUSE_S, PIECE_BYTES, PIECES = 10, 0.25, 30_000, 100
TIMEOUT_S = 4.9  # coordd gives up after 5 s, and etcd after 7 s. coordd rejects a write after 4 s at the latest.
ROWS = ["Elections", "Lost leases, of 6", "Longest renewal (ms)", "Longest small write (ms)", "Large writes (MB/s)",
        "Writes that timed out", "Catch-up (s)", "Bytes received / missing"]


class System(Processes):
    """Three nodes, each in a site of its own. Both systems get the same requests, through etcd's JSON API."""

    def __init__(self, directory, sites):
        self.sites = sites
        super().__init__(directory, NAMES)

    def peer(self, name):
        return f"{self.sites.address(name)}:{self.peers[name]}"

    def launch(self, name):
        with self.sites.at(name):
            super().launch(name)

    def call(self, name, path, **request):
        with self.sites.at(name):
            return ask(self.ports[name], "POST", f"/v3/{path}", json.dumps(request), TTL_S)

    def must(self, name, path, **request):
        return until(lambda: self.call(name, path, **request), f"{path} succeeds", pause_s=0.05)

    def ready(self):
        return all(self.call(name, "kv/put", key=b64(b"ready")) for name in NAMES)

    def term(self):
        return max(int(self.must(name, "maintenance/status")["raftTerm"]) for name in NAMES)

    def leads(self, name):
        status = self.must(name, "maintenance/status")
        return status.get("leader") == status["header"]["member_id"]

    def leader(self):
        return until(lambda: next(filter(self.leads, NAMES), None), "a node leads", pause_s=0.05)

    def follower(self):
        return next(name for name in NAMES if not self.leads(name))


class Coordd(System):
    def command(self, name):
        secret = self.directory / f"{name}.secret"
        secret.touch(0o600)
        secret.write_text("a secret of the cluster")
        return [binary(), "serve", "--name", name, "--data-dir", name, "--cluster-secret-file", secret,
                "--etcd-listen", f"127.0.0.1:{self.ports[name]}", "--peer-listen", self.peer(name),
                "--initial-cluster", ",".join(f"{each}={self.peer(each)}" for each in NAMES)]

    def create_cluster(self):
        with self.sites.at("n1"):
            return ask(7400, "POST", "/v1/cluster/init", None, TTL_S)  # Each site has its own loopback interface.


class Etcd(System):
    def command(self, name):
        client, peer = f"http://127.0.0.1:{self.ports[name]}", f"http://{self.peer(name)}"
        return ["etcd", "--name", name, "--data-dir", name, "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", ",".join(f"{each}=http://{self.peer(each)}" for each in NAMES)]


def longest_s(attempt, end):
    """Repeats a request until the end. Returns the longest time to a success, including retries."""
    longest, began = 0, time.monotonic()
    while time.monotonic() < end:
        succeeded = attempt()
        longest = max(longest, time.monotonic() - began)
        time.sleep(PAUSE_S)
        if succeeded:
            began = time.monotonic()
    return longest


def under_load(system, seconds):
    def renew(name, lease):
        return "TTL" in (system.call(name, "lease/keepalive", ID=lease) or {}).get("result", {})

    def put(name, **request):
        began = time.monotonic()
        response = system.call(name, "kv/put", **request)
        timeouts.append(not response and time.monotonic() - began > TIMEOUT_S)
        return response

    def write(number, size):
        value, written = b64(random.Random(number).randbytes(size)), 0
        while time.monotonic() < end:
            if not put(NAMES[number % 3], key=b64(b"large/%d" % number), value=value):
                time.sleep(2 * PAUSE_S)
            elif time.monotonic() < end:
                written += size
        return written

    term, timeouts = system.term(), []
    leases = [(name, system.must(name, "lease/grant", TTL=TTL_S)["ID"]) for name in NAMES * 2]
    end = time.monotonic() + seconds
    with ThreadPoolExecutor(64) as pool:
        renewals = [pool.submit(longest_s, functools.partial(renew, *lease), end) for lease in leases]
        small = [pool.submit(longest_s, functools.partial(put, name, key=b64(b"small")), end) for name in NAMES]
        large = [pool.submit(write, number, size) for number, size in enumerate(WRITE_BYTES)]
    renewal_s, small_s, written = ([each.result() for each in futures] for futures in (renewals, small, large))
    return [system.term() - term, sum(each + PAUSE_S >= TTL_S for each in renewal_s), max(renewal_s) * 1000,
            max(small_s) * 1000, sum(written) / seconds / 1e6, sum(timeouts)]


def catch_up(system, link):
    absent = system.follower()
    other = next(name for name in NAMES if name != absent)
    system.kill(absent)
    for number in range(PIECES):
        key = b64(b"missed/%d" % number)
        system.must(other, "kv/put", key=key, value=b64(random.Random(number).randbytes(PIECE_BYTES)))
    system.sites.shape(**link)
    received, began = system.sites.received(absent), time.monotonic()
    system.launch(absent)
    until(lambda: "kvs" in (system.call(absent, "kv/range", key=key, serializable=True) or {}), "it has the last key", 300, 0.02)
    return [time.monotonic() - began, (system.sites.received(absent) - received) / (PIECES * PIECE_BYTES)]


@contextlib.contextmanager
def started(kind, build):
    with (tempfile.TemporaryDirectory(dir=build) as place, Sites(NAMES) as sites,
          contextlib.closing(kind(Path(place), sites)) as system):
        yield system


def measure(kind, link, options):
    with started(kind, options.build.resolve()) as system:
        system.sites.shape(**link)
        results = under_load(system, options.seconds)
    with started(kind, options.build.resolve()) as system:
        results += catch_up(system, link)
    return [figures.number(value) if value else "0" for value in results]


def main():
    kinds = {"coordd": Coordd, "etcd": Etcd}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=TOP / "build")
    parser.add_argument("--links", nargs="+", choices=LINKS, default=LINKS)
    parser.add_argument("--systems", nargs="+", choices=kinds, default=kinds)
    parser.add_argument("--seconds", type=int, default=20, help="the duration of the write load")
    parser.add_argument("--print-only", action="store_true", help="leave the benchmark page unchanged")
    options = parser.parse_args()
    os.environ["TEST_COORDD"] = str(options.build.resolve() / "coordd")
    etcd = "etcd " + subprocess.check_output(["etcd", "--version"], text=True).split()[2]
    columns = {f"{link.capitalize()}: {etcd if kind == 'etcd' else kind}": measure(kinds[kind], LINKS[link], options)
               for link in options.links for kind in options.systems}
    rows = list(zip(ROWS, *columns.values(), strict=True))
    text = f"{figures.where(figures.commit())}\n\n{figures.table(['Measurement', *columns], rows)}"
    print(text)
    if not options.print_only:
        figures.write("network", text, figures.DEPLOYMENTS)


if __name__ == "__main__":
    main()
