"""Every rule of README.md accepts a sound history and rejects doctored ones.

A function with @rule plays one history to the soak's own workloads and checks. Its argument names what is doctored, or is None.
"""

import collections
import contextlib
import itertools
import random
import re
import sys
import time
from datetime import datetime, timezone
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.cluster import damage
from tests.soak import backlog, doubles, faults, workloads
from tests.soak.doubles import DONE, LOST, Cluster, Command, client, granted, returns
from tests.soak.resources import Curves
from tests.soak.workloads import Hold, Load
from tests.soak.zookeeper import ZooKeeperClients

HISTORIES = []
ERRORS = SimpleNamespace(**{name: type(name, (Exception,), {})
                            for name in ("ConnectionLoss", "SessionExpiredError", "NoNodeError")})


def rule(name, **complaints):
    """`complaints` has a pattern of the expected failure for each way of doctoring the history."""
    def register(history):
        HISTORIES.extend((name, history, doctored, complaint) for doctored, complaint in {None: None, **complaints}.items())
    return register


@rule("Durability", missing="n3 lacks 1 ack", changed="n3 lacks 1 ack", no_object="n3 lacks 1 ack", count="n3 lacks an increment")
def keys_on_each_node(doctored):
    def page(keys):
        return {"keys": [{"key": key, "value": value} for key, value in keys.items()], "cursor": None}

    written, objects = {}, {"/registry/map": None}
    assert next(workloads.write_keys(client(), written)) == "ok"
    stored = written | {"app/count": "2"}
    last = {"missing": {"app/count": "2"}, "changed": stored | dict.fromkeys(written, "other"),
            "count": stored | {"app/count": "1"}}.get(doctored, stored)
    cluster = Cluster({".*=app/.* n3": page(last), ".*=app/": page(stored),
                       ".* n3": page({} if doctored == "no_object" else objects), "GET": page(objects)})
    workloads.check_writes(cluster, written | objects, [Hold(1, 0, 1, 2)])


@rule("Durability", reverted="lacks its last write")
def large_values(doctored):
    stored = {}

    def call(method, path, value=None):
        return stored.setdefault(path, value) if method == "GET" or doctored else stored.update({path: value})

    list(itertools.islice(workloads.overwrite(SimpleNamespace(call=call), "large", random.Random(1)), 101))


@rule("Durability", stuck="task 5 of app-double is done", wrong_result="'result': 2")
def tasks(doctored):
    task = {"state": "ready" if doctored == "stuck" else "done", "result": 2 if doctored == "wrong_result" else 1}
    next(workloads.run_tasks(Cluster({"GET": task}), client(enqueue=lambda: Command(returns(5))), client(work=Command)))


@rule("Deadlines", late="after its deadline", immortal="outlived their deadline", vanished="'totals'")
def the_backlog(doctored):
    deadline = datetime.fromtimestamp(time.time() + (-5 if doctored == "late" else 600), timezone.utc).isoformat()
    remaining = itertools.repeat(1) if doctored == "immortal" else iter([1, 0, 1])
    totals = {"enqueued": backlog.TASKS, "done": 1, "dead": backlog.TASKS - 1 - (doctored == "vanished")}
    rounds = backlog.rounds(Cluster({
        "POST .*/claim": {"tasks": [{"id": 1, "token": 2, "deadline": deadline}]},
        "POST .*/next": {"finished": [{"code": "done"}]},
        "GET": lambda _: {"ready": next(remaining), "scheduled": 0, "claimed": 0, "totals": totals}}))
    next(rounds)
    while next(rounds) != "filled":
        time.sleep(10)


@rule("Exclusion", overlap="two holders", inside="two holders", lower_token="two holders", same_token="same fencing token",
      same_count="increment was lost")
def holds(doctored):
    second = {None: Hold(2, 12, 13, 2), "overlap": Hold(2, 10.5, 13, 2), "inside": Hold(2, 10.5, 10.5, None),
              "lower_token": Hold(0, 12, 13, None), "same_token": Hold(1, 12, 13, 2), "same_count": Hold(2, 12, 13, 1)}
    workloads.check_holds([second[doctored], Hold(1, 10, 11, 1)])


@rule("Exclusion", overlap="two holders")
def a_hold_that_the_outage_ends(doctored):
    load = Load()
    load.holds.append(Hold(6, time.monotonic() - 2, time.monotonic() + (1 if doctored else -1), None))
    with load.without_majority():
        next(workloads.contend(client(lock=lambda: granted(check=LOST), get=lambda: Command(LOST)), load))
    workloads.check_holds(load.holds)


