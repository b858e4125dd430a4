"""Candidates and observers that keep running through faults, and the checker of their terms."""

import itertools
import threading
import time

from tests.support.history import Caller
from tests.support.node import BROKEN, until
from tests.support.stream import Ended, Stream

TTL_S = 5.0
MARGIN_S = 1.0  # for answers that are long on their way, and clocks that run apart


def view(cluster, node, name):
    return cluster[node].request("GET", f"/v1/elections/{name}")[2]


class Candidate(threading.Thread):
    """Campaigns, proclaims in its term and resigns, at whatever node answers; notes when it could know that it led."""

    def __init__(self, cluster, number, terms, ttl_s=TTL_S, pause_s=0.0):
        super().__init__(daemon=True)
        self.who, self.terms, self.ttl_s, self.pause_s = f"c{number}", terms, ttl_s, pause_s
        self.caller = Caller(cluster.http)
        self.nodes = itertools.islice(itertools.cycle(cluster.nodes), number, None)
        self.node = next(self.nodes)
        self.ending, self.failure = threading.Event(), None

    def call(self, what, query):
        reply = self.caller.call(self.node, "POST", f"/v1/elections/e/{what}?{query}", timeout_s=self.ttl_s)
        if reply.status not in (200, 201, 409, 423):
            self.node = next(self.nodes)
            time.sleep(0.02)
        return reply

    def serve(self):
        sent = time.monotonic()
        reply = self.call("campaign", f"candidate={self.who}&ttl={self.ttl_s:g}s&wait={int(self.ttl_s * 400)}ms&value={self.who}")
        if reply.status != 201:
            return
        known, token = time.monotonic(), reply.answer["token"]
        over = sent + reply.answer["waited_ms"] / 1000 + reply.answer["expires_in_ms"] / 1000 - MARGIN_S
        for step in range(3):
            proclaimed = self.call("proclaim", f"token={token}&value={self.who}-{step}")
            if proclaimed.status == 200:
                assert (proclaimed.answer["token"], proclaimed.answer["candidate"]) == (token, self.who)
            else:
                assert proclaimed.status != 409 or time.monotonic() > over, f"{token} ended early: {proclaimed.answer}"
        self.terms.append((token, known, min(time.monotonic(), over), self.who))
        while self.call("resign", f"token={token}").status in (0, 503, 504) and not self.ending.is_set():
            pass  # Without a resignation, the other candidates would wait for the TTL.

    def run(self):
        try:
            while not self.ending.wait(self.pause_s):
                self.serve()
        except Exception as failure:
            self.failure = failure
        self.caller.close()


class Observer(threading.Thread):
    """Reads the stream of leaders, and goes on at the next node when the one it reads from dies."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.node, self.since, self.elected, self.streams = cluster, None, 0, [], 0
        self.ending, self.failure = threading.Event(), None

    def read(self, node):
        query, of_entry = f"?since={self.since}" if self.since else "", []
        with Stream(self.cluster.http()[node], f"/v1/elections/e/observe{query}", timeout_s=8) as stream:
            if stream.head()[0] != 200:
                return
            self.node, self.streams = node, self.streams + 1
            while not self.ending.is_set():
                event = stream.any()
                if event["type"] == "elected":
                    of_entry.append(event["data"]["token"])
                if not event["more"]:
                    self.elected += of_entry
                    self.since, of_entry = event["revision"], []

    def run(self):
        try:
            for node in itertools.cycle(self.cluster.nodes):
                if self.ending.is_set():
                    return
                try:
                    self.read(node)
                except (Ended, *BROKEN):
                    pass
                time.sleep(0.02)
        except Exception as failure:
            self.failure = failure


def check_terms(cluster, candidates, observer, terms):
    """Stops the candidates and the observer. Terms must not overlap, and the observer must have seen each of them once."""
    for candidate in candidates:
        candidate.ending.set()
    for candidate in candidates:
        candidate.join(60)
    assert [c.failure for c in candidates] == [None] * len(candidates)
    terms.sort()
    tokens = [token for token, _, _, _ in terms]
    assert len(set(tokens)) == len(tokens)
    for (token, _, to_s, who), (later, from_s, _, other) in zip(terms, terms[1:]):
        assert from_s >= to_s, f"{who} still led with {token} when {other} did with {later}"
    until(lambda: observer.failure or observer.since >= tokens[-1], "the observer has seen all terms", pause_s=0.01)
    observer.ending.set()
    assert observer.failure is None and observer.streams > 1, (observer.failure, observer.streams)
    assert observer.elected == sorted(set(observer.elected)), "tokens only rise, and none comes twice"
    assert set(tokens) <= set(observer.elected), f"the observer missed {sorted(set(tokens) - set(observer.elected))}"
    history = view(cluster, cluster.wait_leader(), "e")["history"]
    ended = [t["token"] for t in history]
    assert ended == sorted(ended, reverse=True)
    known = {token: who for token, _, _, who in terms}
    for term in history:
        assert known.get(term["token"], term["candidate"]) == term["candidate"]
