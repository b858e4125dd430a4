"""Runs coroutines and decorated functions under a grant."""

import asyncio
import functools
import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from concurrent import futures
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from contextvars import ContextVar
from typing import Any, Generic, TypeVar

from . import _background as background
from ._engine import Engine
from ._grants import BaseGrant, Tenure
from ._retry import Flow, T
from ._signals import suppress
from ._threads import post_to, running_loop
from .errors import Lost

Hold = Callable[[], AbstractContextManager["Scoped"]]
AsyncHold = Callable[[], AbstractAsyncContextManager["Scoped"]]
Function = Callable[..., Any]
AnyFuture = futures.Future[Any] | asyncio.Future[Any]
G = TypeVar("G", bound="Scoped")
ENTERED_TWICE = "the result of lock(), campaign(), member() or session() can be entered only once; call the method again"
_current: ContextVar[BaseGrant[Any] | None] = ContextVar("coordd.grant", default=None)


def current_grant() -> BaseGrant[Any]:
    """Returns the lock or leadership term of the innermost decorated function that is running."""
    if grant := _current.get():
        return grant
    raise RuntimeError("current_grant() works only in a function that is decorated with lock(), campaign() or once()")


class Scoped:
    _engine: Engine | None = None  # It renews the grant, and is None after the release.
    _tenure: Tenure

    def _begin(self, engine: Engine) -> None:
        self._engine = engine

    def _end(self, error: BaseException | None) -> Flow[None]:
        if engine := self._engine:
            try:
                self._engine = None
                lost = yield from engine.end_scope(self._tenure)
            except BaseException:
                engine.abandon_if_kept(self._tenure)
                raise
            if lost and error is None:
                raise lost


class Acquired(Generic[G]):
    """The grants of each thread or task that shares a lock object. One that has lost the lock must not release its successor."""

    def __init__(self) -> None:
        self._grants: dict[G, object] = {}

    def add(self, holder: object, grant: G) -> G:
        for released in [each for each in self._grants.copy() if each._engine is None]:
            self._grants.pop(released, None)
        self._grants[grant] = holder
        return grant

    def latest(self, holder: object) -> G:
        for grant, its_holder in reversed(self._grants.copy().items()):
            if its_holder is holder and grant._engine:
                return grant
        raise RuntimeError("release() needs an earlier acquire() by the same thread or task")


class CancelScope:
    """Cancels the current task when a grant is lost. At the exit, that cancellation, and no other, becomes `error`."""

    def __init__(self, error: Callable[[], Lost]) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._task, self._error, self._earlier = task, error, task.cancelling()
        self._active, self._cancelled = True, False

    def cancel(self) -> None:
        # In a callback, the task is certain to be suspended inside the scope, so the cancellation cannot arrive after it.
        if self._active:
            post_to(self._task.get_loop(), self._cancel_now)

    def _cancel_now(self) -> None:
        if self._active and not self._cancelled:
            self._cancelled = self._task.cancel()

    def __enter__(self) -> "CancelScope":
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        self._active = False
        if self._cancelled and self._task.uncancel() <= self._earlier and isinstance(error, asyncio.CancelledError):
            raise self._error() from None


async def until_lost(tenure: Tenure, work: Awaitable[T]) -> T:
    tenure.home = tenure.home or running_loop()
    with CancelScope(tenure.error) as scope:
        tenure.listen(scope.cancel)
        try:
            return await work
        finally:
            with suppress(ValueError):  # A generator can have any number of steps, whose listeners must not pile up.
                tenure.on_lost.remove(scope.cancel)


def _is(function: object, *tests: Callable[[Any], bool]) -> bool:
    return any(test(each) for test in tests for each in (function, getattr(function, "__call__", None)))


def is_async(function: object) -> bool:
    return _is(function, inspect.iscoroutinefunction)


def reject_generator(function: object) -> None:
    if _is(function, inspect.isgeneratorfunction, inspect.isasyncgenfunction):
        raise TypeError(f"{function!r} is a generator, so calling it would not run its body")


def reject_task(function: object) -> None:
    if hasattr(type(function), "aenqueue"):
        raise TypeError(f"a worker would run {function!r} without its grant; put this decorator below @app.task")


def require_blocking(function: object) -> None:
    reject_generator(function)
    if is_async(function):
        raise TypeError(f"{function!r} is a coroutine function; use a plain function, or coordd.aio.Client")


def started(result: T) -> T:
    """Rejects the generator that a plain function, such as a lambda, has returned in place of doing its work."""
    if inspect.isasyncgen(result) or inspect.isgenerator(result) and not inspect.isawaitable(result):
        raise TypeError("the function returned a generator, whose body would not run under the grant")
    return result


def _is_future(result: object) -> bool:
    return isinstance(result, (futures.Future, asyncio.Future))


def _note_end(tenure: Tenure, work: AnyFuture) -> None:
    """Unlike an asyncio task, a concurrent future is done as soon as it is cancelled, even if its work continues."""
    tenure.unfinished = isinstance(work, futures.Future) and (work.cancelled() or not work.done())


async def _await_end(tenure: Tenure, work: AnyFuture) -> None:
    """A cancellation is passed on to the future, and is raised only when that future is done."""
    done, post, cancellation = asyncio.Event(), running_loop(), None
    work.add_done_callback(lambda _: post(done.set))
    while not work.done():
        try:
            await done.wait()
        except asyncio.CancelledError as error:
            cancellation = error
            work.cancel()
    _note_end(tenure, work)
    if cancellation:
        raise cancellation


