"""Named tasks: functions that one process enqueues and a worker runs. The payload is {"task": NAME, "args": {...}}."""

import asyncio
import inspect
import json
import threading
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from types import GenericAlias
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, TypeVar, overload

from . import _background as background
from . import _flows as flows
from . import _producer as producer
from . import _scopes as scopes
from ._blocking import Client, Task
from ._codec import Codec
from ._grants import Fence
from ._hints import hints_of, signature_of
from ._many import call_many
from ._retry import Flow, T
from ._task_keys import name_of
from ._threads import raisable
from ._time import Duration
from ._wire import Json, to_json
from ._worker import Described, OnHung, Worker, unstorable
from .errors import Refused

if TYPE_CHECKING:
    from . import types

P = ParamSpec("P")
R = TypeVar("R")
SCHEDULE_OPTIONS = ("priority", "key", "group", "ttl", "timeout", "max_attempts", "headers")
_current: ContextVar[Task] = ContextVar("coordd.task")


def current_task() -> Task:
    """Returns the claim under which a worker runs the calling function."""
    try:
        return _current.get()
    except LookupError:
        raise RuntimeError("current_task() works only while a worker runs a named task") from None


@dataclass(frozen=True)
class Job(Generic[R]):
    """An enqueued call of a named task."""

    task: "NamedTask[..., R]"
    id: str
    deduplicated: bool = field(default=False, compare=False)
    """Whether a task with the same key existed. If so, `id` is the ID of that task."""
    replaced: bool = field(default=False, compare=False)
    """Whether this call has replaced that task, instead of being dropped."""

    def _flow(self, wait: Duration | None) -> Flow[Any]:
        return producer.result(self.task.app.client._nodes, self.task.queue, self.id, wait)

    def _decode(self, value: Any) -> R:
        result: R = self.task.app._codec.decode(value, self.task._hint("return"), f"the result of {self.task.name}")
        return result

    def result(self, *, wait: Duration | None = None) -> R:
        """Waits for the function's return value. Raises TaskFailed, or TimeoutError if `wait` ends first."""
        return self._decode(self.task.app.client._run(self._flow(wait)))

    async def aresult(self, *, wait: Duration | None = None) -> R:
        return self._decode(await self.task.app.client._run_async(self._flow(wait)))

    def _read(self) -> "Flow[types.Task]":
        return flows.call(self.task.app.client._nodes, "queue.get_task", {"queue": self.task.queue, "id": self.id})

    def status(self) -> "types.Task":
        """Reads the task, which includes its "state" and "progress"."""
        return self.task.app.client._run(self._read())

    async def astatus(self) -> "types.Task":
        return await self.task.app.client._run_async(self._read())

    def cancel(self, *, reason: str | None = None, grace: Duration | None = None) -> bool:
        """Cancels the task, or asks its worker to stop within `grace`. Returns False if the task has already finished."""
        client = self.task.app.client
        return client._run(producer.cancel(client._nodes, self.task.queue, self.id, reason, grace))

    async def acancel(self, *, reason: str | None = None, grace: Duration | None = None) -> bool:
        client = self.task.app.client
        return await client._run_async(producer.cancel(client._nodes, self.task.queue, self.id, reason, grace))


@dataclass(frozen=True)
class Call(Generic[R]):
    """A named task with its encoded arguments, for `App.enqueue_many` and `App.schedule`."""

    task: "NamedTask[..., R]"
    payload: Json

    def _message(self) -> producer.Message:
        message = producer.message(self.task.queue, self.task._options | {"payload": self.payload})
        message.named = True
        return message


