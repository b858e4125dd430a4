"""The asyncio client. When a grant is lost, it cancels the task that holds the grant, as asyncio.timeout() does."""

import asyncio
import contextvars
import functools
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import aclosing
from datetime import datetime
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, TypeVar, overload

from . import _discovery as discovery
from . import _flows as flows
from . import _keys as keys
from . import _once
from . import _producer as producer
from . import _scopes as scopes
from . import _sessions as sessions
from ._background import renewal_loop
from ._calls import AsyncCalls
from ._config import Config, FilePath
from ._engine import Engine
from ._flows import Mode, OnConflict
from ._grants import ABANDONED, BaseGrant, BaseLock, BaseSession, BaseTask, Block, Fence, Name, Tenure
from ._members import Membership
from ._retry import Flow, Nodes, T
from ._routing import RESPONSE_LIMIT
from ._signals import reraise_signal, tracked_exit
from ._threads import LoopEvent, log, running_loop
from ._time import Duration, stall_limit
from ._watch import Batch, Position
from ._wire import Json
from ._worker import OnHung, Worker
from .errors import Closed, ClosedBeforeGrant, Lost, Unavailable, Unknown

if TYPE_CHECKING:
    from . import types

__all__ = ["Client", "Grant", "Lock", "Member", "Session", "Task", "Term", "to_thread"]
Grant = BaseGrant[asyncio.Event]


class _Bound(BaseGrant[asyncio.Event]):
    def __init__(self, client: "Client", tenure: Tenure) -> None:
        super().__init__(tenure, LoopEvent)
        self._client = client


class _Releasable(_Bound, scopes.Scoped):
    async def release(self) -> None:
        """Releases what `acquire` has returned. Raises Lost if it had ended before. A second call does nothing."""
        await _end(self, None)


async def _end(grant: scopes.Scoped, error: BaseException | None) -> None:
    if grant._engine:
        await grant._engine.streams.run(grant._end(error))


G = TypeVar("G", bound=scopes.Scoped)
Stream = TypeVar("Stream", bound=AsyncIterator[Any])
P = ParamSpec("P")


class Lock(_Releasable, BaseLock[asyncio.Event]):
    async def upgrade(self, *, permits: int | None = None, wait: Duration | None = None) -> None:
        """Makes a shared lock exclusive, or raises the permits of a semaphore. The token changes."""
        await self._client._run(flows.change_mode(self._client._nodes, self._tenure, "exclusive", permits, wait))

    async def downgrade(self, *, permits: int | None = None) -> None:
        """Makes an exclusive lock shared, or lowers the permits of a semaphore."""
        await self._client._run(flows.change_mode(self._client._nodes, self._tenure, "shared", permits, 0))


class Session(_Releasable, BaseSession[asyncio.Event]):
    """Pass it to `lock` and `put` as `session`."""


class Term(_Releasable):
    async def proclaim(self, value: Any) -> None:
        """Replaces the value that observers of the election see."""
        await self._client._run(flows.proclaim(self._client._nodes, self._tenure, value))


class Member(Membership[asyncio.Event]):
    _client: "Client"

    async def drain(self, wait: Duration = 2) -> None:
        """Stops new traffic before a shutdown, and gives callers `wait` to notice. Keep accepting requests until it returns.

        The member never joins again. If the cluster is unreachable, this logs a warning."""
        await self._client._run(self._drain(wait))


class Task(_Bound, BaseTask[asyncio.Event]):
    async def progress(self, value: Any) -> None:
        """Stores a checkpoint, which the next attempt finds in data["progress"]."""
        await self._client._run(flows.progress(self._client._nodes, self._tenure, value))


