"""Connects a Celery worker with its channel, so that Celery and coordd agree on what became of each task."""

import logging
from typing import Any

from billiard.einfo import ExceptionInfo
from celery import bootsteps, signals, states
from celery.app.task import Context
from celery.backends.base import DisabledBackend
from celery.exceptions import WorkerLostError
from celery.worker import state
from celery.worker.consumer import Consumer, Gossip, Mingle
from celery.worker.request import Request
from celery.worker.strategy import hybrid_to_proto2  # type: ignore[attr-defined]
from celery.worker.worker import WorkController
from kombu import Connection
from kombu.exceptions import KombuError
from kombu.serialization import prepare_accept_content
from kombu.utils.url import maybe_sanitize_url

import coordd

from . import _messages as messages
from ._broker import Channel
from ._prefetched import guard

Json = dict[str, Any]
log = logging.getLogger("coordd")


class Worker:
    def __init__(self, consumer: Consumer, channel: Channel) -> None:
        self._consumer, self._app, self._channel = consumer, consumer.app, channel
        self.cancels_tasks = bool(self._app.conf.worker_cancel_long_running_tasks_on_connection_loss)

    def on_revoked(self, celery_id: str) -> None:
        state.revoked.add(celery_id)

    def may_run_tasks(self) -> bool:
        """A prefork pool discards its `_pool` when all children have exited. Threads and greenlets can outlive their pool."""
        pool = self._consumer.pool
        return type(pool).__module__ != "celery.concurrency.prefork" or getattr(pool, "_pool", True) is not None

    def _request_of(self, dead: Json) -> Json:
        message = self._channel.Message(messages.decode(self._channel.cluster, dead["payload"], "dead"), channel=self._channel,
                                        accept=prepare_accept_content(self._app.conf.accept_content))
        if message.errors:
            raise ValueError("the body cannot be decompressed")
        body, headers = message.payload, message.headers
        if isinstance(body, dict):  # Version 1 of Celery's protocol.
            body, headers, *_ = hybrid_to_proto2(message, body)
        args, kwargs, canvas = body
        return {**headers, **(canvas or {}), "args": args, "kwargs": kwargs, "delivery_info": message.delivery_info,
                "hostname": self._consumer.hostname}

    def on_death(self, dead: Json) -> None:
        """Does what Celery does for a task whose process has died. An error of the backend causes another call later."""
        self._app.set_current()
        try:
            request = self._request_of(dead)
            task_id, task = request["id"], self._app.tasks.get(request["task"])
        except (*messages.MALFORMED, KombuError) as problem:
            log.warning("the dead task %s/%s is not a readable Celery task: %r", dead["queue"], dead["id"], problem)
            return
        backend = task.backend if task else self._app.backend
        if not isinstance(backend, DisabledBackend) and backend.get_state(task_id) == states.SUCCESS:
            return
        error = WorkerLostError(f"{coordd.TaskFailed(dead)} (attempts: {dead['attempts']})")
        log.error("task %s[%s] failed: %s", request["task"], task_id, error)
        try:
            raise error
        except WorkerLostError:
            info, context = ExceptionInfo(), Context(request)
        stores = not request.get("ignore_result") or bool(task and task.store_errors_even_if_ignored)
        if stores:  # Unlike the call below, this one is repeated if it fails.
            backend.store_result(task_id, error, states.FAILURE, request=context)
        try:
            backend.mark_as_failure(task_id, error, request=context, store_result=stores)
        except Exception:  # A faulty callback must not be repeated, or hold up the other dead tasks.
            log.exception("a callback of the dead task %s failed", task_id)
        if task:
            signals.task_failure.send(sender=task, task_id=task_id, exception=error, args=request["args"],
                                      kwargs=request["kwargs"], traceback=info.traceback, einfo=info)
        if events := self._consumer.event_dispatcher:  # type: ignore[attr-defined]
            events.send("task-failed", uuid=task_id, exception=repr(error), traceback=info.traceback)


def _hide_tokens(connection: Connection | None) -> None:
    """With older versions of Celery, `inspect stats` would show the passwords in a list of URLs."""
    if connection:
        info = connection.info() | {"alternates": [maybe_sanitize_url(url) for url in connection.alt]}
        setattr(connection, "info", info.copy)


class Attach(bootsteps.StartStopStep):
    """It runs for each connection of the worker, before the first task is claimed."""

    requires = ("celery.worker.consumer.tasks:Tasks",)

    def start(self, parent: Consumer) -> None:
        if isinstance(channel := parent.task_consumer.channel, Channel):  # type: ignore[attr-defined]
            channel.deliveries.worker = Worker(parent, channel)
            _hide_tokens(channel.connection.client)


class KeepDispatchedTasks(bootsteps.StartStopStep):
    """A stopping worker flushes its pool, which makes recent versions of Celery forget the tasks that no child has confirmed yet.

    The children still run those tasks. Without this step they are never acknowledged, so they run a second time."""

    def close(self, parent: WorkController) -> None:
        if parent.app.connection_for_read().transport.driver_type == "coordd":
            setattr(parent.pool, "flush", lambda: None)


def _count_crashes(request: Request, channel: Channel) -> None:
    """Celery requeues the task of a dead child like one that has asked for it. Only the former must use up an attempt."""
    def on_failure(info: ExceptionInfo, *arguments: Any, **options: Any) -> None:
        error = getattr(info.exception, "exc", info.exception)
        if isinstance(error, (WorkerLostError, SystemExit)) and (delivery := channel.deliveries.unacknowledged.get(tag)):
            delivery.crash = repr(error)
        original(info, *arguments, **options)

    original, tag = request.on_failure, request.message.delivery_tag
    setattr(request, "on_failure", on_failure)


def _on_task_received(sender: Consumer, request: Request, **_: object) -> None:
    if isinstance(channel := request.message.channel, Channel):
        guard(sender, request, channel)
        if request.task.acks_late and request.task.reject_on_worker_lost:
            _count_crashes(request, channel)


def prepare(worker: WorkController) -> None:
    for step in (Gossip, Mingle):  # Workers exchange their revocations only on the transports that Celery lists.
        step.compatible_transports.add("coordd")
    worker.app.steps["consumer"].add(Attach)
    worker.app.steps["worker"].add(KeepDispatchedTasks)
    signals.task_received.connect(_on_task_received)
