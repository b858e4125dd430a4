"""Runs a function on one host, under a run-once record."""

import functools
import inspect
from collections.abc import Callable, Coroutine
from typing import Any, ParamSpec, Protocol, overload

from . import _flows as flows
from . import _scopes as scopes
from ._grants import BaseGrant, Name, S, name_of
from ._pin import OTHER_CLUSTER
from ._retry import Flow, Nodes
from ._time import Duration
from .errors import Error, Lost, Refused

Work = Callable[[Any], object]
P = ParamSpec("P")


class AsyncDecorator(Protocol):
    def __call__(self, function: Callable[P, object], /) -> Callable[P, Coroutine[Any, Any, bool]]: ...


class Decorator(Protocol):
    @overload
    def __call__(self, function: Callable[P, Coroutine[Any, Any, Any]], /) -> Callable[P, Coroutine[Any, Any, bool]]: ...
    @overload
    def __call__(self, function: Callable[P, object], /) -> Callable[P, Any]: ...


def begin(nodes: Nodes, name: Name, wait: Duration | None, owner: str | None, **arguments: Any) -> flows.Acquisition:
    name, owner = name_of(name), flows.process_name() if owner is None else owner
    return flows.Acquisition(nodes, "once", name, arguments | {"name": name, "owner": owner}, wait)


class Run(BaseGrant[S], scopes.Scoped):
    def _end(self, error: BaseException | None) -> Flow[None]:
        engine, tenure = self._engine, self._tenure
        if not (engine and error is None and tenure.valid()):
            yield from super()._end(error)
            return
        request = tenure._request("once.complete", tenure.name)
        try:
            self._engine = tenure.block = None
            yield from engine.nodes.send(request)
            tenure.lose("it has finished")
            engine.drop(tenure)
        except BaseException as failure:
            tenure.lose("it has finished")
            engine.drop(tenure)
            if not isinstance(failure, Error):  # The caller was interrupted, but another host must not repeat the work.
                engine.later(engine.nodes.send(request))
            elif isinstance(failure, Refused) and failure.code in ("stale_token", OTHER_CLUSTER):
                raise Lost(tenure.error().name, str(failure)) from failure
            raise


def run(hold: scopes.Hold, work: Work) -> bool:
    grant = None
    try:
        with hold() as grant, scopes.Step(grant):
            scopes.completed(grant._tenure, scopes.started(work(grant)))
    except Refused as error:
        if grant or error.code != "already_done":
            raise
    return grant is not None


async def run_async(hold: scopes.AsyncHold, work: Work) -> bool:
    grant = None
    try:
        async with hold() as grant:
            with scopes.Step(grant):
                await scopes.until_lost(grant._tenure, scopes.awaited(grant._tenure, scopes.started(work(grant))))
    except Refused as error:
        if grant or error.code != "already_done":
            raise
    return grant is not None


def decorate(hold: scopes.Hold | None, async_hold: scopes.AsyncHold, function: Any) -> Any:
    def blocking(*args: Any, **kwargs: Any) -> bool:
        assert hold
        return run(hold, lambda _: function(*args, **kwargs))

    async def coroutine(*args: Any, **kwargs: Any) -> bool:
        return await run_async(async_hold, lambda _: function(*args, **kwargs))

    if isinstance(function, (staticmethod, classmethod)):
        return type(function)(decorate(hold, async_hold, function.__func__))
    scopes.reject_task(function)
    scopes.reject_generator(inspect.unwrap(function))
    return functools.wraps(function)(blocking if hold and not scopes.is_async(function) else coroutine)
