"""Celery's features in each pool, on a cluster with TLS and access control."""

import datetime
import importlib
import time
from types import SimpleNamespace

import pytest

from tests.soak.secured import SecuredCluster
from tests.support import celery_workers, pip
from tests.support.celery_workers import Program, Site, secured_url
from tests.support.node import until

celery_workers.install()
celery, kombu, coordd = map(importlib.import_module, ("celery", "kombu", "coordd"))
errors = importlib.import_module("celery.exceptions")
importlib.import_module("coordd.celery")
WAIT = 60
prefork_only = pytest.mark.parametrize("site", ["prefork"], indirect=True, scope="module")
each_pool = pytest.mark.parametrize("site", ["prefork", "threads", "gevent"], indirect=True, scope="module")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecuredCluster(tmp_path_factory.mktemp("nodes") / "cluster") as running:
        yield running


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    return pip.install_library("git", tmp_path_factory.mktemp("library"))


@pytest.fixture(scope="module")
def site(request, cluster, library, tmp_path_factory):
    schedule = {"tick": {"task": "record", "args": ["tick"], "schedule": 0.5}}
    with Site(tmp_path_factory.mktemp("site"), secured_url(cluster, request.param), library, with_exchanges=True,
              accept_content=["json", "pickle"], beat_schedule=schedule, without_import=True,
              broker_transport_options={"ttl": 20}) as site:
        site.main = site.worker("w", "-P", request.param, "-c", "3", "-E").logs(" ready.")
        site.inspect = site.app.control.inspect(["w@test"], timeout=WAIT)
        until(lambda: site.app.control.ping(["w@test"]), "the worker listens for commands")
        yield site
        site.main.stop()
        assert "coordd.errors.Refused" not in site.main.log.read_text()


@each_pool
def test_results_failures_retries_and_countdowns(site):
    value = {"text": 'é\0"\n😀', "when": datetime.datetime(2030, 1, 2)}
    for options in ({}, {"serializer": "pickle"}, {"compression": "zlib"}, {"headers": value}):
        assert site.send("echo", value, **options).get(WAIT) == value
    failed = site.send("fail")
    assert isinstance(failed.get(WAIT, propagate=False), ValueError) and "in fail" in failed.traceback
    failed.forget()
    assert site.app.AsyncResult(failed.id).state == "PENDING"
    assert site.send("retry").get(WAIT) == 2
    assert time.time() + 0.3 <= site.send("clock", countdown=0.3).get(WAIT)
    assert site.send("reject", True).get(WAIT) == "redelivered"


@each_pool
def test_chains_groups_and_chords(site):
    def squares():
        return celery.group([site.task("times", number, number) for number in range(20)])

    expected = [number * number for number in range(20)]
    assert (site.task("echo", 2) | site.task("times", 3) | site.task("times", 7))().get(WAIT) == 42
    assert squares()().get(WAIT) == expected
    assert (squares() | site.task("echo"))().get(WAIT) == expected
    failed = celery.chord([site.task("echo", 1), site.task("fail", countdown=0.2)], site.task("echo"))()
    with pytest.raises(ValueError):
        failed.get(WAIT)
    with pytest.raises(errors.ChordError, match="ValueError"):
        site.app.AsyncResult(failed.id).get(WAIT)


@each_pool
def test_routing(site):
    assert site.send("echo", 1, queue="mail").get(WAIT) == 1
    assert site.send("echo", 2, exchange="news", routing_key="feed.a.b").get(WAIT) == 2
    assert site.send("echo", 3, exchange="everyone", routing_key="any").get(WAIT) == 3


@each_pool
def test_inspect_revoke_and_priorities(site):
    reply = {"reply": True, "destination": ["w@test"], "timeout": WAIT}
    assert site.inspect.ping() == {"w@test": {"ok": "pong"}}
    revoked, last = site.send("record", "revoked", queue="later"), site.send("echo", 1, queue="later", priority=15)
    first = site.send("echo", 1, queue="later", priority=1)
    assert site.app.control.revoke(revoked.id, **reply)
    assert site.app.control.add_consumer("later", **reply)
    assert last.get(WAIT) and first.get(WAIT)
    log = site.main.logs(f"Discarding revoked task: record[{revoked.id}]").log.read_text()
    assert log.index(first.id) < log.index(last.id)
    assert revoked.state == "REVOKED" and ("revoked", "w") not in site.runs()
    assert site.app.control.cancel_consumer("later", **reply)


