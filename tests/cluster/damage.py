"""Applies seeded faults to the files of one node of three, under load. After each fault, every response must match a model,
and the cluster must become healthy without help. A seed determines the fault, but the contents of the files depend on timing.

    PYTHONPATH=. TEST_COORDD=build/coordd /usr/bin/python3 tests/cluster/damage.py FIRST_SEED COUNT CLUSTERS

The clusters run in parallel and mostly wait. Their data is in TMPDIR, and is kept after a failure.
"""

import collections
import concurrent.futures
import random
import shutil
import sys
import tempfile
import threading
import traceback
import uuid

from tests.support.cluster import QUICK, Cluster
from tests.support.node import until

VICTIM = "n3"
PAGE = 4096
KINDS = ("flip", "zero", "misplace", "stale", "truncate", "delete", "flip")
TARGETS = ("state", "log", "state", "log end", "other")
MOMENTS = ("running", "killed", "running", "stopped")
KEYS, LOCKS = 150, 8
PART = 20  # faults for each cluster of a run from the command line
PROMPT_COMMIT_BYTES = 256 << 10  # A node does not postpone the commit that follows such an entry.
REPAIRING = "repairing this node"


class Model:
    """A client that repeats each request until it knows the outcome, and therefore knows what every response must be."""

    def __init__(self, cluster, seed):
        self.cluster, self.random = cluster, random.Random(seed)
        self.values, self.tokens, self.last_token, self.steps = {}, {}, 0, 0
        self.turn = threading.Lock()

    def call(self, method, path, body=None, only=None):
        headers = {"Idempotency-Key": uuid.uuid4().hex}

        def attempt():
            name = only or self.random.choice(("n1", "n2", VICTIM, VICTIM))
            status, _, response = self.cluster.ask(name, method, path, timeout_s=30, body=body, headers=headers)
            in_flight = status == 409 and response["code"] == "duplicate_in_flight"
            return None if in_flight or status in (0, 503, 504) else (status, response)

        return until(attempt, f"a response to {method} {path}", pause_s=0.02)

    def put(self, key, if_absent=False):
        value = self.random.randbytes(self.random.choice((10, 10, 10, 50, 50, 300, 300, 1000, 6000))).hex()
        status, response = self.call("PUT", f"/v1/kv/{key}" + "?if_none_match=true" * if_absent, value)
        assert status == (201 if key not in self.values else 412 if if_absent else 200), (key, status, response)
        if status != 412:
            self.values[key] = value

    def create(self, key):
        self.put(key, if_absent=True)

    def get(self, key):
        status, value = self.call("GET", f"/v1/kv/{key}")
        assert (status, value) == (200, self.values[key]) if key in self.values else status == 404, (key, status, value)

    def delete(self, key):
        status, response = self.call("DELETE", f"/v1/kv/{key}")
        assert status == 200 and response["deleted"] == (self.values.pop(key, None) is not None), (key, response)

    def lock(self, key):
        path = f"/v1/locks/l{int(key[-3:]) % LOCKS}"
        status, response = self.call("POST", f"{path}/acquire?ttl=1h")
        assert status == (423 if path in self.tokens else 201), (path, response)
        if status == 201:
            assert response["token"] > self.last_token, (path, response)
            self.tokens[path] = self.last_token = response["token"]
        else:
            assert self.call("POST", f"{path}/release?token={self.tokens.pop(path)}")[0] == 200, path

    def step(self, count=1):
        with self.turn:
            for _ in range(count):
                number = self.random.randrange(KEYS)
                key = "k/" + "long" * 150 * (number < 10) + f"{number:03}"
                self.random.choice((self.put, self.put, self.create, self.get, self.delete, self.lock))(key)
                self.steps += 1

    def write_to_log(self, size):
        """The condition fails, so the state does not grow."""
        assert self.call("PUT", "/v1/kv/absent?if_match=1", "x" * size)[0] == 412

    def audit(self, name, may_fail=False):
        """Compares a scan of all keys on one node with the model."""
        path = "/v1/kv?prefix=k/&limit=1000"
        with self.turn:
            status, response = self.cluster.ask(name, "GET", path)[::2] if may_fail else self.call("GET", path, only=name)
            if status not in (0, 503, 504):
                assert [(row["key"], row["value"]) for row in response["keys"]] == sorted(self.values.items()), name

    def run(self, ending):
        while not ending.wait(0.05):
            self.step()


def choose_file(data, target, moment, draw):
    states, logs = sorted(data.glob("state-*/data.mdb")), sorted(data.glob("log/*.log"))
    if target != "other":
        return draw.choice({"state": states, "log": logs, "log end": logs[-1:]}[target])
    # LMDB's lock file is shared memory while the node runs, and memory is trusted.
    return draw.choice([path for path in sorted(data.rglob("*")) if path.is_file() and path not in states + logs
                        and "quarantine" not in path.parts and (path.name, moment) != ("lock.mdb", "running")])


def used_size(content):
    """Excludes the zeros at the end of a preallocated file, unless it has nothing else."""
    end, zeros = len(content), bytes(16 * PAGE)
    while content.endswith(zeros, 0, end):
        end -= len(zeros)
    return len(content[:end].rstrip(b"\0")) or len(content)


