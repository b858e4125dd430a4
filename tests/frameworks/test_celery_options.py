"""Transport options, deadlines and kombu's own interfaces. These cases need no worker."""

import contextlib
import importlib
import time
from concurrent.futures import ThreadPoolExecutor, wait
from types import SimpleNamespace

import pytest

from tests.support import celery_workers
from tests.support.cluster import Cluster
from tests.support.node import until

celery_workers.install()
kombu, coordd, errors = map(importlib.import_module, ("kombu", "coordd", "celery.exceptions"))
WAIT = 60


@pytest.fixture
def site(tmp_path):
    with celery_workers.restartable_site(tmp_path) as running:
        yield running


def queue(site):
    return site.node.request("GET", "/v1/queues/celery.celery")[2]


def receive(site, queues, count):
    def on_message(body, message):
        received.append(body[0][0])
        message.ack()

    received = []
    with (site.app.connection() as connection,
          connection.Consumer(list(map(kombu.Queue, queues)), callbacks=[on_message], prefetch_count=1)):
        while len(received) < count:
            connection.drain_events(timeout=WAIT)
    return received


@pytest.mark.parametrize("strategy, expected", [("priority", "bbbaaa"), ("sorted", "aaabbb")])
def test_the_order_of_queues(site, strategy, expected):
    site.app.conf.broker_transport_options = {"queue_order_strategy": strategy}
    for name in "ababab":
        site.send("echo", name, queue=name)
    assert receive(site, "ba", 6) == list(expected)


def test_priority_steps(site):
    site.app.conf.broker_transport_options = {"priority_steps": [0, 5]}
    for priority in 9, 5, 4, 0:
        site.send("echo", priority, priority=priority)
    assert receive(site, ["celery"], 4) == [4, 0, 9, 5]


def test_each_option_without_an_equivalent_is_logged_once(site, caplog):
    site.app.conf.update(broker_transport_options={"visibility_timeout": 1, "socket_timeout": "30"}, redis_max_connections=5,
                         result_backend_transport_options={"master_name": "a"})
    for _ in range(2):
        with site.app.connection() as connection:
            site.send("echo", 1, connection=connection)
    assert sorted(each.args[0] for each in caplog.records if "coordd ignores" in each.msg) == [
        "master_name", "redis_max_connections", "visibility_timeout"]
    with pytest.raises(errors.ImproperlyConfigured, match="socket_timeout"):
        site.app.connection(transport_options={"socket_timeout": "soon"}).connect()


def test_a_simple_queue_takes_one_message_at_a_time_and_counts_those_that_are_due(site):
    site.send("echo", 1, countdown=3600)
    with site.app.connection() as connection, connection.SimpleQueue("celery") as simple:
        with pytest.raises(simple.Empty):
            simple.get_nowait()
        for number in range(6):
            simple.put(number)
        taken = [simple.get(timeout=WAIT), simple.get(timeout=WAIT), *(simple.get_nowait() for _ in range(3))]
        assert [each.payload for each in taken] == [0, 1, 2, 3, 4] and simple.qsize() == 1
        taken[0].ack()
        taken[2].ack()
        taken[3].reject()
        until(lambda: queue(site)["done"] == 2, "both are acknowledged")
        assert simple.qsize() == 1
    assert [queue(site)[state] for state in ("ready", "claimed", "dead")] == [3, 0, 1]


def test_the_parts_of_a_message_last_as_long_as_its_task(site, monkeypatch):
    def keys():
        return [each["key"] for each in site.node.request("GET", "/v1/kv?keys_only=true")[2]["keys"] if "bind" not in each["key"]]

    def crash(*arguments, **options):
        if outcome == "enqueued":
            coordd.Client.enqueue(cluster, *arguments, **options)
        raise KeyboardInterrupt

    noise, cluster = site.app.tasks["noise"](700_000), site.app.connection().transport.cluster
    attachments = importlib.import_module("coordd.celery._attachments")
    monkeypatch.setattr(cluster, "enqueue", crash)
    for outcome in "enqueued", "not enqueued":
        with contextlib.suppress(KeyboardInterrupt):
            site.send("echo", noise)
    attachments.collect(cluster)
    assert len(keys()) == 6
    monkeypatch.setattr(attachments, "WHOLE_OUTAGE", 0)
    attachments.collect(cluster)
    assert len(keys()) == 3 and site.app.control.purge() == 1 and not keys()


