"""Group members that keep sending heartbeats through faults."""

import threading

from tests.support.node import until

GROUP = "/v1/groups/web"


def join(cluster, node, member, ttl="30s"):
    status, _, answer = cluster[node].request("PUT", f"{GROUP}/members/{member}?ttl={ttl}")
    assert status == 201
    return answer["token"]


def look(cluster, node, member, more=""):
    status, _, answer = cluster[node].request("GET", f"{GROUP}/members/{member}{more}")
    assert status == 200
    return answer


class Beater(threading.Thread):
    """Members that beat at the nodes that answer, and remember what they were told."""

    def __init__(self, cluster, tokens, think_s=0.2):
        super().__init__(daemon=True)
        self.cluster, self.tokens, self.think_s = cluster, tokens, think_s
        self.ending, self.refused, self.answered, self.place = threading.Event(), [], 0, 0

    def run(self):
        while not self.ending.is_set():
            nodes = list(self.cluster.nodes)
            for member, token in self.tokens.items():
                try:
                    path = f"{GROUP}/members/{member}/heartbeat?token={token}&load=9"
                    status, _, answer = self.cluster.ask(nodes[self.place % len(nodes)], "POST", path, timeout_s=1)
                except OSError:
                    status = 0
                if status == 200:
                    self.answered += 1
                elif status in (404, 409, 410):
                    self.refused.append(answer)
                else:
                    self.place += 1
            self.ending.wait(self.think_s)

    def goes_on(self, times=30):
        before = self.answered
        until(lambda: self.answered >= before + times, "heartbeats are answered")


def nobody_was_suspected(cluster, node, tokens):
    for member in tokens:
        seen = look(cluster, node, member)
        assert seen["state"] == "alive" and seen["since"] == seen["joined"], seen
