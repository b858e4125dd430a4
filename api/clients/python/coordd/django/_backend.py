"""The backend for the Tasks framework of Django 6."""

from __future__ import annotations

import atexit
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from django.conf import settings
from django.tasks import base as tasks
from django.tasks import exceptions, signals
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TaskResultStatus as Status
from django.utils import timezone
from django.utils.json import normalize_json
from django.utils.module_loading import import_string

from .. import Client, Refused, Task, Unavailable, Unknown
from . import _outcomes as outcomes

if TYPE_CHECKING:
    Result = tasks.TaskResult[..., Any]

P = ParamSpec("P")
R = TypeVar("R")
STATUSES = {"claimed": Status.RUNNING, "done": Status.SUCCESSFUL} | dict.fromkeys(("dead", "cancelled", "expired"), Status.FAILED)
PRIORITY_ZERO = 116  # Django's 100 to -100 become 16 to 216, which do not age.
OUTAGE_PAUSE = 0.2
_shared: dict[str, Client] = {}  # Django creates a backend for each thread and each asynchronous request.


def _time(text: str | None) -> datetime | None:
    time = datetime.fromisoformat(text) if text else None
    return timezone.make_naive(time, timezone.get_default_timezone()) if time and not settings.USE_TZ else time


def _returning(result: Result, value: Any) -> Result:
    object.__setattr__(result, "_return_value", value)  # Django gives backends no other way to set it.
    return result


class TaskBackend(BaseTaskBackend):
    """OPTIONS has `prefix` and the arguments of coordd.Client."""

    supports_defer = supports_async_task = supports_get_result = supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        options = dict(self.options)
        self.prefix: str = options.pop("prefix", "django.")
        if (identity := repr(self.options)) not in _shared:
            try:
                client = Client(**options)
            except (TypeError, ValueError) as error:
                raise exceptions.InvalidTaskBackend(f"TASKS[{alias!r}] has invalid OPTIONS: {error}") from error
            _shared.setdefault(identity, client)
            atexit.register(client.close)
        self.client = _shared[identity]

    def enqueue(self, task: tasks.Task[P, R], args: list[Any], kwargs: dict[str, Any]) -> tasks.TaskResult[P, R]:
        self.validate_task(task)
        start = task.run_after
        if start and timezone.is_naive(start):
            start = timezone.make_aware(start, timezone.get_default_timezone())
        payload = {"task": task.module_path, "args": normalize_json(args), "kwargs": normalize_json(kwargs),
                   "priority": task.priority, "run_after": start and start.isoformat()}
        id = self.client.enqueue(self.prefix + task.queue_name, payload, not_before=start,
                                 priority=PRIORITY_ZERO - int(task.priority))
        result = self._new_result(task, id, payload, timezone.now())
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> Result:
        queue, _, id = str(result_id).rpartition(":")
        if not (queue and id.isdecimal()) or self.queues and queue not in self.queues:
            raise exceptions.TaskResultDoesNotExist(result_id)
        try:
            stored = self.client.call("queue.get_task", {"queue": self.prefix + queue, "id": id})
            value = outcomes.load_value(self.client, stored)
        except (Refused, LookupError) as error:
            if isinstance(error, Refused) and error.status not in (400, 404):
                raise
            raise exceptions.TaskResultDoesNotExist(result_id) from error
        return _returning(self._result_of(stored), value)

    def run(self, claim: Task, worker: str) -> Any:
        """A handler for Client.work. A task that cannot be imported is retried, because a newer worker may have it."""
        claim._tenure.persist()
        result = self._result_of(self._describe_claim(claim, worker))
        try:
            signals.task_started.send(type(self), task_result=result)
            context = [tasks.TaskContext(task_result=result)] if result.task.takes_context else []
            value = normalize_json(result.task.call(*context, *result.args, **result.kwargs))
        except BaseException as error:
            raise self._fail(claim, result, error) from None
        try:
            stored = self._store(claim, value)
        except (Refused, TypeError, ValueError) as error:
            raise self._fail(claim, result, error) from None
        self._finish(claim, _returning(replace(result, status=Status.SUCCESSFUL, finished_at=timezone.now()), value))
        return stored

    def _store(self, claim: Task, value: Any) -> dict[str, Any]:
        while True:
            try:
                return outcomes.store_value(self.client, claim, value)
            except (Unavailable, Unknown):
                claim.lost.wait(OUTAGE_PAUSE)
                claim.check()

    def _describe_claim(self, claim: Task, worker: str) -> Any:
        """A first attempt has no history, so it needs no request."""
        if claim.attempt > 1:
            return outcomes.call_for(self.client, claim, "queue.get_task", queue=claim.queue, id=claim.id)
        since = datetime.now().astimezone().isoformat()
        return claim.data | {"queue": claim.queue, "state": "claimed", "history": [], "worker": worker, "since": since}

    def _fail(self, claim: Task, result: Result, error: BaseException) -> Exception:
        path, trace = outcomes.describe(error)
        errors = [tasks.TaskError(exception_class_path=path, traceback=trace)]
        self._finish(claim, replace(result, status=Status.FAILED, finished_at=timezone.now(), errors=errors))
        return outcomes.failure(path, trace)

    def _finish(self, claim: Task, result: Result) -> None:
        while not (claim._tenure.certain() or claim.lost.wait(OUTAGE_PAUSE)):
            pass  # Only the cluster knows whether the claim has outlasted the outage.
        claim.check()  # The outcome of a lost claim is discarded.
        signals.task_finished.send_robust(type(self), task_result=result)  # A failing receiver must not repeat the task.

    def _new_result(self, task: tasks.Task[P, R], id: str, payload: Any, enqueued_at: datetime | None) -> tasks.TaskResult[P, R]:
        return tasks.TaskResult(task=task, id=f"{task.queue_name}:{id}", status=Status.READY, enqueued_at=enqueued_at,
                                started_at=None, last_attempted_at=None, finished_at=None, args=payload["args"],
                                kwargs=payload["kwargs"], backend=self.alias, errors=[], worker_ids=[])

    def _result_of(self, stored: Any) -> Result:
        payload, status = stored["payload"], STATUSES.get(stored["state"], Status.READY)
        if not isinstance(declared := import_string(payload["task"]), tasks.Task):
            raise exceptions.InvalidTask(f"{payload['task']} is not declared with @task")
        task = declared.using(priority=payload["priority"], queue_name=stored["queue"].removeprefix(self.prefix),
                              run_after=_time(payload["run_after"]), backend=self.alias)
        attempts = [*reversed(stored["history"]), *([stored] if status == Status.RUNNING else [])]
        starts = [_time(each["since"]) for each in attempts] or [None]
        # The history has only the last attempts, and Django counts attempts by their workers.
        workers = [""] * (stored["attempts"] - len(attempts)) + [each["worker"] for each in attempts]
        failures = [outcomes.load_failure(stored)] if status == Status.FAILED else []
        return replace(self._new_result(task, stored["id"], payload, _time(stored["enqueued_at"])),
                       status=status, started_at=starts[0], last_attempted_at=starts[-1], worker_ids=workers,
                       finished_at=_time(stored["since"]) if status in (Status.SUCCESSFUL, Status.FAILED) else None,
                       errors=[tasks.TaskError(exception_class_path=path, traceback=trace) for path, trace in failures])
