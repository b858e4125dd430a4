"""Celery workers that stop, die or lose their claims."""

import collections
import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support import pip
from tests.support.celery_workers import Program, Site, restartable_site
from tests.support.cluster import Cluster
from tests.support.node import until

WAIT = 120
DISCONNECT = """
import coordd
from celery.worker.control import control_command

@control_command()
def disconnect(state):
    state.consumer.task_consumer.channel.deliveries.post_error(coordd.Error("on purpose"))
"""
FAULTS = {
    "crash before sending": "before_task_publish.connect(lambda **_: os._exit(1), weak=False)",
    "crash after sending": "after_task_publish.connect(lambda **_: os._exit(1), weak=False)",
    "outage": "Publication.send = Mock(side_effect=coordd.Unavailable('on purpose'))",
}
AUDIT = """
from celery import current_app
from celery.signals import after_task_publish

@after_task_publish.connect(sender="clock")
def audit(**_):
    for tenant in "ab":
        current_app.send_task("audit", [tenant])
"""
FAULT_IMPORTS = """
import os
from unittest.mock import Mock

import coordd
from celery.signals import after_task_publish, before_task_publish
from coordd.celery._publication import Publication
"""


@pytest.fixture
def site(tmp_path):
    with restartable_site(tmp_path, broker_transport_options={"ttl": 6}) as running:
        yield running


@pytest.fixture
def node(site):
    return site.node


def queue(node):
    return node.request("GET", "/v1/queues/celery.celery")[2]


def test_a_long_task_runs_again_only_after_its_worker_has_died(site, node, tmp_path):
    site.library = pip.install_library("wheel", tmp_path)
    result, first = site.send("record", "long", "finish"), site.worker("first", "--without-mingle")
    until(lambda: queue(node)["oldest_claimed_ms"] > 8000, "the task has outlasted its TTL", pause_s=0.2)
    first.kill()
    (site.directory / "finish").touch()
    site.worker("second", "--without-mingle")
    assert result.get(WAIT) == "long" and site.runs() == [("long", "first"), ("long", "second")]


def test_a_warm_shutdown_finishes_the_running_task_and_returns_the_others(site, node):
    for number in range(6):
        site.send("record", number, "finish")
    site.send("echo", 1, countdown=10 ** 9)
    worker = site.worker("w", "-c", "1", "--without-mingle")
    site.started("0")
    assert (queue(node)["claimed"], queue(node)["scheduled"]) == (4, 1)
    worker.process.terminate()
    worker.logs("Warm shutdown")
    (site.directory / "finish").touch()
    assert worker.process.wait(WAIT) == 0
    counts, ran = queue(node), len(site.runs())
    assert (counts["done"], counts["ready"], counts["totals"]["lost"]) == (ran, 6 - ran, 0)
    assert site.app.control.purge() == 7 - ran and queue(node)["length"] == 0


def test_a_task_that_starts_during_a_warm_shutdown_is_acknowledged(site, node):
    worker = site.worker("w", "-c", "1", "--without-mingle", "-l", "DEBUG")
    assert site.send("echo", 1).get(WAIT) == 1
    inspect = site.app.control.inspect(["w@test"], timeout=WAIT)
    until(lambda: not inspect.active()["w@test"], "the child is idle")
    child, = inspect.stats()["w@test"]["pool"]["processes"]
    os.kill(child, signal.SIGSTOP)
    site.send("note", "late")
    until(lambda: inspect.reserved()["w@test"], "the worker has the task")
    assert inspect.ping()  # The main loop has since written the task to the child's pipe.
    worker.process.terminate()
    worker.logs("Stopping Pool")
    os.kill(child, signal.SIGCONT)
    assert worker.process.wait(WAIT) == 0
    assert (site.runs(), queue(node)["done"], queue(node)["length"]) == ([("late", "-")], 2, 0)


def await_active(site, label):
    """Celery spares or cancels a task only once its main process has heard from the child that runs it."""
    site.started(label)
    inspect = site.app.control.inspect(["w@test"], timeout=WAIT)
    until(lambda: inspect.active()["w@test"], "the main process knows that the task runs", pause_s=0.05)


def test_a_cold_shutdown_returns_the_task_that_it_has_killed(site, node):
    site.settings["broker_transport_options"] = {"ttl": 600}
    site.send("record", "killed", "never")
    worker = site.worker("w", "-c", "1", "--without-mingle")
    await_active(site, "killed")
    worker.process.send_signal(signal.SIGQUIT)
    worker.process.wait(WAIT)
    assert (queue(node)["ready"], queue(node)["totals"]["lost"]) == (1, 0)


