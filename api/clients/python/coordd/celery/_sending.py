"""Applies `timeout`, `retry` and `retry_policy` to all requests that send a task, including those that connect and declare.

Neither a transport nor a signal receives `retry`, so this wraps Celery's sender. kombu's own `retry` is no substitute, because
it is off by default, and Celery also turns it off for the callbacks that it retries by itself."""

import functools
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from typing import Any

from celery.app.amqp import AMQP
from celery.app.defaults import DEFAULTS

from ._deadlines import FAILOVER, has_deadline, within


def _limit(settings: Mapping[str, Any], options: Mapping[str, Any]) -> AbstractContextManager[None]:
    """A worker ignores the application's settings here, because it would otherwise lose the rest of a chain in a failover."""
    if options.get("timeout") is not None:
        return within(options["timeout"])
    retry, policy = options.get("retry"), options.get("retry_policy") or {}
    if not has_deadline():
        retry = settings["task_publish_retry"] if retry is None else retry
        if (configured := settings["task_publish_retry_policy"]) and configured != DEFAULTS["task_publish_retry_policy"]:
            policy = {**configured, **policy}
    if retry is not None and not retry or policy.get("max_retries") == 0:
        return within(0, retries_only=True)
    return within(FAILOVER if policy else None, retries_only=True)


def install() -> None:
    def create_sender(amqp: AMQP) -> Callable[..., Any]:
        original = create_original(amqp)

        @functools.wraps(original)
        def send(*arguments: Any, **options: Any) -> Any:
            with _limit(amqp.app.conf, options):
                return original(*arguments, **options)

        return send

    create_original = getattr(AMQP, "_create_task_sender")
    setattr(AMQP, "_create_task_sender", create_sender)