def zookeeper_clients(count=b"2"):
    clients = ZooKeeperClients(None)
    clients.clients, clients.holds = [SimpleNamespace(get=None, retry=lambda *_: [count])], [Hold(1, 0, 1, 1)]
    clients.current_sessions = lambda: ["session"]
    clients.remember_sessions()
    return clients


@rule("Exclusion", overlap="two holders", count="increment was lost")
def zookeeper_holds(doctored):
    clients = zookeeper_clients(b"1" if doctored == "count" else b"2")
    clients.holds.append(Hold(2, 0.5 if doctored == "overlap" else 2, 3, 2))
    clients.check()


@rule("Discovery", misses_a_join="has m1$", misses_a_leave=f"has m{workloads.GROUP_SIZE}$")
def copies_of_a_group(doctored):
    members = []

    def change(method, path):
        name = re.search(r"m\d+", path)[0]
        members.append(name) if method == "PUT" else doctored == "misses_a_leave" or members.remove(name)

    copy = Command(pick=lambda: returns({"members": members[:1] if doctored == "misses_a_join" else members}))
    list(itertools.islice(workloads.discover(SimpleNamespace(call=change), [client(discover=lambda: copy)]), 12))


def around_the_outage(doctored, load, lose):
    """Plays the loss of a grant during the real step that stops the majority, or else before or after that step."""
    cluster = Cluster(problems=lambda _: [("no_leader", None)] if cluster.stopped else [])
    zookeeper = SimpleNamespace(check=list, remember_sessions=list if doctored else lose)
    if doctored == "before":
        lose()
    faults.lose_the_majority(cluster, load, workloads.Grants([]), zookeeper)
    time.sleep(1)
    if doctored == "after":
        lose()


def contended_lock(commands):
    def history(doctored):
        load, contender = Load(), client(**{"lock": granted, "get": lambda: Command(returns({"value": "1"}))} | commands)
        around_the_outage(doctored, load, lambda: next(workloads.contend(contender, load)))
    return history


def zookeeper_lock(error):
    def increment(*_):
        raise error

    def history(doctored):
        load, clients = Load(), zookeeper_clients()
        clients.increment = increment
        kazoo = SimpleNamespace(Lock=lambda _: SimpleNamespace(node="n", acquire=lambda timeout: True, release=list))
        around_the_outage(doctored, load, lambda: next(clients.contend(kazoo, load, "double")))
    return history


LOSSES = {"a_rejected_fence": contended_lock({"put": lambda: Command(LOST)}),
          "a_failed_check": contended_lock({"lock": lambda: granted(check=LOST)}),
          "a_failed_release": contended_lock({"lock": lambda: granted(finish=LOST)}),
          "a_notice_of_a_loss": contended_lock({"lock": lambda: granted({"event": "lost"})}),
          "a_lost_wait": contended_lock({"lock": lambda: Command(LOST)}),
          "a_deleted_znode": zookeeper_lock(ERRORS.NoNodeError), "an_expired_session": zookeeper_lock(ERRORS.SessionExpiredError)}
for label, loss in LOSSES.items():
    loss.__name__ = label
    rule("No loss", before="while a majority was running", after="while a majority was running")(loss)


@rule("No loss", granted_afterwards="while a majority was running")
def a_loss_that_is_noticed_after_the_outage(doctored):
    load = Load()
    with load.without_majority():
        since = time.monotonic()
    time.sleep(5)
    load.lost("a lock", since + bool(doctored))


@rule("No loss", lock="Command", lead="Command", member="Command", check="Command", session="a session has expired")
def long_grants_before_the_outage(doctored):
    def grant(kind):
        return lambda: granted(*[{"event": "lost"}] * (doctored == kind), check=LOST if doctored == "check" else DONE)

    grants = workloads.Grants([client(**{kind: grant(kind) for kind in ("lock", "lead", "member")})])
    grants.take()
    zookeeper = zookeeper_clients()
    zookeeper.sessions = ["earlier"] if doctored == "session" else zookeeper.sessions
    cluster = Cluster(problems=lambda _: [("no_leader", None)] if cluster.stopped else [])
    faults.lose_the_majority(cluster, Load(), grants, zookeeper)


@rule("No loss", gap="the DNS response")
def dns(doctored):
    grants = workloads.Grants([client(lock=granted, lead=granted, member=granted)])
    answers = iter([[], ["127.0.1.0"], []])
    reply = SimpleNamespace(data=lambda: next(answers), text="the DNS response")
    rounds = workloads.resolve(SimpleNamespace(dig=lambda *_: reply), grants)
    grants.take()
    assert [next(rounds), next(rounds)] == ["incomplete", "ok"]
    if not doctored:
        grants.release()
    next(rounds)