@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_a_reconnecting_worker_returns_only_the_tasks_that_are_not_running(site, node, pool):
    def attempts():
        tasks = node.request("GET", "/v1/queues/celery.celery/tasks?state=claimed")[2]["tasks"]
        return [task["attempts"] for task in sorted(tasks, key=lambda task: int(task["id"]))]

    site.settings["broker_transport_options"] = {"ttl": 600}
    (site.directory / "disconnect.py").write_text(DISCONNECT)
    site.send("record", "running", "never")
    worker = site.worker("w", "-P", pool, "-c", "1", "--without-mingle", "--include", "disconnect")
    await_active(site, "running")
    worker.logs(site.send("record", "prefetched").id)
    site.app.control.broadcast("disconnect")
    until(lambda: sum(attempts()[1:]) > 1, "the worker claims the prefetched task again", pause_s=0.1)
    assert attempts()[0] == 1


def newest_claimed(node):
    return max(int(task["id"]) for task in node.request("GET", "/v1/queues/celery.celery/tasks?state=claimed")[2]["tasks"])


def test_a_worker_that_has_lost_its_claims_discards_the_prefetched_tasks(site, node):
    results = [site.send("record", label, "finish") for label in ("running", "prefetched")]
    worker = site.worker("w", "-c", "1", "--without-mingle")
    site.started("running")
    task = newest_claimed(node)
    worker.process.send_signal(signal.SIGSTOP)
    until(lambda: queue(node)["totals"]["lost"] == 2, "the claims expire", pause_s=0.2)
    worker.process.send_signal(signal.SIGCONT)
    worker.logs(f"lost task 'celery.celery/{task}'")
    (site.directory / "finish").touch()
    until(lambda: queue(node)["done"] == 2, "the tasks are done", pause_s=0.2)
    assert all(result.get(WAIT) for result in results) and site.runs().count(("prefetched", "w")) == 1


@pytest.mark.parametrize("pool", ["prefork", "threads", "gevent"])
def test_a_prefetched_task_does_not_start_after_its_claim_alone_was_lost(site, node, pool):
    site.send("record", "running", "finish")
    worker = site.worker("w", "-P", pool, "-c", "1", "--without-mingle")
    site.started("running")
    worker.logs(site.send("record", "prefetched").id)
    task = newest_claimed(node)
    lease = node.request("GET", f"/v1/queues/celery.celery/tasks/{task}")[2]["lease"]
    assert node.request("DELETE", f"/v1/leases/{lease}")[0] == 204
    worker.logs(f"celery.celery/{task}")  # The worker has noticed the loss.
    (site.directory / "finish").touch()
    until(lambda: queue(node)["done"] == 2, "the tasks are done", pause_s=0.2)
    worker.stop()
    assert site.runs() == [("running", "w"), ("prefetched", "w")]


def test_a_task_whose_workers_keep_dying_fails_with_its_chain_unless_it_died_before_the_upgrade(site, node):
    def dead_chain(count):
        result = (site.task("echo", 1) | site.task("echo"))()
        task, = node.request("POST", "/v1/queues/celery.celery/claim?ttl=2s")[2]["tasks"]
        node.request("POST", f"/v1/queues/celery.celery/tasks/{task['id']}/extend?token={task['token']}")
        until(lambda: queue(node)["dead"] == count, "the task is dead", pause_s=0.1)
        return result

    node.request("PUT", "/v1/queues/celery.celery", {"max_attempts": 1})
    old = dead_chain(1)
    site.worker("first", "-P", "solo", "--without-mingle", "-Q", "other")
    site.send("echo", 1, queue="other").get(WAIT)
    last = dead_chain(2)
    site.worker("w", "-P", "solo", "--without-mingle")
    until(lambda: last.parent.state == last.state == "FAILURE", "both tasks have failed", pause_s=0.1)
    assert "WorkerLostError" in repr(last.result) and old.parent.state == old.state == "PENDING"


