"""Writers and watchers that keep running through faults, and the checker of their events."""

import itertools
import re
import threading
import urllib.request

from tests.support.node import BROKEN, until
from tests.support.stream import Ended, Stream

PREFIX = "/kv/w/"


class Writer:
    """Puts numbered keys through whichever node answers, until it is stopped. What was refused or left open is known."""

    def __init__(self, cluster, names, large=0, pause_s=0.0, timeout_s=5.0):
        self.cluster, self.names, self.large, self.pause_s = cluster, names, large, pause_s
        self.done, self.open, self.timeout_s = {}, set(), timeout_s
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def run(self):
        for number in itertools.count(1):
            if self.stop.wait(self.pause_s):
                return
            name = self.names[number % len(self.names)]
            value = "v" * self.large or str(number)
            status, headers, _ = self.cluster.ask(name, "PUT", f"/v1/kv/w/{number:06}", body=value, timeout_s=self.timeout_s)
            if status in (200, 201):
                self.done[int(headers["Coord-Revision"])] = f"{PREFIX}{number:06}"
            else:
                self.open.add(f"{PREFIX}{number:06}")

    def more(self, count=20):
        before = len(self.done)
        until(lambda: len(self.done) >= before + count, f"{count} more writes")

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.thread.join()


class Follower:
    """Reads a watch, goes on at the next node when it breaks off, and keeps what it was told."""

    def __init__(self, cluster, names, form, since):
        self.cluster, self.form, self.last = cluster, form, since
        self.names = itertools.cycle(names)
        self.got, self.pending, self.breaks, self.refused = [], [], 0, set()
        self.stream = None
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def open(self):
        name = next(self.names)
        headers = {"Last-Event-ID": str(self.last)} if self.form == "sse" else {}
        query = "" if self.form == "sse" else f"&since={self.last}"
        self.pending = []
        stream = Stream(self.cluster.ports[name], f"/v1/watch?prefix={PREFIX}{query}", self.form, headers, timeout_s=15)
        self.stream = stream
        status, _ = stream.head()
        if status != 200:
            self.refused.add(status)
            raise Ended(False)
        return stream

    def run(self):
        while not self.stopping.is_set():
            try:
                self.read(self.open())
            except (Ended, AssertionError, *BROKEN):
                self.breaks += 1
                self.stopping.wait(0.02)

    def read(self, stream):
        while not self.stopping.is_set():
            event = stream.any()
            if event["type"] == "end":
                continue
            assert event["type"] != "reset"
            if event["type"] != "bookmark":
                self.pending.append((event["revision"], event["path"]))
            if not event["more"]:
                self.got += self.pending
                self.pending = []
                assert event["revision"] >= self.last
                self.last = event["revision"]

    def reaches(self, revision):
        until(lambda: self.last >= revision, f"the watch reaches {revision}, from {self.last}")

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        if self.stream:
            try:
                self.stream.socket.shutdown(2)
            except OSError:
                pass
        self.thread.join()


def judge(follower, writer):
    """Each acknowledged write once, in order; besides them only writes whose fate was left open."""
    got = follower.got
    revisions = [revision for revision, _ in got]
    assert revisions == sorted(set(revisions)), "repeated or out of order"
    seen = dict(got)
    missing = {r: p for r, p in writer.done.items() if r > 0 and seen.get(r) != p}
    assert not missing, f"missing: {sorted(missing.items())[:5]} of {len(writer.done)}"
    assert {p for r, p in got if r not in writer.done} <= writer.open


def first_index(cluster, name):
    """The oldest entry in the node's log."""
    with urllib.request.urlopen(f"http://127.0.0.1:{cluster.ports[name]}/metrics") as page:
        return int(re.search(r"^coordd_raft_first_index (\d+)$", page.read().decode(), re.M)[1])