def damage(path, kind, target, older, draw):
    """Returns the offset of the fault, or None if it would change nothing. Headers are hit more often than other bytes."""
    content = path.read_bytes()
    size = used_size(content)
    if kind == "delete" or not size:
        path.unlink()
        return 0
    for _ in range(200):
        at = draw.randrange(min(size, 2 * PAGE) if draw.random() < 0.1 else size)
        if target == "log end":
            at = size - 1 - at % min(size, 300)
        elif draw.random() < 0.3:
            at -= at % PAGE - at % PAGE % 152
        page, source = at - at % PAGE, draw.randrange(size) // PAGE * PAGE
        length = len(content[page:page + PAGE])
        start, new = {"zero": (page, bytes(length)), "misplace": (page, content[source:source + length]),
                      "stale": (page, older[page:page + length])}.get(kind, (at, bytes([content[at] ^ 1 << draw.randrange(8)])))
        if new != content[start:start + len(new)]:
            with open(path, "r+b", buffering=0) as file:
                file.seek(start)
                file.truncate() if kind == "truncate" else file.write(new)
            return start
    return None


def is_healthy(cluster):
    for name, node in cluster.nodes.items():
        assert node.process.poll() is None, f"{name} ended with {node.process.returncode}"
    if any((cluster[VICTIM].data / name).exists() for name in ("damaged", "repairing")):
        return False
    view = cluster.ask(VICTIM, "GET", "/readyz")[0] == 200 and cluster.view(VICTIM)
    return view and [member["healthy"] and member["role"] in ("leader", "follower") for member in view["members"]] == [True] * 3


def apply_fault(cluster, model, seed):
    """Returns the kind of file, the kind of fault, and how the node dealt with it."""
    draw, node = random.Random(seed), cluster[VICTIM]
    kind, target, moment = (choices[seed % len(choices)] for choices in (KINDS, TARGETS, MOMENTS))
    if draw.random() < 0.3:
        cluster.make_leader(VICTIM)
    (node.data / "repairs").write_bytes(bytes(24))  # Otherwise the node would refuse its fourth repair of the day.
    logged, at = node.log.stat().st_size, None
    while at is None:
        try:
            path = choose_file(node.data, target, moment, draw)
            older = path.read_bytes() if kind == "stale" else b""
            model.step(5)
            if (kind, target) == ("stale", "state") and VICTIM in cluster.running():
                model.write_to_log(PROMPT_COMMIT_BYTES)
                until(lambda: path.read_bytes()[:2 * PAGE] != older[:2 * PAGE], "a commit changes a meta page", pause_s=0.05)
            if moment != "running" and VICTIM in cluster.running():
                (cluster.kill9 if moment == "killed" else cluster.stop)(VICTIM)
            if (at := damage(path, kind, target, older, draw)) is None:
                kind = "flip"
        except FileNotFoundError:
            pass  # The node has removed the file meanwhile.
    print(f"seed {seed}: {kind} at {at} of {path}, node {moment}", flush=True)

    def repaired():
        return REPAIRING.encode() in node.log.read_bytes()[logged:]

    if moment == "running":
        model.audit(VICTIM, may_fail=True)
        model.write_to_log(PROMPT_COMMIT_BYTES)
        goal = model.steps + 15  # These span a commit of the state.
        model.step(10)
        until(lambda: model.steps >= goal, "more requests", pause_s=0.05)
        model.audit(VICTIM, may_fail=True)
        assert node.process.poll() is None, f"{VICTIM} ended with {node.process.returncode}"
    while_running = repaired()
    if not while_running:  # A start verifies everything, and is quicker than waiting for the next scrub.
        cluster.kill9(VICTIM)
        cluster.launch(VICTIM)
    until(lambda: is_healthy(cluster), "the cluster is healthy", pause_s=0.05)
    model.audit(VICTIM)
    return target, kind, "repaired while running" if while_running else "repaired at startup" if repaired() else "harmless"


def new_cluster(directory, number):
    """Every second cluster keeps no old segments, so that a repair needs a snapshot."""
    return Cluster(directory, 3, *QUICK, "--log-keep-mb", str(number % 2 * 8))


def campaign(cluster, seeds):
    """Applies the faults to one cluster, and counts their outcomes."""
    outcomes, ending = collections.Counter(), threading.Event()
    cluster.wait_ready()
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        model = Model(cluster, seeds[0])
        until(lambda: model.call("PUT", "/v1/kv/" + "x" * 600, "")[0] < 300, "long keys are allowed", pause_s=0.05)
        for _ in range(17):  # These fill the first segment of the log, but not the state.
            model.write_to_log(500_000)
        model.step(300)
        load = threads.submit(model.run, ending)
        try:
            for seed in seeds:
                if not load.done():
                    outcomes[apply_fault(cluster, model, seed)] += 1
        finally:
            ending.set()
            load.result()
        for name in ("n1", "n2"):
            model.audit(name)
            assert "damaged" not in cluster[name].log_text(), f"{name} has reported damage"
    return outcomes


def run_part(seeds):
    directory = tempfile.mkdtemp(prefix=f"damage-{seeds[0]}-")
    try:
        with new_cluster(directory, seeds[0] // PART) as cluster:
            outcomes = campaign(cluster, seeds)
    except Exception:
        print(f"FAILED in {directory}\n{traceback.format_exc()}", flush=True)
        return collections.Counter({("FAILED", directory): 1})
    shutil.rmtree(directory)
    return outcomes


def main(first, count, clusters):
    seeds = range(first, first + count)
    with concurrent.futures.ProcessPoolExecutor(clusters) as pool:
        outcomes = sum(pool.map(run_part, [seeds[at:at + PART] for at in range(0, count, PART)]), collections.Counter())
    for outcome, times in sorted(outcomes.items()):
        print(f"{times:5} {', '.join(outcome)}")
    return any("FAILED" in outcome for outcome in outcomes)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
