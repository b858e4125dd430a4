"""The adapter handles many results, tasks or queues in a few requests. These cases need no worker."""

import importlib
import json
import random
import signal
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from tests.support import celery_workers
from tests.support.access import ADMIN
from tests.support.admin import admin_token_flags
from tests.support.node import Node

celery_workers.install()
kombu, coordd = map(importlib.import_module, ("kombu", "coordd"))
attachments, revocations, upkeep = (importlib.import_module(f"coordd.celery._{name}")
                                    for name in ("attachments", "revocations", "upkeep"))
WAIT, FEW = 60, 12


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Any]:
    with celery_workers.restartable_site(tmp_path) as running:
        yield running


@pytest.fixture
def cluster(site: Any) -> Any:
    return site.app.connection().transport.cluster


@pytest.fixture
def link(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Records the adapter's requests, and passes each one to `after` when it has succeeded."""
    def send(nodes: Any, request: Any, *arguments: Any, **options: Any) -> Any:
        link.requests.append(request.operation)
        reply = yield from original(nodes, request, *arguments, **options)
        link.after(request)
        return reply

    nodes_class = importlib.import_module("coordd._retry").Nodes
    link, original = SimpleNamespace(requests=[], after=lambda _: None), nodes_class.send
    monkeypatch.setattr(nodes_class, "send", send)
    return link


def once_after(link: SimpleNamespace, operation: str, action: Callable[[Any], object]) -> None:
    """Runs `action` after the next transaction that contains the operation."""
    def after(request: Any) -> None:
        if any(each["op"] == operation for each in request.arguments.get("then", ())):
            link.after = lambda _: None
            action(request)

    link.after = after


def finish(site: Any, cluster: Any, numbers: Any) -> None:
    metas = [{"task_id": str(number), "status": "SUCCESS", "result": number} for number in numbers]
    cluster.apply([{"op": "kv.put", "key": f"celery/results/{meta['task_id']}", "value": site.app.backend.encode(meta)}
                   for meta in metas])


def group(site: Any, size: int) -> Any:
    return site.app.GroupResult("group", [site.app.AsyncResult(str(number)) for number in range(size)])


def test_the_results_of_a_group(site: Any, cluster: Any, link: Any) -> None:
    finish(site, cluster, range(600))
    link.requests.clear()
    assert group(site, 600).get(WAIT) == list(range(600)) and len(link.requests) < FEW
    link.requests.clear()
    *values, missing = site.app.backend.mget(map(site.app.backend.get_key_for_task, map(str, range(601))))
    assert [json.loads(each)["result"] for each in values] == list(range(600)) and missing is None and len(link.requests) < FEW


def test_results_that_arrive_during_the_wait(site: Any, cluster: Any, link: Any) -> None:
    results = site.app.backend.get_many(map(str, range(600)), WAIT, on_interval=lambda: finish(site, cluster, range(600)))
    assert sorted(meta["result"] for _, meta in results) == list(range(600)) and len(link.requests) < 2 * FEW


def test_unfinished_members_hide_no_result(site: Any, cluster: Any) -> None:
    finish(site, cluster, [599])
    site.app.backend.store_result("1", "half", "PROGRESS")
    seen: list[Any] = []
    task_id, _ = next(site.app.backend.get_many(map(str, range(600)), WAIT, interval=0.01, on_message=seen.append))
    assert task_id == "599" and [each["result"] for each in seen] == ["half", 599]


def test_results_that_exceed_one_response(site: Any) -> None:
    values = [*(str(number) * 1_000_000 for number in range(6)), random.Random(1).randbytes(700_000).hex(), "\xe9"]
    for number, value in enumerate(values):
        site.app.backend.store_result(str(number), value, "SUCCESS")
    keys = [site.app.backend.get_key_for_task(str(number)) for number in range(len(values))]
    assert group(site, len(values)).get(WAIT) == values == [json.loads(each)["result"] for each in site.app.backend.mget(keys)]
    site.app.backend.set("binary", b"\xff\0")
    assert site.app.backend.mget(["binary", "missing"]) == [b"\xff\0", None]


def test_a_forbidden_result_is_not_taken_for_a_missing_one(tmp_path: Path) -> None:
    with (Node(tmp_path / "node", *admin_token_flags(tmp_path, ADMIN)) as node,
          coordd.Client(f"127.0.0.1:{node.port}", token=ADMIN) as admin):
        admin.call("policy.put", {"name": "some", "rules": [{"path": "/kv/celery/a*", "may": ["read"]}]})
        token = admin.call("token.create", {"name": "reader", "policies": ["some"]})["token"]
        with celery_workers.Site(tmp_path, f"coordd://:{token}@127.0.0.1:{node.port}") as site:
            assert site.app.backend.mget(["a1", "a2"]) == [None, None]
            with pytest.raises(coordd.Refused) as refusal:
                site.app.backend.mget(["a1", "b"])
            assert refusal.value.status == 403


def test_a_link_that_is_too_slow_for_many_large_results(site: Any, link: Any) -> None:
    def time_out(request: Any) -> None:
        if len(request.arguments.get("then", ())) > 2:
            lost.append(request)
            raise coordd.Unknown("no response", None)

    lost: list[Any] = []
    for number in range(20):
        site.app.backend.store_result(str(number), "x" * 100_000, "SUCCESS")
    link.after = time_out
    assert group(site, 20).get(WAIT) == ["x" * 100_000] * 20 and len(lost) == 1


def test_an_outage_raises_the_error_of_a_read(site: Any) -> None:
    site.app.conf.result_backend_transport_options = {"socket_timeout": 0.5}
    site.node.signal(signal.SIGSTOP)
    with pytest.raises(coordd.Unavailable):
        site.app.backend.mget(["a", "b"])
    site.node.signal(signal.SIGCONT)


def test_revoking_delayed_tasks(site: Any, cluster: Any, link: Any) -> None:
    ids = [site.send("echo", number, countdown=3600).id for number in range(60)]
    link.requests.clear()
    revocations.store(cluster, ids)
    assert len(link.requests) < FEW and not cluster.entries("celery/delayed/")
    assert [cluster.find("queue.get", queue="celery.celery")[state] for state in ("cancelled", "ready")] == [60, 60]


def test_a_task_that_changes_during_a_revocation_affects_no_other(site: Any, cluster: Any, link: Any) -> None:
    values = [1, 2, site.app.tasks["noise"](700_000), *["x" * 700_000] * 3]
    ids = [site.send("echo", value, countdown=3600).id for value in values]
    first = next(cluster.tasks("celery.celery"))["id"]
    once_after(link, "queue.get_task", lambda _: cluster.call("queue.cancel", {"queue": "celery.celery", "id": first}))
    revocations.store(cluster, ids)
    assert [cluster.find("queue.get", queue="celery.celery")[state] for state in ("cancelled", "ready")] == [6, 5]
    record, = cluster.entries("celery/attachments/")
    assert cluster.task("celery.celery", json.loads(record.value)["id"])["state"] == "ready"


def test_collecting_attachments(cluster: Any, link: Any) -> None:
    def attach(number: int, task_id: str) -> list[Any]:
        return [attachments.record(cluster, {"parts": f"celery/large/{number}", "count": 1}, "celery.q", task_id),
                {"op": "kv.put", "key": f"celery/large/{number}/0", "value": "part"}]

    def remaining(kind: str) -> list[int]:
        return sorted(int(each.key.split("/")[2]) for each in cluster.entries(f"celery/{kind}/"))

    ids = cluster.enqueue_many("celery.q", [{"payload": 1}] * 60)
    cluster.apply([step for number, task_id in enumerate(ids) for step in attach(number, task_id)])
    cluster.apply([{"op": "queue.cancel", "queue": "celery.q", "id": task_id} for task_id in ids[20:]])
    link.requests.clear()
    attachments.collect(cluster)
    assert len(link.requests) < FEW and remaining("large") == remaining("attachments") == list(range(20))
    cluster.apply([{"op": "queue.cancel", "queue": "celery.q", "id": task_id} for task_id in ids[1:20]])
    once_after(link, "queue.get_task", lambda _: cluster.apply(attach(7, ids[0])))
    attachments.collect(cluster)
    assert remaining("large") == remaining("attachments") == [0, 7]


def kill(cluster: Any, queue: str, count: int, permanent: bool) -> list[str]:
    ids: list[str] = cluster.enqueue_many(queue, [{"payload": 1, "max_attempts": 1}] * count)
    tasks = cluster.call("queue.claim", {"queue": queue, "max": count, "ttl": 600})["tasks"]
    cluster.apply([{"op": "queue.fail", "queue": queue, "id": each["id"], "token": each["token"], "permanent": permanent}
                   for each in tasks])
    return ids


def report_deaths(cluster: Any, queues: list[str], on_death: Callable[[Any], object]) -> None:
    cluster.put("celery/upkeep/since", "0")
    upkeep.run(cluster, lambda: queues, on_death, 1, SimpleNamespace(wait=lambda _, stops=[True, False]: stops.pop()))


def test_rejected_messages_and_reported_deaths(cluster: Any, link: Any) -> None:
    queues = [f"celery.q{number}" for number in range(20)]
    kill(cluster, queues[0], 60, permanent=True)
    reported: list[Any] = []
    link.requests.clear()
    report_deaths(cluster, queues, reported.append)
    assert len(link.requests) < 2 * FEW and not reported
    dead = [(queue, *kill(cluster, queue, 1, permanent=False)) for queue in queues]
    kill(cluster, queues[0], 30, permanent=True)
    report_deaths(cluster, queues, reported.append)
    link.requests.clear()
    report_deaths(cluster, queues, reported.append)
    assert len(link.requests) < FEW and sorted((each["queue"], each["id"]) for each in reported) == sorted(dead)


def test_only_a_failed_report_is_repeated(cluster: Any) -> None:
    def on_death(task: Any) -> None:
        reported.append(task["id"])
        if len(reported) == 2:
            raise coordd.Unavailable("the backend is down")

    reported: list[str] = []
    first, _, second, third = (kill(cluster, "celery.q", 1, permanent)[0] for permanent in (False, True, False, False))
    for _ in range(3):
        report_deaths(cluster, ["celery.q"], on_death)
        cluster.delete("celery/upkeep/deaths/celery.q")  # The reservation would expire.
    assert reported == [first, second, second, third]


@pytest.fixture
def publish(site: Any) -> Iterator[Callable[..., object]]:
    """Sends a task to 30 queues."""
    with site.app.connection() as connection:
        exchange = kombu.Exchange("news", "topic")
        for number in range(30):
            kombu.Queue(f"q{number}", exchange, "#")(connection).declare()
        yield partial(site.send, "echo", exchange=exchange, routing_key="a", connection=connection)


def lengths(cluster: Any) -> list[int]:
    return [each["length"] for each in cluster.pages("queue.list", "queues", prefix="celery.q")]


def test_a_message_for_many_queues(cluster: Any, link: Any, publish: Any) -> None:
    link.requests.clear()
    result = publish(1, countdown=3600, priority=3)
    assert len(link.requests) < FEW and lengths(cluster) == [1] * 30
    task = cluster.task(*json.loads(cluster.get(f"celery/delayed/{result.id}").value))
    assert (task["state"], task["priority"]) == ("scheduled", 18)
    publish("x" * 100_000)
    assert lengths(cluster) == [2] * 30


def test_a_lost_response_duplicates_the_message_in_no_queue(cluster: Any, link: Any, publish: Any) -> None:
    def lose_response(request: Any) -> None:
        lost.append(request)
        raise coordd.Unknown("no response", request.key) from TimeoutError()  # With a cause, it is left to kombu to retry.

    lost: list[Any] = []
    once_after(link, "queue.enqueue", lose_response)
    publish(1)
    assert lost and lengths(cluster) == [1] * 30


def test_a_full_queue_reports_its_own_error(cluster: Any, publish: Any) -> None:
    publish(1)
    cluster.call("queue.put", {"queue": "celery.q7", "max_len": 1})
    with pytest.raises(coordd.Refused) as refusal:
        publish(2)
    assert refusal.value.code == "queue_full"