@pytest.mark.parametrize("others", [0, 300])
def test_a_revocation_needs_no_running_worker(site, node, others):
    revoked = [site.send("record", "revoked", countdown=delay) for delay in (None, None, 1, 10 ** 7)]
    kept = site.send("record", "kept")
    site.app.control.revoke([*map(str, range(others)), *(each.id for each in revoked)])
    site.app.control.revoke(kept.id, destination=["other@test"])
    assert queue(node)["cancelled"] == 1
    site.worker("w", "-P", "solo", "--without-mingle")
    until(lambda: queue(node)["done"] == 5, "all messages are acknowledged", pause_s=0.1)
    until(lambda: all(each.state == "REVOKED" for each in revoked), "the results are stored", pause_s=0.1)
    assert site.runs() == [("kept", "w")] and queue(node)["length"] == 0


def test_a_worker_enforces_time_limits_and_keeps_its_work_during_an_outage(site, node):
    site.settings["result_backend_transport_options"] = {"socket_timeout": 1}
    running, chained = site.send("record", "running", "late"), (site.task("record", "chained", "early") | site.task("echo"))()
    limited, waiting = site.send("record", "limited", "never", time_limit=10), site.send("record", "waiting")
    worker = site.worker("w", "-c", "3", "-E", "--without-mingle")
    for label in "running", "chained", "limited":
        site.started(label)
    node.kill9()
    (site.directory / "early").touch()
    worker.logs("Hard time limit").logs("exited with")
    node.start()
    assert (chained.get(WAIT), waiting.get(WAIT)) == ("chained", "waiting")
    assert "TimeLimitExceeded" in repr(limited.get(WAIT, propagate=False))
    (site.directory / "late").touch()
    until(lambda: queue(node)["done"] == 5, "all messages are acknowledged", pause_s=0.1)
    assert running.get(WAIT) and sorted(label for label, _ in site.runs()) == ["chained", "limited", "running", "waiting"]


def test_a_worker_can_be_set_to_cancel_its_tasks_during_an_outage(site, node):
    site.settings["worker_cancel_long_running_tasks_on_connection_loss"] = True
    site.send("record", "running", "never")
    worker = site.worker("w", "-c", "1", "--without-mingle")
    await_active(site, "running")
    node.kill9()
    worker.logs("Connection to broker lost").logs("Terminating it instead")


@pytest.mark.parametrize("scheduler", [None, "celery.beat:Scheduler"])
def test_one_of_several_beats_is_active(site, node, scheduler):
    def sent(beat):
        return beat.log.read_text().count("Sending due task tick")

    def stored(name):
        return node.request("GET", f"/v1/kv?prefix=celery/beat/{name}")[2]["keys"]

    schedule = {name: {"task": "clock", "schedule": seconds} for name, seconds in (("tick", 0.2), ("daily", 86400))}
    site.settings |= {"beat_scheduler": "coordd.celery.beat:Scheduler", "coordd_beat_scheduler": scheduler,
                      "beat_schedule": schedule}
    first = Program(site, "first", "beat", "-l", "INFO").logs("Sending due task")
    second = Program(site, "second", "beat", "-l", "INFO").logs("beat: Starting")
    before, daily = sent(first), stored("daily")
    until(lambda: sent(first) > before + 3, "the first beat continues", pause_s=0.1)
    assert not sent(second)
    lease = node.request("GET", "/v1/elections/celery.beat")[2]["leader"]["lease"]
    assert node.request("DELETE", f"/v1/leases/{lease}")[0] == 204
    first.logs("beat is on standby")
    second.logs("Sending due task")
    before = sent(first)
    second.stop()
    until(lambda: sent(first) > before, "the first beat is active again", pause_s=0.1)
    assert stored("daily") == daily and bool(daily) == (not scheduler)


def recorded_runs(node):
    return json.loads(node.request("GET", "/v1/kv?prefix=celery/beat/daily")[2]["keys"][0]["value"])[1]


@pytest.mark.parametrize("fault", FAULTS)
def test_a_run_is_sent_once_although_its_beat_fails(site, node, fault):
    assert node.request("PUT", "/v1/kv/celery/beat/daily", ["2020-01-01 00:00:00+00:00", 3])[0] == 201
    (site.directory / "fault.py").write_text(FAULT_IMPORTS + FAULTS[fault])
    site.settings |= {"beat_scheduler": "coordd.celery.beat:Scheduler", "imports": ["fault"],
                      "beat_schedule": {"daily": {"task": "clock", "schedule": 86400}}}
    first = Program(site, "first", "beat", "-l", "INFO")
    if fault == "outage":
        first.logs("beat is on standby").kill()
    else:
        assert first.process.wait(WAIT) == 1
    if leader := node.request("GET", "/v1/elections/celery.beat")[2]["leader"]:
        node.request("DELETE", f"/v1/leases/{leader['lease']}")
    del site.settings["imports"]
    second = Program(site, "second", "beat", "-l", "INFO")
    until(lambda: recorded_runs(node) == 4, "the run is recorded", pause_s=0.1)
    assert queue(node).get("ready") == 1 and "Message Error" not in second.log.read_text()


