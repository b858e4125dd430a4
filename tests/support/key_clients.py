"""Clients that write and read keys through faults, and record the revisions that they see."""

import time

from tests.support.keys import KEYS, PAIR, KeyHistory, changes, judge
from tests.support.node import until
from tests.support.stream import Stream


class OwnKeys:
    """A stream without the events of keys that belong to other workloads."""

    PATHS = {f"/kv/{key}" for key in (*KEYS, *PAIR, "end")}

    def __init__(self, stream):
        self.stream = stream

    def event(self):
        while (event := self.stream.event())["path"] not in self.PATHS:
            pass
        return event


def told_by(cluster, name, place):
    with Stream(cluster.ports[name], "/v1/watch?prefix=/kv/&since=0") as stream:
        return changes(OwnKeys(stream), place)


class PacedHistory(KeyHistory):
    """Makes each client pause after each call, which leaves processor time for other workloads."""

    def __init__(self, ports, pause_s):
        super().__init__(ports)
        self.pause_s = pause_s

    def add(self, call):
        super().add(call)
        time.sleep(self.pause_s)


class Load:
    """Clients of keys on all nodes, and afterwards the judgement, by what each node tells of the past."""

    def __init__(self, cluster, seed=1, count=6, pause_s=0.0):
        self.cluster, self.history = cluster, PacedHistory(cluster.http, pause_s)
        self.clients = self.history.start(count, seed)

    def goes_on(self, writes=40):
        enough = self.history.count("written") + writes
        until(lambda: self.history.count("written") >= enough or self.history.failed(self.clients), f"{writes} writes", 120, 0.01)

    def judged(self):
        self.history.finish(self.clients)
        self.cluster.wait_ready()
        names = self.cluster.running()
        status, headers, _ = self.cluster[names[0]].request("PUT", "/v1/kv/end", body="0")
        assert status == 201
        tales = [told_by(self.cluster, name, int(headers["Coord-Revision"])) for name in names]
        assert tales.count(tales[0]) == len(names)
        judge(self.history.calls, tales[0][:-1])

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        for client in self.clients:
            client.ending.set()
        if kind is None:
            self.judged()