def working_load(is_stuck):
    """Its second workload only gets errors while is_stuck() is true. Each pause of a check gives both a round."""
    load = Load()
    load.counts = {"first": collections.Counter(), "second": collections.Counter()}

    def run_rounds():
        load.counts["first"]["ok"] += 1
        load.counts["second"]["unavailable" if is_stuck() else "ok"] += 1

    load.raise_failures = run_rounds
    return load


@rule("Progress", stuck="second makes progress")
def work_while_a_node_is_down(doctored):
    cluster = Cluster(problems=lambda _: [("member_down", name) for name in cluster.stopped])
    faults.kill_leader(cluster, working_load(lambda: doctored and cluster.stopped), "n1")


class DiskCluster(Cluster):
    def __getitem__(self, name):
        return self.node


def fill_disk(code, is_stuck):
    def no_space(*_, **__):
        raise OSError

    cluster = DiskCluster({"DELETE": {"more": False}}, lambda _: [(code, "n2")])
    cluster.node = SimpleNamespace(data=SimpleNamespace(with_name=lambda _: SimpleNamespace(unlink=list)))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(faults, "open", no_space, raising=False)
        faults.fill_disk(cluster, working_load(lambda: is_stuck), "n2", "n1", SimpleNamespace(getrandbits=int, randbytes=int))


@rule("Progress", stuck="second makes progress")
def work_while_a_disk_is_full(doctored):
    fill_disk("disk_full", is_stuck=doctored)


@rule("Progress", crashed="the workload has failed")
def a_workload_that_fails(doctored):
    def rounds():
        assert not doctored, "the workload has failed"
        yield "ok"

    with Load() as load:
        load.add("workload", 0, rounds())


@rule("Diagnosis", silent="n3 reports member_down", wrong_member="n3 reports member_down", stays="reports no fault")
def a_stopped_node(doctored):
    def problems(name):
        down = {"silent": [], "wrong_member": ["n2"], "stays": ["n1"]}.get(doctored if name == "n3" else None, cluster.stopped)
        return [("member_down", each) for each in down]

    cluster = Cluster(problems=problems)
    faults.kill_leader(cluster, Load(), "n1")
    faults.recovered(cluster, Load())


@rule("Diagnosis", silent="n3 reports no_leader")
def a_lost_majority(doctored):
    cluster = Cluster(problems=lambda _: [("no_leader", None)] if cluster.stopped and not doctored else [])
    faults.lose_the_majority(cluster, Load(), workloads.Grants([]), zookeeper_clients())


@rule("Diagnosis", only_low="reports disk_full for n2")
def a_full_disk(doctored):
    fill_disk("disk_low" if doctored else "disk_full", is_stuck=False)


@rule("Diagnosis", no_record="reports the repair")
def a_repair(doctored):
    logs = itertools.chain([""], itertools.repeat(damage.REPAIRING))
    cluster = DiskCluster(problems=lambda _: [("member_repairing" if doctored else "member_repaired", "n3")])
    cluster.node = SimpleNamespace(data=Path("/nonexistent"), process=SimpleNamespace(poll=lambda: None),
                                   log=SimpleNamespace(read_text=lambda errors: next(logs)))
    faults.damage_disk(cluster, Load(), "n3", random.Random(1))


@rule("Resources", memory="memory use of n2 does not level off", disk="disk use of n2 does not level off")
def curves(doctored):
    recorded = Curves(Cluster())
    for curve, samples in recorded.samples.items():
        samples += [(at, 100 + (at if curve == (doctored, "n2") else min(at, 100))) for at in range(300)]
    recorded.check_level(0, 300)


@pytest.mark.parametrize("history, doctored, complaint", [each[1:] for each in HISTORIES],
                         ids=[f"{history.__name__}-{doctored or 'sound'}" for _, history, doctored, _ in HISTORIES])
def test_history(history, doctored, complaint, monkeypatch):
    clock = doubles.Clock()
    with monkeypatch.context() as patch, pytest.raises(AssertionError, match=complaint) if doctored else contextlib.nullcontext():
        patch.setattr(time, "monotonic", lambda: clock.now)
        patch.setattr(time, "sleep", clock.sleep)
        patch.setitem(sys.modules, "kazoo.exceptions", ERRORS)
        history(doctored)


def test_every_rule_of_the_readme_has_a_doctored_history():
    listed = re.findall(r"^- (?:\*\*(.+?)\.\*\*)?", Path(__file__).with_name("README.md").read_text(), re.M)
    assert sorted(listed) == sorted({name for name, _, doctored, _ in HISTORIES if doctored})


def test_the_time_of_each_other_outcome_is_printed(capsys):
    with Load() as load:
        load.add("workload", 0, iter(["unavailable"]))
    assert re.search(r"^ +\d+ s  workload: unavailable$", capsys.readouterr().out, re.M)