@each_pool
def test_events_and_progress(site):
    seen, statuses = [], []

    def on_message(meta):
        statuses.append(meta["status"])
        (site.directory / "seen").touch()

    with site.app.connection() as connection:
        receiver = site.app.events.Receiver(connection, handlers={"*": seen.append})
        receiver.queue(connection).declare()
        result = site.send("record", "progress", "seen")
        result.get(WAIT, on_message=on_message)
        with receiver.get_consumers(connection.Consumer, None)[0]:
            while len(kinds := {event["type"] for event in seen if event.get("uuid") == result.id}) < 3:
                connection.drain_events(timeout=WAIT)
    assert kinds == {"task-received", "task-started", "task-succeeded"} and statuses == ["WAITING", "SUCCESS"]


@prefork_only
def test_time_limits_and_termination(site):
    soft, hard = site.send("record", "soft", "never", soft_time_limit=2), site.send("record", "hard", "never", time_limit=2)
    assert soft.get(WAIT) == "interrupted"
    assert isinstance(hard.get(WAIT, propagate=False), errors.TimeLimitExceeded)
    endless = site.send("record", "endless", "never")
    until(lambda: endless.state == "WAITING" and endless.id in str(site.inspect.active()), "the task is active", pause_s=0.1)
    with pytest.raises(errors.TimeoutError):
        endless.get(0.1)
    with pytest.raises(ValueError):  # A slow member does not hide the failure of another one.
        site.app.GroupResult("group", [endless, site.send("fail")]).get(WAIT)
    endless.revoke(terminate=True, signal="KILL")
    assert isinstance(endless.get(WAIT, propagate=False), errors.TaskRevokedError)


@prefork_only
def test_a_program_that_uses_only_the_broker_needs_no_import(site):
    Program(site, "ping", "--result-backend", "disabled", "inspect", "ping", "-d", "w@test", "-t", str(WAIT)).logs("pong")


@prefork_only
def test_beat(site, cluster):
    beat = Program(site, "beat", "beat")
    site.started("tick", 2)
    beat.kill()
    paths = "/kv/prefork/*", "/queues/prefork.*", "/elections/prefork.beat"
    cluster.call("PUT", "auth/policies/prefork", {"rules": [{"path": path, "may": ["read", "use"]} for path in paths]})
    Program(site, "elected", "beat", "-S", "coordd", "-l", "DEBUG").logs("record sent").stop()


@prefork_only
def test_a_new_worker_learns_which_tasks_are_revoked(site):
    assert site.app.control.revoke("earlier", reply=True, limit=1, timeout=WAIT)
    other = site.worker("other", "-P", "solo", "-Q", "other").logs("mingle: searching for neighbors").logs(" ready.")
    if "all alone" not in other.log.read_text():  # Celery waits only one second for the replies.
        assert "earlier" in site.app.control.inspect(["other@test"], timeout=WAIT).revoked()["other@test"]
    other.stop()


@prefork_only
def test_large_values_leave_nothing_behind(site, cluster):
    def keys(*kinds):
        return [each for kind in kinds for each in cluster.call("GET", f"kv?prefix=prefork/{kind}&keys_only=true")["keys"]]

    noise = site.app.tasks["noise"](700_000)
    for value in "x" * 1_000_000, "x" * 3_000_000, noise:
        assert (result := site.send("echo", value)).get(WAIT) == value
    assert keys("large/")
    site.app.backend.store_result(result.id, noise, "LATE")
    result.forget()
    for state in noise, noise + "x", "small":
        site.app.backend.store_result("replaced", state, "PROGRESS")
        assert site.app.backend.get_result("replaced") == state
    assert isinstance(site.send("fail", 600_000).get(WAIT, propagate=False), ValueError)
    joined = celery.chord([site.task("noise", 700_000), site.task("times", '"', 520_000)], site.task("echo"))()
    assert joined.get(WAIT) == [noise, '"' * 520_000]
    joined.forget()
    site.send("echo", noise, countdown=3600).revoke()
    until(lambda: not keys("large/", "attachments/", "delayed/", f"chords/{joined.parent.id}"), "all is deleted", pause_s=0.2)
    reply = site.app.control.broadcast("revoke_by_stamped_headers", {"headers": {"stamp": noise}}, destination=["w@test"],
                                       reply=True, timeout=WAIT)
    assert noise in reply[0]["w@test"]["ok"] and all(each["lease"] for each in keys("large/"))


