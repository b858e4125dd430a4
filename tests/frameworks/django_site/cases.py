"""The cases that test_django.py runs in the environment of the application."""

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import coordd
import django
import pytest
import shop
from django.core.management import CommandError, call_command
from django.db import OperationalError
from django.tasks import default_task_backend as backend
from django.tasks.exceptions import InvalidTaskBackend, TaskResultDoesNotExist
from django.test import override_settings
from django.utils import timezone

django.setup()
operator = coordd.Client(token=os.environ["TEST_ADMIN_TOKEN"])


def until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.03)


def finished(result):
    until(lambda: result.refresh() or result.is_finished)
    return result


def signals():
    return [line.split() for line in Path("signals").read_text().splitlines()]


def statuses(result):
    return [status for each, status in signals() if each == result.id]


def call(operation, result):
    return operator.call(operation, {"queue": "django.default", "id": result.id.partition(":")[2]})


def options(**given):
    return override_settings(TASKS={"default": {"BACKEND": "coordd.django.TaskBackend", "OPTIONS": given}})


@contextlib.contextmanager
def worker(*flags):
    with subprocess.Popen([sys.executable, "-m", "django", "coordd_worker", "--ttl", "600", *flags]) as process:
        try:
            yield process
            process.terminate()
            process.wait(120)
        finally:
            process.kill()


def test_life_cycle():
    result = shop.echo.enqueue(value={"ü": (1, None)})
    assert shop.echo.get_result(result.id).status == result.status == "READY" and not result.attempts
    with worker("--worker", "w1") as process:
        assert finished(result).return_value == {"ü": [1, None]}
    assert result.enqueued_at <= result.started_at == result.last_attempted_at <= result.finished_at
    assert (result.worker_ids, statuses(result), process.returncode) == (["w1"], ["READY", "RUNNING", "SUCCESSFUL"], 0)


class TestWithOneWorker:
    @pytest.fixture(scope="class", autouse=True)
    @staticmethod
    def running():
        with worker():
            yield

    def test_connections_are_closed_between_tasks_and_coroutines(self):
        for task in [shop.query, shop.query_async] * 2:
            assert finished(asyncio.run(task.aenqueue("select 1"))).return_value is True

    @pytest.mark.parametrize("task, argument, kind, text", [
        (shop.query, "select * from absent", OperationalError, "in query\n"), (shop.evaluate, "exit", SystemExit, "in evaluate"),
        (shop.evaluate, "long", KeyError, "in <lambda>\n"), (shop.evaluate, "object", TypeError, "Unsupported type"),
        (shop.evaluate, "nan", ValueError, "JSON"), (shop.noise, 1_500_000, ValueError, "the limit is")])
    def test_failure(self, task, argument, kind, text):
        result = finished(task.enqueue(argument))
        error, = result.errors
        assert error.exception_class is kind and error.traceback.startswith("Traceback") and text in error.traceback
        assert result.status == "FAILED" and result.attempts == 1 and "FAILED" in statuses(result)

    @pytest.mark.parametrize("size", [29_999, 35_000, 1_000_000])
    def test_large_result(self, size):
        assert finished(shop.noise.enqueue(size)).return_value == shop.noise.call(size)

    def test_a_failing_receiver_does_not_repeat_the_task(self):
        assert finished(shop.echo.enqueue("break the receiver")).attempts == 1

    @pytest.mark.parametrize("aware", [True, False])
    def test_deferred_and_cancelled(self, aware):
        with override_settings(USE_TZ=aware):
            start = timezone.now().replace(microsecond=0) + timedelta(hours=1)
            later = shop.echo.using(run_after=start).enqueue(1)
            assert finished(shop.echo.using(run_after=timezone.now()).enqueue(2)).finished_at < start
            assert backend.get_result(later.id).task == later.task and call("queue.get_task", later)["state"] == "scheduled"
            call("queue.cancel", later)
            assert finished(later).errors[0].exception_class is coordd.TaskFailed

    @pytest.mark.parametrize("path", ["shop.newer", "shop.record"])
    def test_an_undeclared_task_uses_its_retries(self, path):
        number = backend.client.enqueue("django.default", {"task": path}, max_attempts=1)
        stored = operator.call("queue.get_task", {"queue": "django.default", "id": number, "wait": 120})
        assert stored["dead_reason"] == "failures" and path.partition(".")[2] in stored["error"]


def test_every_priority_overtakes_an_old_backlog():
    operator.call("queue.put", {"queue": "django.default", "aging": "1ms"})
    results = [shop.echo.using(priority=each).enqueue(each) for each in range(-100, 101)]
    with worker():
        assert backend.get_result(finished(results[0]).id).task.priority == -100
    assert [each for each, status in signals() if status == "RUNNING"][-len(results):] == [each.id for each in results[::-1]]


@pytest.mark.parametrize("how", ["in time", "too slow", "second signal", "killed"])
def test_stop(how):
    result = shop.block.enqueue(how)
    with worker("--worker", "first", "--grace", "0" if how == "too slow" else "600") as process:
        until(lambda: "RUNNING" in statuses(result))
        assert backend.get_result(result.id).status == "RUNNING"
        process.send_signal(signal.SIGKILL if how == "killed" else signal.SIGTERM)
        if how == "in time":
            Path(how).touch()
        elif how == "second signal":
            process.send_signal(signal.SIGINT)
        assert process.wait(120) == (-signal.SIGKILL if how == "killed" else 0)
    if how == "in time":
        assert finished(result).return_value == [1, result.id]
        return
    assert (task := call("queue.get_task", result))["state"] == "claimed"
    operator.call("lease.revoke", {"id": task["lease"], "assume_dead": True})
    with worker("--worker", "second"):
        assert finished(result).return_value == [2, result.id] and result.worker_ids == ["first", "second"]


def test_threads_share_one_client():
    with ThreadPoolExecutor() as pool:
        assert pool.submit(lambda: backend.client).result() is backend.client


def test_bad_input():
    for result_id in "", "7", "default:", "default:0", "default:999999", "default:" + "9" * 40, "default:٣", "absent:1":
        pytest.raises(TaskResultDoesNotExist, backend.get_result, result_id)
    pytest.raises(TypeError, shop.echo.enqueue, object())
    pytest.raises(coordd.Refused, shop.echo.enqueue, "x" * 1_100_000)
    for flag in "--queue=absent", "--backend=absent", "--concurrency=0":
        pytest.raises(CommandError, call_command, "coordd_worker", flag)
    with options(unknown=1):
        pytest.raises(InvalidTaskBackend, shop.echo.enqueue, 1)
    with options(urls=os.environ["COORDD_ENDPOINTS"].replace("127.0.0.1", "0.0.0.0"), ca="ca.pem"):
        pytest.raises(InvalidTaskBackend, shop.echo.enqueue, 1).match("without TLS")