def _wait_for_end(tenure: Tenure, work: AnyFuture) -> None:
    """The stop signal cancels the future. Its result or exception is left in it."""
    if isinstance(work, futures.Future):
        try:
            tenure.listen(work.cancel)
            work.exception()
        except futures.CancelledError:
            if tenure.interruption is not None:
                raise tenure.error() from None
        finally:
            work.cancel()  # This matters after an interruption, such as Ctrl-C.
            _note_end(tenure, work)
    elif not work.done():
        if (loop := work.get_loop()) is asyncio._get_running_loop():
            work.cancel()
            raise TypeError("the function returned a future of the event loop that it blocks; use a coroutine function")
        waiting = until_lost(tenure, _await_end(tenure, work))
        if loop.is_running():
            background.wait(loop, waiting)
        else:
            loop.run_until_complete(waiting)


def resolved(tenure: Tenure, result: Any) -> Any:
    """Waits for the future that a function has returned in place of its result."""
    while _is_future(result):
        _wait_for_end(tenure, result)
        result = result.result()
    return result


def completed(tenure: Tenure, result: Any) -> Any:
    """Also runs the coroutine that a plain function, such as a lambda, has returned in place of its result."""
    result = resolved(tenure, result)
    return asyncio.run(until_lost(tenure, awaited(tenure, result))) if inspect.isawaitable(result) else result


async def awaited(tenure: Tenure, result: Any) -> Any:
    """Like `completed`. Only the first awaitable may be of any type, because a value such as a connection pool can be one."""
    if inspect.isawaitable(result):
        result = await result
    while _is_future(result) or inspect.iscoroutine(result):
        if inspect.iscoroutine(result):
            result = await result
        else:
            await _await_end(tenure, result)
            result = result.result()
    return result


class Step:
    """Sets the current grant. An interrupted generator would instead reset it whenever the garbage collector runs."""

    def __init__(self, grant: Scoped) -> None:
        self._grant, self._outer = grant, _current.get()

    def __enter__(self) -> None:
        if isinstance(self._grant, BaseGrant):
            _current.set(self._grant)

    def __exit__(self, *_: object) -> None:
        _current.set(self._outer)


def _coroutine(function: Function, hold: AsyncHold) -> Function:
    async def holding(*args: Any, **kwargs: Any) -> Any:
        async with hold() as grant:
            with Step(grant):
                result = started(function(*args, **kwargs))
                if inspect.isawaitable(result):
                    result = await until_lost(grant._tenure, result)
                if _is_future(result):
                    await until_lost(grant._tenure, _await_end(grant._tenure, result))
                return result

    return holding


def _generator(function: Function, hold: Hold) -> Function:
    def holding(*args: Any, **kwargs: Any) -> Generator[Any, Any, Any]:
        with hold() as grant:
            inner = function(*args, **kwargs)
            resume, value = inner.send, None
            while True:
                try:
                    with Step(grant):
                        item = resume(value)
                except StopIteration as end:
                    return end.value
                try:
                    resume, value = inner.send, (yield item)
                    grant._tenure.check()
                except BaseException as error:
                    resume, value = inner.throw, error

    return holding


def _async_generator(function: Function, hold: AsyncHold) -> Function:
    """A loss cancels the generator's own steps, but never its consumer."""
    async def holding(*args: Any, **kwargs: Any) -> AsyncGenerator[Any, Any]:
        async with hold() as grant:
            inner, tenure = function(*args, **kwargs), grant._tenure
            step = until_lost(tenure, inner.asend(None))
            while True:
                try:
                    with Step(grant):
                        item = await step
                except StopAsyncIteration:
                    return
                try:
                    value = yield item
                    grant._tenure.check()
                    step = until_lost(tenure, inner.asend(value))
                except BaseException as error:
                    step = until_lost(tenure, inner.athrow(error)) if tenure.valid() else inner.athrow(error)

    return holding


def _plain(function: Function, hold: Hold, async_hold: AsyncHold) -> Function:
    def holding(*args: Any, **kwargs: Any) -> Any:
        with hold() as grant, Step(grant):
            result = function(*args, **kwargs)
            if _is_future(result):
                _wait_for_end(grant._tenure, result)
        # Another decorator has hidden the kind of the function, so its body has yet to run, and needs a grant, too.
        if inspect.iscoroutine(result):
            return _coroutine(lambda: result, async_hold)()
        if inspect.isgenerator(result):
            return _generator(lambda: result, hold)()
        if inspect.isasyncgen(result):
            return _async_generator(lambda: result, async_hold)()
        if isinstance(result, (AbstractContextManager, AbstractAsyncContextManager)) and _is(
                inspect.unwrap(function), inspect.isgeneratorfunction, inspect.isasyncgenfunction):
            raise TypeError(f"{function!r} would run without its grant; put the coordd decorator below @contextmanager")
        return result

    return holding


def decorate(function: Any, hold: Hold | None, async_hold: AsyncHold) -> Any:
    """Returns a function of the same kind that holds a new grant in each call. The asyncio client has no `hold`."""
    reject_task(function)
    if isinstance(function, (staticmethod, classmethod)):
        return type(function)(decorate(function.__func__, hold, async_hold))
    if _is(function, inspect.isasyncgenfunction):
        holding = _async_generator(function, async_hold)
    elif not hold or is_async(function):
        if _is(inspect.unwrap(function), inspect.isgeneratorfunction, inspect.isasyncgenfunction):
            raise TypeError(f"{function!r} would run without its grant; decorate the generator itself, using coordd.Client")
        holding = _coroutine(function, async_hold)
    elif _is(function, inspect.isgeneratorfunction):
        holding = _generator(function, hold)
    else:
        holding = _plain(function, hold, async_hold)
    return functools.wraps(function)(holding)
