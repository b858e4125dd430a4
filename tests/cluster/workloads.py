"""Runs the clients of all primitives concurrently against one cluster, and applies the checker of each workload at the end.

    with Workloads(cluster, seed=1) as load:
        with load.fault("kill the leader"):
            cluster.kill9(cluster.wait_leader())

The schedule of faults is printed with the same monotonic clock that the recorded histories use.
"""

import contextlib
import time

from tests.cluster.conftest import Load
from tests.support import election_clients as elections
from tests.support import key_clients as revisions
from tests.support import member_clients as heartbeats
from tests.support import schedule_runs as schedules
from tests.support import watch_clients as watches
from tests.support.history_keys import KeyLoad
from tests.support.history_queues import QueueLoad
from tests.support.node import until

PROGRESS_LIMIT_S = 120


class Workloads:
    """`scale` multiplies the number of clients and the progress that they must make after each fault."""

    def __init__(self, cluster, seed, scale=1):
        self.cluster, self.seed, self.scale = cluster, seed, scale
        self.stack = contextlib.ExitStack()
        self.terms = []

    def __enter__(self):
        print(f"{len(self.cluster.nodes)} nodes, seed {self.seed}, scale {self.scale}")
        with contextlib.ExitStack() as stack:
            self.start(stack)
            self.wait_for_progress()
            self.stack = stack.pop_all()
        return self

    def start(self, stack):
        cluster, seed, scale, names = self.cluster, self.seed, self.scale, list(self.cluster.nodes)
        # Each of these four workloads runs its checker when the stack closes without an exception.
        self.locks = stack.enter_context(Load(cluster, seed=seed, count=4 * scale, think_s=0.05))
        self.transactions = stack.enter_context(KeyLoad(cluster, seed=seed, count=4 * scale, think_s=0.2))
        self.tasks = stack.enter_context(QueueLoad(cluster, seed=seed, makers=scale, workers=3 * scale, maker_pause_s=0.1))
        self.revisions = stack.enter_context(revisions.Load(cluster, seed=seed, count=3 * scale, pause_s=0.04))

        self.watchers = [stack.enter_context(watches.Follower(cluster, names, form, 0)) for form in ("sse", "ndjson")]
        self.writer = stack.enter_context(watches.Writer(cluster, names, pause_s=0.03, timeout_s=0.3))
        self.schedule = schedules.create_schedule(cluster)
        self.members = {f"m{number}": heartbeats.join(cluster, "n1", f"m{number}") for number in range(3)}

        def run(thread):
            stack.callback(thread.ending.set)
            thread.start()
            return thread

        self.beater = run(heartbeats.Beater(cluster, self.members))
        self.observer = run(elections.Observer(cluster))
        until(lambda: self.observer.since or self.observer.failure, "the observer has subscribed")
        self.candidates = [run(elections.Candidate(cluster, number, self.terms, ttl_s=2.0, pause_s=0.15))
                           for number in range(3 * scale)]

    def progress(self):
        return {"lock grants": self.locks.history.count("granted"),
                "transactions": sum(bool(call.writes) and call.result == "done" for call in list(self.transactions.history.ops)),
                "completed tasks": self.tasks.done(),
                "key revisions": self.revisions.history.count("written"),
                "watched writes": len(self.writer.done),
                "heartbeats": self.beater.answered,
                "election terms": len(self.terms)}

    def raise_client_errors(self):
        clients = self.locks.workers + self.transactions.workers + self.tasks.makers + self.tasks.workers + self.revisions.clients
        for error in [client.error for client in clients] + [client.failure for client in (self.observer, *self.candidates)]:
            if error:
                raise error

    def wait_for_progress(self):
        """Waits until every workload has completed several more operations."""
        goals = {name: count + 3 * self.scale for name, count in self.progress().items()}
        deadline = time.monotonic() + PROGRESS_LIMIT_S
        while stalled := [name for name, count in self.progress().items() if count < goals[name]]:
            self.raise_client_errors()
            assert time.monotonic() < deadline, f"no progress within {PROGRESS_LIMIT_S} s: {stalled}"
            time.sleep(0.05)

    @contextlib.contextmanager
    def fault(self, description):
        """Logs a step of the schedule. After the step, every workload must make progress."""
        print(f"{time.monotonic():.4f} {description} (leader: {self.cluster.leader()})")
        yield
        self.wait_for_progress()

    def check(self):
        cluster = self.cluster
        cluster.wait_ready(*cluster.nodes)
        self.wait_for_progress()
        print(f"{time.monotonic():.4f} checking: {self.progress()}")
        elections.check_terms(cluster, self.candidates, self.observer, self.terms)

        self.writer.stop.set()
        self.writer.thread.join()
        for watcher in self.watchers:
            watcher.reaches(max(self.writer.done))
            assert watcher.breaks >= 1, "the faults never interrupted the watch"
            watches.judge(watcher, self.writer)

        until(lambda: schedules.look(cluster, "n1")["counts"]["fired"] >= 4, "the schedule has fired", pause_s=0.1)
        schedules.check_runs(cluster, self.schedule)

        self.beater.goes_on(2 * len(self.members))
        assert self.beater.refused == []
        for node in cluster.nodes:
            heartbeats.nobody_was_suspected(cluster, node, self.members)
            # A busy machine can cause an election at any time, and a new leader knows no load before the next heartbeat.
            until(lambda node=node: all(heartbeats.look(cluster, node, member)["load"] == 9 for member in self.members),
                  f"{node} shows the load of all members", pause_s=0.05)

    def __exit__(self, kind, error, traceback):
        if kind is not None:
            self.stack.__exit__(kind, error, traceback)
            return
        with self.stack:
            self.check()