@prefork_only
def test_the_size_limit(site, monkeypatch):
    monkeypatch.setattr("coordd.celery._large.SIZE_MAX", 10_000)
    with pytest.raises(kombu.exceptions.EncodeError, match="message is too large"):
        site.send("echo", "x" * 10_000)
    with pytest.raises(kombu.exceptions.EncodeError, match="result is too large"):
        site.app.backend.mark_as_done("huge", "x" * 10_000)
    site.app.backend.mark_as_failure("huge", ValueError("x" * 10_000))
    assert "result is too large" in str(site.app.AsyncResult("huge").result)


@prefork_only
def test_a_task_that_keeps_killing_its_process_fails_with_its_callbacks(site, cluster):
    cluster.call("PUT", "queues/prefork.feeds", {"max_attempts": 2, "backoff": "0s"})
    for label in "first", "second":
        poison = site.task("crash", exchange="news", routing_key="feed.a")
        poison.link_error(site.task("note", label, immutable=True))
        joined = celery.chord([poison, site.task("echo", 1)], site.task("echo"))()
        with pytest.raises(errors.ChordError, match="WorkerLostError"):
            site.app.AsyncResult(joined.id).get(WAIT)
        assert "attempts: 2" in str(joined.parent[0].result)
        site.main.logs(f"task crash[{joined.parent[0].id}] failed")
        site.started(label)
    assert [run[0] for run in site.runs()].count("first") == 1


@prefork_only
def test_rejected_and_foreign_messages_become_dead_tasks(site, cluster):
    site.send("reject", False, queue="mail")
    cluster.call("POST", "queues/prefork.mail/tasks", {"payload": "not a message"})
    until(lambda: cluster.call("GET", "queues/prefork.mail")["dead"] == 2, "both tasks are dead", pause_s=0.1)


@prefork_only
def test_a_repeated_task_counts_once_in_its_chord_and_keeps_its_success(site, cluster):
    backend, callback = site.app.backend, site.task("echo")
    result = callback.freeze()
    backend.set_chord_size("repeated", 2)
    for index in 1, 1, 0:
        request = SimpleNamespace(id=f"part{index}", group="repeated", group_index=index, chord=callback, ignore_result=False)
        backend.mark_as_done(request.id, index, request)
    assert result.get(WAIT) == [0, 1]
    assert not cluster.call("GET", "kv?prefix=prefork/chords/repeated/")["keys"]
    backend.mark_as_started("part0")
    assert backend.get_state("part0") == "SUCCESS"


@prefork_only
def test_the_token_is_required_and_never_shown(site):
    token = site.app.connection().password
    assert token not in f"{site.inspect.stats()} {site.inspect.conf()} {site.inspect.report()} {site.main.log.read_text()}"
    with pytest.raises(coordd.Refused, match="401"):
        kombu.Connection(site.settings["broker_url"].replace(token, "wrong")).connect()


@pytest.mark.parametrize("url", ["coordds://NODE/a.b", "coordds://NODE/a;coordds://NODE/b", "coordds://NODE;coordd://NODE",
                                 "coordds://token@NODE"])
def test_invalid_urls(cluster, url):
    with pytest.raises(errors.ImproperlyConfigured):
        kombu.Connection(url.replace("NODE", f"127.0.0.1:{cluster.ports['n1']}")).connect()
