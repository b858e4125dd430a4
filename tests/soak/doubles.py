"""Stand-ins for the clock, the clients and the cluster, with which test_histories.py plays histories to the soak's checks."""

import re
import time
from types import SimpleNamespace

DONE = {"event": "done"}
LOST = {"event": "error", "kind": "lost"}


class Clock:
    """Sleeping only advances it, so a check that waits for minutes fails immediately."""

    def __init__(self):
        self.now = 1000.0

    def sleep(self, seconds):
        self.now += seconds


class Command:
    """A driver's command that has already produced `events`. `answers` has the end of each thing that it can be told."""

    id = 1

    def __init__(self, *events, **answers):
        self.events, self.answers = [event | {"at": time.monotonic()} for event in events], answers
        self.driver = SimpleNamespace(name="double")

    def seen(self, *kinds):
        return [event for event in self.events if event["event"] in kinds]

    def next(self, kind):
        return self.seen(kind)[0]

    def end(self):
        return self.seen("done", "error")[0]

    def result(self):
        return self.end()["result"]

    def tell(self, do, **_):
        answer = self.answers.get(do, DONE)
        return Command(answer() if callable(answer) else answer)

    def finish(self):
        return self.tell("finish")


def returns(result):
    return DONE | {"result": result}


def granted(*events, **answers):
    return Command({"event": "granted", "token": 7}, *events, **answers)


def client(**commands):
    """Each argument creates the command of its name. Any other command succeeds."""
    def send(do, **_):
        return commands[do]() if do in commands else Command(DONE)

    return SimpleNamespace(driver=SimpleNamespace(name="double"), send=send, hold=send)


class Cluster:
    """`responses` maps a pattern for "METHOD PATH NODE" to a response, or to a function of the path that returns one."""

    nodes = "n1", "n2", "n3"

    def __init__(self, responses=None, problems=None):
        self.responses, self.problems, self.stopped = responses or {}, problems or (lambda name: []), set()

    def call(self, method, path, *_, at=None, **__):
        found = next((each for pattern, each in self.responses.items() if re.match(pattern, f"{method} {path} {at}")), {})
        return found(path) if callable(found) else found

    def view(self, name=None):
        return {"problems": [{"code": code, "member": member, "object": None} for code, member in self.problems(name)]}

    wait_view = view

    def running(self):
        return [name for name in self.nodes if name not in self.stopped]

    def kill9(self, *names):
        self.stopped |= set(names)

    def launch(self, *_):
        self.stopped = set()

    def make_leader(self, *_):
        pass

    wait_ready = make_leader
