"""Carries an OpenTelemetry trace from the producer of a task to its worker. This module needs opentelemetry-api."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from importlib import import_module
from typing import Any

from ._grants import BaseTask
from ._producer import Message, Middleware
from ._task_keys import name_of
from .errors import Release

__all__ = ["Tracing"]
# With import statements, checking this package's types would need the optional dependency.
context, propagate, trace = (import_module(f"opentelemetry.{name}") for name in ("context", "propagate", "trace"))


class Tracing(Middleware):
    """Records the span "send QUEUE" and its child "process QUEUE". By default, it uses the global tracer provider."""

    def __init__(self, tracer_provider: Any = None) -> None:
        self._tracer = trace.get_tracer("coordd", tracer_provider=tracer_provider)

    @contextmanager
    def _span(self, verb: str, queue: str, kind: Any, **task: Any) -> Iterator[Any]:
        attributes = {f"coordd.task.{name}": value for name, value in task.items() if value}
        span = self._tracer.start_span(f"{verb} {queue}", kind=kind, attributes={
            "messaging.system": "coordd", "messaging.destination.name": queue, **attributes})
        try:
            yield span
        except Exception as error:
            if not isinstance(error, Release):
                span.record_exception(error)
                span.set_status(trace.Status(trace.StatusCode.ERROR, str(error)))
            raise
        finally:
            span.end()

    @contextmanager
    def enqueue(self, message: Message) -> Iterator[None]:
        # The span does not become the current one, so the spans of a batch are siblings.
        with self._span("send", message.queue, trace.SpanKind.PRODUCER, name=name_of(message.payload),
                        group=message.options.get("group")) as span:
            propagate.inject(message.headers, trace.set_span_in_context(span))
            yield
            span.set_attribute("messaging.message.id", message.id)

    @contextmanager
    def handle(self, task: BaseTask[Any]) -> Iterator[None]:
        with ExitStack() as stack:
            stack.callback(context.detach, context.attach(propagate.extract(task.headers, context.Context())))
            span = stack.enter_context(self._span("process", task.queue, trace.SpanKind.CONSUMER, name=name_of(task.payload),
                                                  group=task.data.get("group"), attempt=task.attempt))
            span.set_attribute("messaging.message.id", task.id)
            stack.callback(context.detach, context.attach(trace.set_span_in_context(span)))
            yield