class NamedTask(Generic[P, R]):
    """The result of `@app.task`. Calling it runs the function here, and `enqueue` has a worker run it."""

    def __init__(self, app: "App", function: Callable[..., Any], name: str, queue: str, options: Json) -> None:
        self.app, self.name, self.queue, self._options = app, name, queue, options
        self.__wrapped__, self.__doc__ = function, function.__doc__
        self._signature = signature_of(function)

    def __repr__(self) -> str:
        return f"<coordd task {self.name!r} in queue {self.queue!r}>"

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Any:
        return self.__wrapped__(*args, **kwargs)

    def _hint(self, name: str) -> Any:
        return hints_of(self.__wrapped__).get(name, Any)

    def _bind(self, values: Any) -> inspect.BoundArguments:
        """Decodes the arguments. `*args` and `**kwargs` each travel under the name of their parameter."""
        if not isinstance(values, dict):
            raise TypeError(f"the arguments of {self.name} must be a JSON object")
        if unknown := values.keys() - self._signature.parameters.keys():
            raise TypeError(f"{self.name} has no parameter {min(unknown)!r}")
        bound = self._signature.bind_partial()
        for name, parameter in self._signature.parameters.items():
            hint = self._hint(name)
            if parameter.kind == parameter.VAR_POSITIONAL:
                hint = GenericAlias(list, hint)
            elif parameter.kind == parameter.VAR_KEYWORD:
                hint = GenericAlias(dict, (str, hint))
            elif name not in values and parameter.default is parameter.empty:
                raise TypeError(f"{self.name} needs the argument {name!r}")
            if name in values and not (values[name] is None and parameter.default is None):
                bound.arguments[name] = self.app._codec.decode(values[name], hint, f"argument {name}")
        bound.apply_defaults()
        return bound

    def options(self, *, queue: str | None = None, **options: Any) -> "NamedTask[P, R]":
        """Returns the same task with further arguments of `Client.enqueue`, such as delay, key or headers."""
        return NamedTask(self.app, self.__wrapped__, self.name, queue or self.queue, self._options | options)

    def prepare(self, /, *args: P.args, **kwargs: P.kwargs) -> Call[R]:
        values = json.loads(to_json(self.app._codec.encode(self._signature.bind(*args, **kwargs).arguments)))
        self._bind(values)  # A wrong argument fails here, instead of in the worker.
        return Call(self, {"task": self.name, "args": values})

    @contextmanager
    def _enqueuing(self, message: producer.Message) -> Iterator[Flow[None]]:
        key, fence = message.options.pop("idempotency_key", None), message.options.pop("fence", None)
        with producer.enqueuing(self.app.client._middleware, [message]):
            yield producer.enqueue(self.app.client._nodes, message, key, fence)

    def _job(self, message: producer.Message) -> Job[R]:
        task = self if message.queue == self.queue else self.options(queue=message.queue)
        return Job(task, message.id, message.deduplicated, message.replaced)

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Job[R]:
        with self._enqueuing(message := self.prepare(*args, **kwargs)._message()) as flow:
            self.app.client._run(flow)
        return self._job(message)

    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Job[R]:
        with self._enqueuing(message := self.prepare(*args, **kwargs)._message()) as flow:
            await producer.in_order(self.app.client._run_async, message, flow)
        return self._job(message)

    def job(self, id: str) -> Job[R]:
        """Returns the job with an ID that was stored earlier."""
        return Job(self, id)


class _Declaration:
    def __init__(self, app: "App", name: str | None, queue: str, options: Json) -> None:
        self._app, self._name, self._queue, self._options = app, name, queue, options

    @overload
    def __call__(self, function: Callable[P, Coroutine[Any, Any, R]]) -> NamedTask[P, R]: ...
    @overload
    def __call__(self, function: Callable[P, R]) -> NamedTask[P, R]: ...

    def __call__(self, function: Callable[..., Any]) -> Any:
        scopes.reject_generator(function)
        name = self._name or function.__name__
        if name in self._app.tasks:
            raise ValueError(f"the task {name!r} is already declared; use name= to give this one a different name")
        self._app.tasks[name] = NamedTask(self._app, function, name, self._queue, self._options)
        return self._app.tasks[name]