def test_a_run_can_send_one_task_several_times(site, node):
    assert node.request("PUT", "/v1/kv/celery/beat/daily", ["2020-01-01 00:00:00+00:00", 3])[0] == 201
    (site.directory / "audit.py").write_text(AUDIT)
    site.settings |= {"beat_scheduler": "coordd.celery.beat:Scheduler", "imports": ["audit"],
                      "beat_schedule": {"daily": {"task": "clock", "schedule": 86400}}}
    Program(site, "beat", "beat", "-l", "INFO")
    until(lambda: recorded_runs(node) == 4, "the run is recorded", pause_s=0.1)
    assert queue(node).get("ready") == 3


@pytest.mark.parametrize("reverse", [False, True])
def test_every_priority_overtakes_an_old_backlog(site, node, reverse):
    site.app.conf.broker_transport_options = {"reverse_priority": reverse}
    assert node.request("PUT", "/v1/queues/celery.celery", {"aging": "1ms"})[0] == 201
    for priority in sorted([0, 1, 2, 9, 20, 100, 255], reverse=not reverse):
        site.send("echo", 1, priority=priority)
    tasks = node.request("POST", "/v1/queues/celery.celery/claim?max=7")[2]["tasks"]
    ids = [int(task["id"]) for task in tasks]
    assert len(ids) == 7 and ids == sorted(ids, reverse=True)


@pytest.mark.campaign
def test_the_default_ttl_outlasts_an_outage_of_20_seconds(site, node):
    del site.settings["broker_transport_options"]
    result = site.send("record", "long", "finish")
    site.worker("w", "--without-mingle")
    until(lambda: queue(node)["oldest_claimed_ms"] > 18_000, "a renewal is almost due", pause_s=0.2)
    node.signal(signal.SIGSTOP)
    time.sleep(20)
    node.signal(signal.SIGCONT)
    until(lambda: queue(node)["oldest_claimed_ms"] > 46_000 or len(site.runs()) > 1, "the claim is renewed or lost", pause_s=0.2)
    (site.directory / "finish").touch()
    assert result.get(WAIT) == "long" and len(site.runs()) == 1


@pytest.mark.campaign
def test_no_task_is_lost_or_repeated_while_workers_and_leaders_are_killed(tmp_path):
    count, pools, killed = 10_000, ("prefork", "threads", "gevent"), set()

    def start(number):
        return site.worker(f"w{number}", "-P", pools[number % 3], "-c", "3", "-Q", "q0,q1,q2,q3", "-l", "WARNING")

    def totals(state):
        return sum(cluster["n1"].request("GET", f"/v1/queues/celery.q{number}")[2][state] for number in range(4))

    with (Cluster(tmp_path, 3) as cluster, ThreadPoolExecutor(4) as producers,
          Site(tmp_path, ";".join(f"coordd://127.0.0.1:{port}" for port in cluster.ports.values())) as site):
        workers = collections.deque(map(start, range(3)))
        results = producers.map(lambda number: site.send("record", number, queue=f"q{number % 4}"), range(count))
        for step in range(1, 7):
            until(lambda: len(site.runs()) >= step * count // 8, "the workers make progress", 300, pause_s=0.2)
            cluster.kill9(leader := cluster.wait_leader())
            killed.add(workers[0].name)
            workers.popleft().kill()
            workers.append(start(step + 2))
            cluster.wait_leader(but=leader)
            cluster.restart(leader)
        assert [result.get(300) for result in results] == list(range(count))
        until(lambda: totals("length") + totals("claimed") == 0 and totals("done") == count, "all are acknowledged", pause_s=0.5)
        runs = collections.defaultdict(list)
        for label, worker in site.runs():
            runs[label].append(worker)
        print(f"{len(site.runs()) - count} repeated runs, after {len(killed)} killed workers and leaders")
        assert len(runs) == count
        assert not {label: names for label, names in runs.items() if set(names[:-1]) - killed or len(set(names)) < len(names)}
