"""Keeps a worker from starting a prefetched task whose claim may have ended, because coordd delivers that task again.

Celery has no hook that can skip one delivery, so this wraps the last method that a request calls before it starts."""

from typing import Any

from celery.exceptions import TaskRevokedError
from celery.worker import state
from celery.worker.consumer import Consumer
from celery.worker.request import Request

from ._broker import Channel


def _discard(request: Request) -> None:
    request.message.reject(requeue=True)
    state.reserved_requests.discard(request)
    if state.requests.get(request.id) is request:  # The next delivery has the same ID.
        state.requests.pop(request.id, None)


def guard(sender: Consumer, request: Request, channel: Channel) -> None:
    """Tasks wait inside a pool of threads or greenlets, but in front of any other pool."""
    def start(*arguments: Any, **options: Any) -> Any:
        delattr(request, method)
        if channel.deliveries.may_start(request.message.delivery_tag):
            return getattr(request, method)(*arguments, **options)
        _discard(request)
        if waits_in_pool:
            raise TaskRevokedError(f"the claim of task {request.id} ended before it started")
        if semaphore := sender.controller.semaphore:  # type: ignore[attr-defined]
            sender.call_soon(semaphore.release)  # A direct call would recurse through all lost tasks.
        return None

    waits_in_pool = sender.pool.is_green or type(sender.pool).__module__ == "celery.concurrency.thread"
    method = "on_accepted" if waits_in_pool else "execute_using_pool"
    setattr(request, method, start)