def test_many_revocations_do_not_cost_a_round_trip_for_each_task(site, monkeypatch):
    def slow_link(request):
        until(lambda: requests or deliveries._loading.weight >= len(ids), "all tasks have arrived")
        requests.append(request)
        return run(request)

    ids, requests, received, revoked = [site.send("echo", 1).id for _ in range(40)], [], [], []
    site.app.control.revoke([*map(str, range(200)), *ids[::7]])
    with (site.app.connection() as connection,
          kombu.Consumer(connection, [kombu.Queue("celery")], on_message=received.append, prefetch_count=len(ids))):
        deliveries, run = connection.default_channel.deliveries, connection.transport.cluster._run
        deliveries.worker = SimpleNamespace(cancels_tasks=False, on_revoked=revoked.append, on_death=None)
        monkeypatch.setattr(connection.transport.cluster, "_run", slow_link)
        while len(received) < len(ids):
            connection.drain_events(timeout=WAIT)
    assert [each.headers["id"] for each in received] == ids and revoked == ids[::7] and len(requests) < 10


def test_a_retry_after_a_lost_response_creates_no_second_task(site, monkeypatch):
    def lose_response(*arguments, **options):
        monkeypatch.undo()
        cluster.enqueue(*arguments, **options | {"idempotency_key": "lost"})
        raise coordd.Unknown("no response", "lost")

    cluster = site.app.connection().transport.cluster
    monkeypatch.setattr(cluster, "enqueue", lose_response)
    site.send("echo", 1, countdown=3600)
    assert queue(site)["length"] == 1


@pytest.mark.timing
def test_calls_keep_their_deadlines_during_an_outage(site):
    def duration(error, call):
        start = time.monotonic()
        with pytest.raises(error):
            call()
        return time.monotonic() - start

    site.app.conf.result_backend_transport_options = {"socket_timeout": 2}
    result, failed = site.send("echo", 1), kombu.exceptions.OperationalError
    site.node.kill9()
    assert duration(failed, lambda: site.send("echo", 1, retry=False, timeout=0.2)) < 2
    with site.app.connection(transport_options={"socket_timeout": 0.5, "max_retries": 0}) as connection:
        assert duration(failed, lambda: site.send("echo", 1, connection=connection)) < 10
    assert duration(errors.TimeoutError, lambda: result.get(0.2)) < 2
    assert duration((coordd.Unavailable, coordd.Unknown), lambda: result.state) < 5
    site.node.start()
    assert site.send("echo", 1).state == "PENDING" and queue(site)["length"] == 2


@pytest.mark.timing
@pytest.mark.parametrize("in_task, settings, options, limit", [
    (False, {}, {"retry": False}, 2), (True, {}, {"retry": False}, 2), (False, {"task_publish_retry": False}, {}, 2),
    (True, {}, {"retry_policy": {"max_retries": 0}}, 2), (False, {"task_publish_retry_policy": {"max_retries": 1}}, {}, 10),
    (False, {}, {"timeout": 0.2, "queue": "undeclared", "retry": False}, 2)])
def test_the_first_call_of_an_outage_follows_its_retry_settings(site, monkeypatch, in_task, settings, options, limit):
    site.app.conf.update(settings)
    site.send("echo", 1)
    monkeypatch.setattr("coordd.celery._deadlines.in_task", lambda: in_task)
    site.node.kill9()
    with ThreadPoolExecutor() as threads:
        call = threads.submit(site.send, "echo", 1, **options)
        finished = wait([call], limit).done
        site.node.start()
    assert finished and isinstance(call.exception(), kombu.exceptions.OperationalError)


@pytest.mark.timing
def test_the_defaults_outlast_a_slow_election(site):
    result = site.send("echo", 1)
    with site.app.connection() as connection, connection.SimpleQueue("celery") as simple, ThreadPoolExecutor() as threads:
        site.node.kill9()
        calls = [threads.submit(site.send, "echo", 2), threads.submit(simple.put, 3), threads.submit(lambda: result.state)]
        wait(calls, 12)  # This is the length of the outage.
        site.node.start()
        assert [call.exception() for call in calls] == [None] * 3 and queue(site)["length"] == 3


@pytest.mark.timing
@pytest.mark.parametrize("fault", ["kill9", "pause"])
def test_a_failover_raises_no_error(tmp_path, fault):
    with Cluster(tmp_path, 3) as cluster:
        leader = cluster.wait_leader()
        names = sorted(cluster.ports, key=lambda name: name != leader)
        with celery_workers.Site(tmp_path, ";".join(f"coordd://127.0.0.1:{cluster.ports[name]}" for name in names)) as site:
            site.send("echo", 1)
            getattr(cluster, fault)(leader)
            assert site.send("echo", 2).state == "PENDING"
            assert cluster[names[1]].request("GET", "/v1/queues/celery.celery")[2]["length"] == 2
        if fault == "pause":
            cluster.resume(leader)