async def to_thread(function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Like asyncio.to_thread(), but a cancellation waits for the thread, so a lock is not released in the middle of a step."""
    context = contextvars.copy_context()
    future = asyncio.get_running_loop().run_in_executor(None, lambda: context.run(function, *args, **kwargs))
    cancellation = None
    while not future.done():
        try:
            await asyncio.wait([future])
        except asyncio.CancelledError as error:
            cancellation = error
    if cancellation:
        raise cancellation from future.exception()
    return future.result()


class _Holding(Generic[G]):
    """A grant that has yet to be acquired. For `async with`, a class costs much less than an asynchronous generator."""

    _block: Block | None = None
    _cancels = True  # A decorator cancels only its function's own steps.

    def __init__(self, client: "Client", kind: Callable[["Client", Tenure], G], prepare: Callable[[], flows.Acquisition],
                 max_stall: Duration | None) -> None:
        self._client, self._kind, self._prepare = client, kind, prepare
        self._max_stall, self._entered = stall_limit(max_stall), False

    @functools.cached_property
    def _acquired(self) -> scopes.Acquired[G]:
        return scopes.Acquired()

    @overload
    def __call__(self, function: Callable[P, Awaitable[T]]) -> Callable[P, Coroutine[Any, Any, T]]: ...
    @overload
    def __call__(self, function: Callable[P, Stream]) -> Callable[P, Stream]: ...

    def __call__(self, function: Any) -> Any:
        """As a decorator, it acquires a new grant for each call of the function."""
        return scopes.decorate(function, None, self._hold)

    def _hold(self) -> "_Holding[G]":
        holding = _Holding(self._client, self._kind, self._prepare, self._max_stall)
        holding._cancels = False
        return holding

    async def _take(self, block: Block | None, holder: object = None) -> G:
        engine, acquisition = self._client._engine, self._prepare()
        try:
            tenure = await self._client._run(acquisition.acquire())
            engine.keep(tenure, self._max_stall, running_loop(), block)
            grant = self._kind(self._client, tenure)
            grant._begin(engine)
            if grant._tenure.valid():
                return self._acquired.add(holder, grant) if holder else grant
        except BaseException as error:
            engine.undo(acquisition)
            if isinstance(error, Closed):
                raise ClosedBeforeGrant("a wait", str(error)) from None
            raise
        await _end(grant, None)
        raise tenure.error()

    async def acquire(self) -> G:
        """Holds the grant until `release`. There is no block to cancel, so the caller must use `check()` or `lost`."""
        return await self._take(None, asyncio.current_task())

    async def release(self) -> None:
        """Releases the grant that this task has acquired. Another task must call `release` on the grant itself."""
        await _end(self._acquired.latest(asyncio.current_task()), None)

    async def __aenter__(self) -> G:
        if self._entered:
            raise RuntimeError(scopes.ENTERED_TWICE)
        self._entered = True
        grant = self._grant = await self._take(self._block if self._block and self._block() else None)
        self._scope = scopes.CancelScope(grant._tenure.error)
        grant._tenure.listen(self._lost)
        return grant

    def _lost(self) -> None:
        # The block may have released the grant early, or have been left without its exit.
        if self._cancels and self._grant._engine and self._grant._tenure.code != ABANDONED:
            self._scope.cancel()

    @tracked_exit
    async def __aexit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        try:
            self._scope.__exit__(None, error, None)
        finally:
            await _end(self._grant, error)


class Client(AsyncCalls):
    """A client for one event loop. Arguments that are left out come from the COORDD_* variables."""

    def __init__(self, urls: str | Sequence[str] | None = None, *, token: str | None = None, token_file: FilePath | None = None,
                 ca: FilePath | None = None, cert: FilePath | None = None, key: FilePath | None = None,
                 timeout: Duration = 30, middleware: Sequence[producer.Middleware] = (), standby: bool | None = None,
                 spread: bool | None = None) -> None:
        self._middleware = tuple(middleware)
        self._nodes = Nodes(Config(urls, token, token_file, ca, cert, key, timeout, standby, spread))
        self._started: Engine | None = None
        self._starting_watches: set[asyncio.Task[Any]] = set()

    async def __aenter__(self) -> "Client":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends all waits, signals the grants that are still held, waits briefly for cleanup, and closes all connections."""
        self._nodes.closings += 1
        engine, self._started = self._started, None
        if engine and not engine.inherited:
            await engine.close()

    @property
    def _engine(self) -> Engine:
        loop = asyncio.get_running_loop()
        if self._started is None or self._started.inherited:
            self._started = Engine(self._nodes, loop, renewal_loop())
        elif self._started.loop is not loop:
            raise RuntimeError("this client belongs to a different event loop; create one client for each loop")
        return self._started

    def _run(self, flow: Flow[T]) -> Awaitable[T]:
        return self._after_watches(self._engine, flow) if self._starting_watches else self._engine.streams.run(flow)

    async def _after_watches(self, engine: Engine, flow: Flow[T]) -> T:
        await asyncio.wait(self._starting_watches, timeout=RESPONSE_LIMIT)
        return await engine.streams.run(flow)

    async def _call(self, operation: str, arguments: Mapping[str, Any], timeout: Duration | None = None, key: str | None = None,
                    fence: Fence = None) -> Any:
        return await self._run(flows.call(self._nodes, operation, arguments, timeout, key, fence))

    def session(self, *, ttl: Duration = 15, owner: str | None = None, meta: Any = None,
                max_stall: Duration | None = None) -> _Holding[Session]:
        """Renews one lease for the block. The locks and keys that are attached to it end with it."""
        return _Holding(self, Session, lambda: sessions.create(self._nodes, ttl, owner, meta), max_stall)

    def lock(self, name: Name | Sequence[Name], *, ttl: Duration = 15, wait: Duration | None = None, mode: Mode | None = None,
             limit: int | None = None, permits: int | None = None, any: bool | None = None, owner: str | None = None,
             priority: int | None = None, delay: Duration | None = None, max_hold: Duration | None = None, meta: Any = None,
             on_conflict: OnConflict | None = None, session: Session | None = None,
             max_stall: Duration | None = None) -> _Holding[Lock]:
        """Holds a lock, or all locks of a list, for the block. Raises Held if `wait` ends first; None waits forever."""
        return _Holding(self, Lock, functools.partial(
            sessions.lock, session, self._nodes, name, wait, ttl=ttl, mode=mode, limit=limit, permits=permits, any=any,
            owner=owner, priority=priority, delay=delay, max_hold=max_hold, meta=meta, on_conflict=on_conflict), max_stall)

    def campaign(self, name: Name, *, value: Any = None, candidate: str | None = None, ttl: Duration = 15,
                 wait: Duration | None = None, priority: int | None = None, ask_to_yield: bool | None = None,
                 preempt: bool | None = None, max_hold: Duration | None = None,
                 on_conflict: OnConflict | None = None, max_stall: Duration | None = None,
                 assume_dead: bool | None = None) -> _Holding[Term]:
        """Leads for one term, which is the `async with` block.

        `ask_to_yield` asks a leader of lower priority to resign, and `preempt` ends that leader's term. Both wait until the
        leader has stopped, unless `preempt` is combined with `assume_dead`.
        """
        return _Holding(self, Term, lambda: flows.campaign(
            self._nodes, name, wait, value=value, candidate=candidate, ttl=ttl, priority=priority, preempt=preempt,
            assume_dead=assume_dead, ask_to_yield=ask_to_yield, max_hold=max_hold, on_conflict=on_conflict), max_stall)

    async def lead(self, name: Name, run: Callable[[Term], Awaitable[object]], *, value: Any = None, candidate: str | None = None,
                   ttl: Duration = 15, priority: int | None = None, ask_to_yield: bool | None = None, preempt: bool | None = None,
                   max_hold: Duration | None = None, on_conflict: OnConflict | None = None,
                   max_stall: Duration | None = None, assume_dead: bool | None = None) -> None:
        """Awaits `run` in each term, until this task is cancelled or `run` returns without having been asked to."""
        scopes.reject_generator(run)
        engine = self._engine
        while not engine.closed:
            term = None
            try:
                async with self.campaign(name, value=value, candidate=candidate, ttl=ttl, priority=priority, preempt=preempt,
                                         ask_to_yield=ask_to_yield, max_hold=max_hold, on_conflict=on_conflict,
                                         max_stall=max_stall, assume_dead=assume_dead) as term:
                    on_conflict = None
                    try:
                        await scopes.awaited(term._tenure, scopes.started(run(term)))
                    except Exception:
                        reraise_signal()
                        if term._tenure.valid():
                            raise
                        log.debug("the leader function of %r failed after its term had ended", name, exc_info=True)
                if not term.yield_requested.is_set():
                    return
            except (Lost, Unavailable, Unknown) as error:
                if term and not (isinstance(error, Lost) and error.name == term._tenure.error().name):
                    raise
                if engine.closed:
                    return
                log.warning("campaigning for %r again: %s", name, error)
                await asyncio.sleep(0 if term else 1)

    @overload
    def once(self, name: Name, run: Callable[[Grant], Awaitable[object]], *, period: Duration | None = None,
             window: Duration | None = None, at_most_once: bool | None = None, ttl: Duration = 15, wait: Duration | None = None,
             owner: str | None = None, max_stall: Duration | None = None) -> Coroutine[Any, Any, bool]: ...

    @overload
    def once(self, name: Name, *, period: Duration | None = None,
             window: Duration | None = None, at_most_once: bool | None = None, ttl: Duration = 15, wait: Duration | None = None,
             owner: str | None = None, max_stall: Duration | None = None) -> _once.AsyncDecorator: ...

    def once(self, name: Name, run: Callable[[Grant], Awaitable[object]] | None = None, *, period: Duration | None = None,
             window: Duration | None = None, at_most_once: bool | None = None, ttl: Duration = 15, wait: Duration | None = None,
             owner: str | None = None, max_stall: Duration | None = None) -> Any:
        """Calls `run` unless a host has finished it in this period, and returns whether it did. Without `run`, it decorates."""
        holding = _Holding(self, lambda _, tenure: _once.Run(tenure, LoopEvent), lambda: _once.begin(
            self._nodes, name, wait, owner, period=period, window=window, at_most_once=at_most_once, ttl=ttl), max_stall)
        if run is None:
            return lambda function: _once.decorate(None, holding._hold, function)
        scopes.reject_generator(run)
        return _once.run_async(holding._hold, run)

    async def enqueue(self, queue: str, payload: Any = None, *, idempotency_key: str | None = None, fence: Fence = None,
                      **options: Any) -> str:
        """Adds a task and returns its ID. `options` are the other arguments of queue.enqueue, such as delay or priority."""
        message = producer.message(queue, options | {"payload": payload})
        with producer.enqueuing(self._middleware, [message]):
            await producer.in_order(self._run, message, producer.enqueue(self._nodes, message, idempotency_key, fence))
        return message.id

    async def enqueue_many(self, queue: str, tasks: Iterable[Mapping[str, Any]], *, idempotency_key: str | None = None,
                           fence: Fence = None) -> list[str]:
        """Adds tasks in as few requests as possible. Each has `payload` and any other arguments of queue.enqueue."""
        messages = [producer.message(queue, task) for task in tasks]
        with producer.enqueuing(self._middleware, messages):
            await self._run(producer.enqueue_many(self._nodes, messages, idempotency_key, fence))
        return [message.id for message in messages]

    async def result(self, queue: str, id: str, *, wait: Duration | None = None) -> Any:
        """Waits for a task and returns its result. Raises TaskFailed, or TimeoutError if `wait` ends first."""
        return await self._run(producer.result(self._nodes, queue, id, wait))

    async def work(self, queue: str | Sequence[str], handler: Callable[[Task], Awaitable[Any]], *, concurrency: int = 1,
                   stop: asyncio.Event | None = None, grace: Duration = 20, ttl: Duration | None = None,
                   worker: str | None = None, on_hung: OnHung = "wait", max_stall: Duration | None = None) -> None:
        """Runs `handler` for each task until `stop` is set. Its result completes the task, and an exception fails it."""
        async def handle(tenure: Tenure) -> Any:
            task = Task(self, tenure)
            with producer.handling(self._middleware, task):
                return await scopes.until_lost(tenure, scopes.awaited(tenure, handler(task)))

        scopes.reject_generator(handler)
        loop = Worker(self._engine, queue, handle, concurrency, worker, ttl, grace, on_hung, max_stall, running_loop())
        await loop.run((stop or asyncio.Event()).wait)

    def member(self, group: str, id: str, *, address: str | None = None, zone: str | None = None, version: str | None = None,
               tags: Sequence[str] | None = None, meta: Any = None, weight: int | None = None, ttl: Duration | None = None,
               on_conflict: OnConflict | None = None, load: Callable[[], float] | None = None,
               health: Callable[[], str] | None = None, rejoin: bool = True, join_later: bool = False,
               max_stall: Duration | None = None) -> _Holding[Member]:
        """Is a member of the group for the block. `load` and `health` are called on the event loop, and must not block.

        With `join_later`, the block starts immediately, and the member joins in the background."""
        async def sample() -> Json:
            return {"load": load() if load else None, "health": health() if health else None}

        def create(_: Client, tenure: Tenure) -> Member:
            member = Member(tenure, LoopEvent, sample, rejoin, stall_limit(max_stall))
            member._client = self
            return member

        return _Holding(self, create, lambda: flows.join(self._nodes, dict(
            group=group, id=id, address=address, zone=zone, version=version, tags=tags, meta=meta, weight=weight, ttl=ttl,
            on_conflict=on_conflict, initial_health=flows.sample_initial_health(health)), join_later), max_stall)

    async def discover(self, group: str, *, tag: str | None = None, version: str | None = None,
                       read_later: bool = False) -> discovery.Discovery:
        """Returns a watched list of the members that should receive traffic. Create it once, and share it.

        With `read_later`, the list starts empty instead of failing if the cluster does not respond within 2 s."""
        query = {"group": group, "tag": tag, "version": version}
        first = await self._run(discovery.read_first(self._nodes, query, read_later))
        return discovery.Discovery(lambda: self._engine, query, first)

    def watch(self, *, prefix: str | None = None, path: str | None = None, types: Sequence[str] | None = None,
              initial: bool = False, since: int | None = None,
              since_time: str | int | datetime | None = None) -> AsyncGenerator[Batch, None]:
        """Yields one revision at a time, without gaps or repeats. This client's next requests wait until it has started."""
        async def start() -> AsyncGenerator[Batch, None]:
            batches = self._engine.streams.watch(self._nodes, Position(prefix, path, types, initial, since, since_time))
            await anext(batches, None)
            return batches

        async def read() -> AsyncGenerator[Batch, None]:
            async with aclosing(await (starting or start())) as batches:
                async for batch in batches:
                    yield batch

        if starting := asyncio.create_task(start()) if asyncio._get_running_loop() else None:
            self._starting_watches.add(starting)
            starting.add_done_callback(self._starting_watches.discard)
        return read()

    async def get(self, key: str | bytes) -> keys.Entry | None:
        """Returns None if the key does not exist."""
        return await self._run(keys.get(self._nodes, key))

    async def entries(self, prefix: str | bytes = "", *, reverse: bool = False) -> list[keys.Entry]:
        """Returns all keys with the prefix, in order."""
        return await self._run(keys.entries(self._nodes, prefix, reverse))

    async def put(self, key: str | bytes, value: str | bytes, *, ttl: Duration | None = None, lease: str | None = None,
                  if_match: int | None = None, if_none_match: bool | None = None, fence: Fence = None,
                  idempotency_key: str | None = None, session: Session | None = None) -> int:
        """Sets a key and returns its new revision."""
        arguments = dict(key=key, value=value, ttl=ttl, lease=lease, if_match=if_match, if_none_match=if_none_match)
        return await self._run(keys.put(self._nodes, arguments, idempotency_key, fence, session._tenure if session else None))

    async def delete(self, key: str | bytes, *, if_match: int | None = None, fence: Fence = None,
                     idempotency_key: str | None = None) -> bool:
        """Returns whether the key existed."""
        return await self._run(keys.delete(self._nodes, key, if_match, idempotency_key, fence))

    async def txn(self, *, if_: Sequence[Mapping[str, Any]] = (), then: Sequence[Mapping[str, Any]] = (),
                  else_: Sequence[Mapping[str, Any]] = (), fence: Fence = None,
                  idempotency_key: str | None = None) -> "types.Txn":
        """Atomically runs `then` if all conditions hold, and `else_` otherwise."""
        result: types.Txn = await self._call("txn", {"if": if_, "then": then, "else": else_}, None, idempotency_key, fence)
        return result
