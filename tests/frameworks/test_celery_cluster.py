"""Celery with a silent node, with a full disk, and with a cluster that is replaced."""

import importlib
import shutil
import time
from pathlib import Path
from typing import Any

import pytest

from tests.clients.relay import HANG, PASS, Relay, Request, response
from tests.support.celery_workers import Site, install, restartable_site
from tests.support.node import Node, until

install()
kombu = importlib.import_module("kombu")
WAIT = 120


def replace(node: Any) -> None:
    node.kill9()
    shutil.rmtree(node.data)
    node.start()


def test_a_worker_declares_everything_again(tmp_path: Path) -> None:
    def check() -> None:
        until(lambda: site.app.control.ping(limit=1), "the worker responds to commands")
        routed = site.send("echo", 1, exchange=kombu.Exchange("news", "topic"), routing_key="feed.sport", declare=[])
        assert routed.get(WAIT) == 1

    with restartable_site(tmp_path, with_exchanges=True) as site:
        worker = site.worker("w", "-c", "1", "--without-mingle").logs("ready")
        check()
        replace(site.node)
        check()
        worker.logs("the cluster has been replaced")


def test_a_producer_restores_its_bindings_and_reports_an_unroutable_task(tmp_path: Path, caplog: Any) -> None:
    with restartable_site(tmp_path) as site:
        site.app.conf.task_queues = [kombu.Queue("mail", kombu.Exchange("events", "topic"), routing_key="mail.#")]
        site.send("echo", 1, queue="mail", routing_key="mail.sent")
        replace(site.node)
        site.send("echo", 2, queue="mail", routing_key="mail.sent")
        assert site.node.request("GET", "/v1/queues/celery.mail")[2].get("ready") == 1 and "discarded" not in caplog.text
        site.send("echo", 3, queue="mail", routing_key="fax")
        assert "no queue is bound to its routing key 'fax'" in caplog.text


def test_a_worker_outlasts_a_full_disk(tmp_path: Path) -> None:
    def full_disk(request: Request) -> Any:
        if "/claim" not in request.target and b'"claim"' not in request.body:
            return PASS
        rejected.append(request)
        return response(507, "storage_full")

    rejected: list[Request] = []
    with (Node(tmp_path / "node") as node, Relay(node.port, full_disk) as relay,
          Site(tmp_path, relay.url.replace("http", "coordd")) as site):
        result = site.send("echo", 1)
        site.worker("w", "-c", "1", "--without-mingle").logs("keeps trying until the cluster has space")
        until(lambda: len(rejected) > 2, "the worker claims again")
        relay.rule = lambda _: PASS
        assert result.get(WAIT) == 1


@pytest.mark.timing
def test_a_new_sender_passes_a_silent_node_within_a_second(tmp_path: Path) -> None:
    """Airflow allows that time for each task."""
    with (Node(tmp_path / "node") as node, Relay(node.port, lambda _: HANG) as silent,
          Site(tmp_path, f"{silent.url.replace('http', 'coordd')};coordd://127.0.0.1:{node.port}") as site):
        assert site.send("echo", 1, retry=False).state == "PENDING"
        assert time.monotonic() - silent.requests[0].at < 1
