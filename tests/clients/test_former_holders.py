"""A library signals its work before a known end, and reports that lost work has stopped only after that work has returned."""

import time
from collections.abc import Callable
from typing import Any

import pytest

from tests.clients.conftest import Case
from tests.clients.driver import LONG, Command, eventually
from tests.clients.relay import PASS, Relay

Everyone = Callable[..., Any]
TTL = 3
MEMBER = "groups/{}/members/m"


class Former:
    """A client whose work ignores its signals. Its TTL is long, so only a report can end the wait for the next grant."""

    def __init__(self, t: Case) -> None:
        t.name += " é%:1"  # A fence must escape the name.
        self.t, self.relay = t, t.relay()
        self.c = t.client([self.relay.url])

    def hold(self, do: str = "lock", **options: Any) -> Command:
        command: Command = self.c.hold(do, ttl=LONG, linger=True, **options)
        self.t.stack.callback(command.tell, "finish")
        return command

    def work(self) -> tuple[Command, str]:
        """Returns a worker, and the ID of its task. A second task of the same group is waiting."""
        first, _ = (self.t.api("POST", "queues/{}/tasks", {"payload": {"do": "hang"}, "group": "g"})["id"] for _ in range(2))
        worker = self.c.send("work", queue=self.t.name, ttl=LONG, grace=0)
        self.t.stack.callback(worker.tell, "finish")
        worker.next("task")
        return worker, first

    def write(self, fence: Command) -> Command:
        command: Command = self.c.send("put", key=self.t.name, value="x", fence=fence.id)
        return command

    def lose(self, holder: Command, take_away: Callable[[], object]) -> None:
        self.write(holder).result()
        take_away()
        self.write(holder).error("lost")

    def hand_over(self, holder: Command, follows: Callable[[], object]) -> None:
        for _ in range(5):  # A premature report would be sent meanwhile.
            self.c.do("get", key=self.t.name)
        assert not follows(), holder
        holder.finish()
        eventually(follows, f"{self.t.name} has a new holder")


def successor(t: Case, do: str, **options: Any) -> Callable[[], object]:
    command = t.c.send(do, name=t.name, ttl=LONG, **options)
    t.stack.callback(command.tell, "finish")
    return lambda: command.seen("granted")


def broken_lock(t: Case) -> None:
    held = (former := Former(t)).hold(name=t.name)
    former.lose(held, lambda: t.api("POST", "locks/{}/break"))
    former.hand_over(held, successor(t, "lock"))
    held.error("lost")


def broken_lock_of_a_set(t: Case) -> None:
    held = (former := Former(t)).hold(names=[t.name, t.name + "b"])
    former.lose(held, lambda: t.api("POST", "locks/{}/break"))
    former.hand_over(held, successor(t, "lock"))


def revoked_session(t: Case) -> None:
    session = (former := Former(t)).hold("session")
    held = former.c.hold(name=t.name, session=session.id, linger=True)
    former.lose(held, lambda: t.api("DELETE", f"leases/{session.granted['lease']}?assume_dead=false"))
    former.hand_over(held, successor(t, "lock"))


def preempted_leader(t: Case) -> None:
    former = Former(t)
    lead = former.c.hold("lead", name=t.name, ttl=LONG / 2, linger=True)  # A preempting request must be able to wait this long.
    former.write(lead).result()
    follows = successor(t, "lead", priority=1, preempt=True)
    eventually(lambda: not t.api("GET", "elections/{}")["leader"], f"{t.name} is preempted")
    former.write(lead).error("lost")
    former.hand_over(lead, follows)
    lead.tell("stop")


def revoked_run(t: Case) -> None:
    run = (former := Former(t)).hold("once", name=t.name)
    former.lose(run, lambda: t.api("DELETE", f"leases/{t.api('GET', 'once/{}')['lease']}?assume_dead=false"))
    former.hand_over(run, successor(t, "once"))


def replaced_member(t: Case) -> None:
    former = Former(t)
    t.api("PUT", "groups/{}?leader=true")
    member = former.hold("member", group=t.name, member="m")
    former.lose(member, lambda: t.stack.callback(t.c.hold("member", group=t.name, member="m", ttl=LONG).tell, "finish"))
    former.hand_over(member, lambda: t.api("GET", MEMBER)["leads"])


def cancelled_task(t: Case) -> None:
    worker, id = (former := Former(t)).work()
    former.lose(worker, lambda: t.api("DELETE", f"queues/{{}}/tasks/{id}?grace=0"))
    former.hand_over(worker, lambda: t.api("GET", "queues/{}")["claimed"] or t.api("GET", "queues/{}")["done"])
    worker.tell("stop")


@pytest.mark.parametrize("case", [broken_lock, broken_lock_of_a_set, revoked_session, preempted_leader, revoked_run,
                                  replaced_member, cancelled_task])
def test_the_next_grant_follows_when_the_work_has_returned(everyone: Everyone, case: Callable[[Case], None]) -> None:
    everyone(case)


def test_a_broken_lock_is_free_when_its_scope_has_ended(everyone: Everyone) -> None:
    """The program may exit, or try to acquire the lock again."""
    def delay(_: object) -> str:
        time.sleep(0.3)
        return PASS

    @everyone
    def _(t: Case) -> None:
        held = (former := Former(t)).hold(name=t.name)
        former.lose(held, lambda: t.api("POST", "locks/{}/break"))
        former.relay.rule = delay
        held.finish().error("lost")
        t.api("POST", "locks/{}/acquire")