class App:
    """A set of named tasks. It connects at first use, and works in any thread and on any event loop."""

    def __init__(self, client: Client | None = None) -> None:
        self.client = client or Client()
        if not isinstance(self.client, Client):
            raise TypeError("App needs a coordd.Client, which it also uses for its asyncio methods")
        self.tasks: dict[str, NamedTask[..., Any]] = {}
        self._codec = Codec()

    @overload
    def task(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> NamedTask[P, R]: ...
    @overload
    def task(self, function: Callable[P, R], /) -> NamedTask[P, R]: ...
    @overload
    def task(self, /, *, name: str | None = None, queue: str = "default", **options: Any) -> _Declaration: ...

    def task(self, function: Any = None, /, *, name: str | None = None, queue: str = "default", **options: Any) -> Any:
        """Declares a task. `options` are arguments of queue.enqueue for each call, such as timeout or max_attempts."""
        declaration = _Declaration(self, name, queue, options)
        return declaration if function is None else declaration(function)

    def codec(self, kind: type[T], encode: Callable[[T], Any], decode: Callable[[Any], T]) -> None:
        """Lets arguments and results contain another type. `encode` returns a JSON value, which `decode` receives."""
        self._codec.conversions[kind] = encode, decode

    @property
    def queues(self) -> list[str]:
        return sorted({task.queue for task in self.tasks.values()})

    @contextmanager
    def _enqueuing(self, calls: list[Call[R]], key: str | None, fence: Fence) -> Iterator[tuple[Flow[None], list[Job[R]]]]:
        messages = [call._message() for call in calls]
        jobs: list[Job[R]] = []
        with producer.enqueuing(self.client._middleware, messages):
            yield producer.enqueue_many(self.client._nodes, messages, key, fence), jobs
        jobs += [call.task._job(message) for call, message in zip(calls, messages)]

    def enqueue_many(self, calls: Iterable[Call[R]], *, idempotency_key: str | None = None, fence: Fence = None) -> list[Job[R]]:
        """Enqueues calls from `prepare`, in order. Consecutive calls for the same queue share requests."""
        with self._enqueuing(list(calls), idempotency_key, fence) as (flow, jobs):
            self.client._run(flow)
        return jobs

    async def aenqueue_many(self, calls: Iterable[Call[R]], *, idempotency_key: str | None = None,
                            fence: Fence = None) -> list[Job[R]]:
        with self._enqueuing(list(calls), idempotency_key, fence) as (flow, jobs):
            await self.client._run_async(flow)
        return jobs

    def schedule(self, name: str, call: Call[Any], *, cron: str | None = None, every: Duration | None = None,
                 **options: Any) -> None:
        """Creates or replaces a schedule. `options` are the other arguments of schedule.put, such as time_zone."""
        self.client._call("schedule.put", self._schedule_arguments(name, call, cron=cron, every=every, **options))

    def schedule_many(self, schedules: Iterable[Mapping[str, Any]]) -> None:
        """Creates or replaces schedules in few requests. Each has the arguments of `schedule`, including `name` and `call`.

        If the cluster rejects one of them, this raises Refused after it has stored the others."""
        calls = [self._schedule_arguments(**each) for each in schedules]
        if repeated := [name for name, count in Counter(each["schedule"] for each in calls).items() if count > 1]:
            raise ValueError(f"the schedule {repeated[0]!r} is declared twice")
        for call, outcome in zip(calls, self.client._run(call_many(self.client._nodes, "schedule.put", calls))):
            if isinstance(outcome, Refused):
                outcome.problem["detail"] = f"schedule {to_json(call['schedule'])}: {outcome.problem.get('detail')}"
                raise outcome

    @staticmethod
    def _schedule_arguments(name: str, call: Call[Any], cron: str | None = None, every: Duration | None = None,
                            **options: Any) -> Json:
        task = call.task
        if unsupported := [each for each, value in task._options.items() if each not in SCHEDULE_OPTIONS and value is not None]:
            raise ValueError(f"a schedule cannot set {unsupported[0]}; schedule {task.name}.options({unsupported[0]}=None) "
                             "to use the queue's setting")
        return task._options | options | {
            "schedule": name, "queue": task.queue, "payload": call.payload, "cron": cron, "every": every}

    def _handle(self, task: Task, loop: asyncio.AbstractEventLoop) -> Any:
        """A task that cannot be decoded is retried, because a newer worker may understand it during a deployment."""
        if (name := name_of(task.payload)) is None:
            raise Described('the payload is not of the form {"task": NAME, "args": {...}}')
        if name not in self.tasks:
            raise Described(f"unknown task {to_json(name)}")
        try:
            bound = self.tasks[name]._bind({} if task.payload.get("args") is None else task.payload["args"])
        except TypeError as error:
            raise Described(str(error)) from error
        token = _current.set(task)
        try:
            result = scopes.resolved(task._tenure, self.tasks[name](*bound.args, **bound.kwargs))
            if inspect.isawaitable(result):
                result = background.wait(loop, _contained(scopes.until_lost(task._tenure, scopes.awaited(task._tenure, result))))
        finally:
            _current.reset(token)
        try:
            return self._codec.encode(result)
        except (TypeError, ValueError, RecursionError) as error:
            raise unstorable(error) from error

    @contextmanager
    def _handler(self) -> Iterator[Callable[[Task], Any]]:
        """Coroutine functions share an event loop, so they can share connections. It is not the loop that renews claims."""
        loop = background.start_loop("coordd-tasks", asyncio.new_event_loop)
        try:
            yield lambda task: self._handle(task, loop)
        finally:
            background.stop_loop(loop)

    def work(self, queues: str | Sequence[str] | None = None, *, concurrency: int = 1, stop: threading.Event | None = None,
             grace: Duration = 20, ttl: Duration | None = None, worker: str | None = None, on_hung: OnHung = "wait",
             max_stall: Duration | None = None) -> None:
        """Runs the tasks of the given queues, or of all declared ones, until `stop` is set."""
        with self._handler() as handler:
            self.client.work(queues or self.queues, handler, concurrency=concurrency, stop=stop, grace=grace, ttl=ttl,
                             worker=worker, on_hung=on_hung, max_stall=max_stall)

    async def awork(self, queues: str | Sequence[str] | None = None, *, concurrency: int = 1, stop: asyncio.Event | None = None,
                    grace: Duration = 20, ttl: Duration | None = None, worker: str | None = None,
                    on_hung: OnHung = "wait", max_stall: Duration | None = None) -> None:
        """Like `work`, but coroutine functions run on the caller's event loop."""
        here, engine = asyncio.get_running_loop(), self.client._engine
        with self.client._in_threads(lambda task: self._handle(task, here)) as handle:
            loop = Worker(engine, queues or self.queues, handle, concurrency, worker, ttl, grace, on_hung, max_stall)
            await background.await_(engine.loop, loop.run(lambda: background.until_set(stop)))


async def _contained(work: Coroutine[Any, Any, T]) -> T:
    try:
        return await work
    except (SystemExit, asyncio.CancelledError) as error:
        raise raisable(error) from error