@pytest.mark.parametrize("noticed", [True, False])
def test_a_stopping_worker_does_not_report_that_a_lost_handler_has_returned(everyone: Everyone, noticed: bool) -> None:
    @everyone
    def _(t: Case) -> None:
        worker, id = (former := Former(t)).work()
        t.api("DELETE", f"queues/{{}}/tasks/{id}?grace=0")
        if noticed:
            former.write(worker).error("lost")
        worker.tell("stop")
        worker.result()
        assert not t.api("POST", "queues/{}/claim")["tasks"], worker


def test_a_worker_releases_a_task_only_after_its_handler_has_returned(everyone: Everyone) -> None:
    def start(t: Case) -> tuple[Command, str, str]:
        hung, other = (t.api("POST", "queues/{}/tasks", {"payload": {"do": do}})["id"] for do in ("hang", "hold"))
        worker = t.c.send("work", queue=t.name, concurrency=3, ttl=LONG, grace=0)
        t.stack.callback(worker.tell, "finish")
        assert {worker.next("task")["task"] for _ in range(2)} == {hung, other}
        assert t.task(hung)["lease"] == t.task(other)["lease"]
        return worker, hung, other

    def released(t: Case, id: str) -> None:
        eventually(lambda: t.task(id)["state"] == "ready", f"{t.name} releases {id}")
        assert t.task(id)["failures"] == t.task(id)["losses"] == 0

    def stopped(t: Case) -> None:
        worker, hung, other = start(t)
        worker.tell("stop")
        worker.result()
        released(t, other)
        assert t.task(hung)["state"] == "claimed", worker
        worker.finish()
        released(t, hung)

    def closed(t: Case) -> None:
        worker, hung, _ = start(t)
        t.c.do("close")
        worker.end()
        assert t.task(hung)["state"] == "claimed", worker

    everyone(stopped, closed)


def test_a_caller_can_declare_the_holder_dead(everyone: Everyone) -> None:
    def leader(t: Case) -> None:
        t.api("POST", "elections/{}/campaign?ttl=5m&candidate=dead")
        t.c.hold("lead", name=t.name, ttl=LONG, priority=1, preempt=True, assume_dead=True).finish().result()

    def member(t: Case) -> None:
        t.api("PUT", "groups/{}?leader=true")
        t.api("PUT", MEMBER + "?ttl=5m")
        joined = t.c.hold("member", group=t.name, member="m", ttl=LONG, on_conflict="takeover")
        assert t.api("GET", MEMBER)["leads"]
        joined.finish().result()

    everyone(leader, member)


def waiting_worker(t: Case, ttl: float) -> tuple[Command, Relay]:
    relay = t.relay()
    worker = t.client([relay.url]).send("work", queue=t.name, ttl=ttl)
    t.stack.callback(worker.tell, "stop")
    eventually(lambda: relay.requests, f"{t.name} waits")
    return worker, relay


def deadline(ttl: float, waited: float, **options: Any) -> Callable[[Case], None]:
    """The task runs once, and dies of its deadline. With a long TTL, the worker has no renewal to learn that from."""
    def case(t: Case) -> None:
        worker, _ = waiting_worker(t, ttl)
        time.sleep(waited)
        enqueued = time.monotonic()
        id = t.api("POST", "queues/{}/tasks", {"payload": {"do": "hold"}, "deadline": "4s", **options})["id"]
        assert 3 < worker.next("lost")["at"] - enqueued < 4, worker
        eventually(lambda: t.task(id)["state"] == "dead", f"{t.name} is dead")
        assert (t.task(id)["dead_reason"], t.task(id)["attempts"]) == ("deadline", 1), worker
    return case


def timeout_before_the_deadline(t: Case) -> None:
    worker, _ = waiting_worker(t, LONG)
    id = t.api("POST", "queues/{}/tasks", {"payload": {"do": "hold"}, "deadline": "1h", "timeout": "4s", "max_attempts": 1})["id"]
    eventually(lambda: t.task(id)["state"] == "dead", f"{t.name} is dead")
    assert worker.seen("lost") and t.task(id)["dead_reason"] == "failures", worker


def end_of_a_grace_period(t: Case) -> None:
    """The period ends between two renewals, and a second cancellation has shortened it."""
    worker, relay = waiting_worker(t, 6)
    id = t.api("POST", "queues/{}/tasks", {"payload": {"do": "hold"}})["id"]
    worker.next("task")
    t.api("DELETE", f"queues/{{}}/tasks/{id}?grace=1h")
    worker.next("yield")
    cancelled = time.monotonic()
    t.api("DELETE", f"queues/{{}}/tasks/{id}?grace=5s")
    assert 4 < worker.next("lost")["at"] - cancelled < 5, worker
    eventually(lambda: relay.matching("/release") and t.task(id)["state"] == "cancelled", f"{t.name} is released")


@pytest.mark.timing
def test_the_stop_signal_precedes_each_known_end_of_a_claim(everyone: Everyone) -> None:
    everyone(deadline(LONG, 0), deadline(LONG, 1.5, max_attempts=1), deadline(TTL, 0, timeout="1h"), timeout_before_the_deadline,
             end_of_a_grace_period)
