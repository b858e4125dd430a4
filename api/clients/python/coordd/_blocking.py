"""The blocking client. Requests run in the caller's thread; renewals and long-running loops run in one background thread."""

import asyncio
import threading
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, closing, contextmanager
from datetime import datetime
from typing import TYPE_CHECKING, Any, Generic, TypeVar, overload

from . import _background as background
from . import _discovery as discovery
from . import _flows as flows
from . import _forks as forks
from . import _keys as keys
from . import _once
from . import _producer as producer
from . import _scopes as scopes
from . import _sessions as sessions
from . import _threads as threads
from . import _uwsgi as uwsgi
from ._calls import BlockingCalls
from ._config import Config, FilePath
from ._consumer import Consumer
from ._engine import Engine
from ._flows import Mode, OnConflict
from ._grants import ABANDONED, BaseGrant, BaseLock, BaseSession, BaseTask, Block, Fence, Name, Tenure
from ._members import Membership
from ._retry import Flow, Nodes, T
from ._signals import guarded, reraise_signal, tracked_exit
from ._sockets import Sockets
from ._threads import log
from ._time import Duration, stall_limit
from ._watch import Batch, Position
from ._wire import Json
from ._worker import OnHung, Worker, elsewhere
from .errors import Lost, Stopped, Unavailable, Unknown

if TYPE_CHECKING:
    from . import types

Grant = BaseGrant[threading.Event]
OnLost = Callable[[Lost], object]
_clients: "weakref.WeakSet[Client]" = weakref.WeakSet()  # The test fixture closes them.


class _Bound(BaseGrant[threading.Event]):
    def __init__(self, client: "Client", tenure: Tenure) -> None:
        super().__init__(tenure, threads.event)
        self._client = client


class _Releasable(_Bound, scopes.Scoped):
    def release(self) -> None:
        """Releases what `acquire` has returned. Raises Lost if it had ended before. A second call does nothing."""
        self._client._run(self._end(None))


G = TypeVar("G", bound=scopes.Scoped)
F = TypeVar("F", bound=Callable[..., Any])


class Lock(_Releasable, BaseLock[threading.Event]):
    def upgrade(self, *, permits: int | None = None, wait: Duration | None = None) -> None:
        """Makes a shared lock exclusive, or raises the permits of a semaphore. The token changes."""
        self._client._run(flows.change_mode(self._client._nodes, self._tenure, "exclusive", permits, wait))

    def downgrade(self, *, permits: int | None = None) -> None:
        """Makes an exclusive lock shared, or lowers the permits of a semaphore."""
        self._client._run(flows.change_mode(self._client._nodes, self._tenure, "shared", permits, 0))


class Session(_Releasable, BaseSession[threading.Event]):
    """Pass it to `lock` and `put` as `session`."""


class Term(_Releasable):
    def proclaim(self, value: Any) -> None:
        """Replaces the value that observers of the election see."""
        self._client._run(flows.proclaim(self._client._nodes, self._tenure, value))


class Member(Membership[threading.Event]):
    _client: "Client"

    def drain(self, wait: Duration = 2) -> None:
        """Stops new traffic before a shutdown, and gives callers `wait` to notice. Keep accepting requests until it returns.

        The member never joins again. If the cluster is unreachable, this logs a warning."""
        self._client._run(self._drain(wait))


class Task(_Bound, BaseTask[threading.Event]):
    def progress(self, value: Any) -> None:
        """Stores a checkpoint, which the next attempt finds in data["progress"]."""
        self._client._run(flows.progress(self._client._nodes, self._tenure, value))

    async def aprogress(self, value: Any) -> None:
        """Like `progress`, for a named task that is a coroutine function. It does not block the event loop."""
        await self._client._run_async(flows.progress(self._client._nodes, self._tenure, value))


class _Holding(Generic[G]):
    """A grant that has yet to be acquired: by `with`, by `acquire`, or by calling a function that it decorates."""

    _block: Block | None = None

    def __init__(self, client: "Client", kind: Callable[["Client", Tenure], G], prepare: Callable[[], flows.Acquisition],
                 on_lost: OnLost | None, stop: threading.Event | None, max_stall: Duration | None) -> None:
        if on_lost:
            scopes.require_blocking(on_lost)
        self._client, self._kind, self._prepare, self._on_lost, self._stop = client, kind, prepare, on_lost, stop
        self._max_stall, self._entered = stall_limit(max_stall), False
        self._acquired: scopes.Acquired[G] = scopes.Acquired()

    def __call__(self, function: F) -> F:
        """As a decorator, it acquires a new grant for each call of a function, coroutine function or generator."""
        decorated: F = scopes.decorate(function, self._copy, self._hold_async)
        return decorated

    def _copy(self) -> "_Holding[G]":
        return _Holding(self._client, self._kind, self._prepare, self._on_lost, self._stop, self._max_stall)

    def _keep(self, engine: Engine, tenure: Tenure, home: threads.Post | None, block: Block | None) -> G:
        def notify() -> None:
            if grant._engine and not tenure.inherited and tenure.code != ABANDONED:  # A slow callback must not delay renewals.
                post(lambda: threading.Thread(target=self._on_lost, args=(tenure.error(),), daemon=True).start())

        engine.keep(tenure, self._max_stall, home, block)
        self._client._rest()
        grant = self._kind(self._client, tenure)
        grant._begin(engine)
        if self._on_lost:
            post = threads.poster()
            tenure.listen(notify)
        return grant

    def _take(self, block: Block | None, holder: object = None) -> G:
        engine, acquisition = self._client._engine, self._prepare()
        try:
            if self._stop:
                tenure = background.wait(engine.loop, self._acquire_remotely(engine, acquisition))
            else:
                tenure = self._client._run(acquisition.acquire())
            grant = self._keep(engine, tenure, threads.hub(), block)
            if grant._tenure.valid():
                return self._acquired.add(holder, grant) if holder else grant
        except BaseException:
            self._undo(engine, acquisition)
            raise
        self._client._run(grant._end(None))
        raise tenure.error()

    async def _acquire_remotely(self, engine: Engine, acquisition: flows.Acquisition) -> Tenure:
        return await background.unless_stopped(engine.streams.run(acquisition.acquire()), self._stop)

    def _undo(self, engine: Engine, acquisition: flows.Acquisition) -> None:
        if engine is self._client._started:
            engine.undo(acquisition)
        elif flow := acquisition.abandon():
            self._client._engine.later(flow)

    @asynccontextmanager
    async def _hold_async(self) -> AsyncIterator[G]:
        engine, acquisition, failure = self._client._engine, self._prepare(), None
        try:
            tenure = await background.await_(engine.loop, self._acquire_remotely(engine, acquisition))
            grant = self._keep(engine, tenure, threads.running_loop(), None)
        except BaseException:
            self._undo(engine, acquisition)
            raise
        try:
            grant._tenure.check()
            yield grant
        except BaseException as error:
            failure = error
            raise
        finally:
            try:
                await self._client._run_async(grant._end(failure))
            finally:
                engine.abandon_if_kept(tenure)

    def acquire(self) -> G:
        """Holds the grant, and renews it, until `release`."""
        grant = self._take(None, threading.current_thread())
        if uwsgi.in_threadless_master():
            log.warning(uwsgi.KEPT_IN_MASTER, grant._tenure.name)
        return grant

    def release(self) -> None:
        """Releases the grant that this thread has acquired. Another thread must call `release` on the grant itself."""
        self._client._run(self._acquired.latest(threading.current_thread())._end(None))

    def _enter_once(self) -> None:
        if self._entered:
            raise RuntimeError(scopes.ENTERED_TWICE)
        self._entered = True

    async def __aenter__(self) -> G:
        """Waits without blocking the event loop. A loss cancels the block, unless the block has released the grant."""
        self._enter_once()
        self._stack = AsyncExitStack()
        grant = await self._stack.enter_async_context(self._hold_async())
        scope = self._stack.enter_context(scopes.CancelScope(grant._tenure.error))
        grant._tenure.listen(lambda: scope.cancel() if grant._engine else None)
        return grant

    async def __aexit__(self, *failure: Any) -> None:
        await self._stack.__aexit__(*failure)

    def __enter__(self) -> G:
        self._enter_once()
        self._grant = self._take(self._block if self._block and self._block() else None)
        return self._grant

    @tracked_exit
    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        self._client._run(self._grant._end(error))


class Client(BlockingCalls):
    """A client that any number of threads may share. Arguments that are left out come from the COORDD_* variables."""

    def __init__(self, urls: str | Sequence[str] | None = None, *, token: str | None = None, token_file: FilePath | None = None,
                 ca: FilePath | None = None, cert: FilePath | None = None, key: FilePath | None = None,
                 timeout: Duration = 30, middleware: Sequence[producer.Middleware] = (), standby: bool | None = None,
                 spread: bool | None = None) -> None:
        self._middleware = tuple(middleware)
        self._nodes = Nodes(Config(urls, token, token_file, ca, cert, key, timeout, standby, spread))
        self._sockets = Sockets(self._nodes)
        self._guard = threads.native_lock()
        self._started: Engine | None = None
        forks.track(self)
        _clients.add(self)

    def _after_fork(self) -> None:
        self._guard, self._started = threads.native_lock(), None
        self._sockets.close()
        self._sockets = Sockets(self._nodes)  # The parent's threads never return their turns here.

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends all waits, signals the grants that are still held, waits briefly for cleanup, and closes all connections."""
        self._nodes.closings += 1
        engine = self._detach_engine()
        self._sockets.end_waits()
        if engine:
            closed = threads.event()
            background.stop_engine(engine, closed.set)
            closed.wait()
        self._sockets.close()

    @guarded
    def _detach_engine(self) -> Engine | None:
        engine, self._started = self._started, None
        return engine if engine and self._finalizer.detach() else None

    @property
    def _engine(self) -> Engine:
        forks.generation()
        if engine := self._started:
            return engine
        threads.poster()  # Its first call can switch greenlets, which must not happen under a native lock.
        return self._start_engine()

    @guarded
    def _start_engine(self) -> Engine:
        if self._started is None:
            engine = Engine(self._nodes, background.start_loop("coordd"))
            self._finalizer: weakref.finalize = weakref.finalize(self, background.stop_engine, engine)
            self._finalizer.atexit = False  # The application's exit handlers may still need the engine.
            self._started = engine
        return self._started

    def _run(self, flow: Flow[T]) -> T:
        forks.generation()
        try:
            return self._sockets.run(flow)
        finally:
            self._rest()

    def _rest(self) -> None:
        if self._started and uwsgi.in_threadless_master() and threading.current_thread() is threading.main_thread():
            background.rest(self._started)

    async def _run_async(self, flow: Flow[T]) -> T:
        engine = self._engine
        return await background.await_(engine.loop, engine.streams.run(flow))

    def _call(self, operation: str, arguments: Mapping[str, Any], timeout: Duration | None = None, key: str | None = None,
              fence: Fence = None) -> Any:
        return self._run(flows.call(self._nodes, operation, arguments, timeout, key, fence))

    def session(self, *, ttl: Duration = 15, owner: str | None = None, meta: Any = None,
                on_lost: OnLost | None = None, max_stall: Duration | None = None) -> _Holding[Session]:
        """Renews one lease for the `with` block. The locks and keys that are attached to it end with it."""
        return _Holding(self, Session, lambda: sessions.create(self._nodes, ttl, owner, meta), on_lost, None, max_stall)

    def lock(self, name: Name | Sequence[Name], *, ttl: Duration = 15, wait: Duration | None = None, mode: Mode | None = None,
             limit: int | None = None, permits: int | None = None, any: bool | None = None, owner: str | None = None,
             priority: int | None = None, delay: Duration | None = None, max_hold: Duration | None = None, meta: Any = None,
             on_conflict: OnConflict | None = None, on_lost: OnLost | None = None,
             stop: threading.Event | None = None, session: Session | None = None,
             max_stall: Duration | None = None) -> _Holding[Lock]:
        """Holds a lock, or all locks of a list, for the `with` block. Raises Held if `wait` ends first; None waits forever."""
        return _Holding(self, Lock, lambda: sessions.lock(
            session, self._nodes, name, wait, ttl=ttl, mode=mode, limit=limit, permits=permits, any=any, owner=owner,
            priority=priority, delay=delay, max_hold=max_hold, meta=meta, on_conflict=on_conflict), on_lost, stop, max_stall)

    def campaign(self, name: Name, *, value: Any = None, candidate: str | None = None, ttl: Duration = 15,
                 wait: Duration | None = None, priority: int | None = None, ask_to_yield: bool | None = None,
                 preempt: bool | None = None, max_hold: Duration | None = None, on_conflict: OnConflict | None = None,
                 on_lost: OnLost | None = None, stop: threading.Event | None = None,
                 max_stall: Duration | None = None, assume_dead: bool | None = None) -> _Holding[Term]:
        """Leads for one term, which is the `with` block.

        `ask_to_yield` asks a leader of lower priority to resign, and `preempt` ends that leader's term. Both wait until the
        leader has stopped, unless `preempt` is combined with `assume_dead`.
        """
        return _Holding(self, Term, lambda: flows.campaign(
            self._nodes, name, wait, value=value, candidate=candidate, ttl=ttl, priority=priority, preempt=preempt,
            assume_dead=assume_dead, ask_to_yield=ask_to_yield, max_hold=max_hold, on_conflict=on_conflict),
            on_lost, stop, max_stall)

    def lead(self, name: Name, run: Callable[[Term], object], *, value: Any = None, candidate: str | None = None,
             ttl: Duration = 15, priority: int | None = None, ask_to_yield: bool | None = None, preempt: bool | None = None,
             max_hold: Duration | None = None, on_conflict: OnConflict | None = None, on_lost: OnLost | None = None,
             stop: threading.Event | None = None, max_stall: Duration | None = None, assume_dead: bool | None = None) -> None:
        """Calls `run` in each term. Returns when `stop` is set, or when `run` returns without having been asked to."""
        async def end_at_stop(term: Term) -> None:
            await background.until_set(stop)
            term._tenure.interrupt("the stop event was set")

        scopes.require_blocking(run)
        engine, pause = self._engine, stop or threading.Event()
        while not pause.is_set() and engine is self._started:
            term = None
            try:
                with self.campaign(name, value=value, candidate=candidate, ttl=ttl, priority=priority, preempt=preempt,
                                   ask_to_yield=ask_to_yield, max_hold=max_hold, on_conflict=on_conflict, on_lost=on_lost,
                                   stop=stop, max_stall=max_stall, assume_dead=assume_dead) as term:
                    on_conflict = None
                    watcher = background.Remote(engine.loop, end_at_stop(term))
                    term._tenure.listen(watcher.cancel)
                    watcher.start()
                    try:
                        scopes.completed(term._tenure, scopes.started(run(term)))
                    except Exception as failure:
                        reraise_signal()
                        if term._tenure.valid() and not term.lost.is_set():
                            raise
                        if not isinstance(failure, Lost):
                            log.warning("the leader function of %r failed after its stop signal", name, exc_info=True)
                    finished = not term.yield_requested.is_set()
                if finished:
                    return
            except (Lost, Stopped, Unavailable, Unknown) as error:
                if term and not (isinstance(error, Lost) and error.name == term._tenure.error().name):
                    raise
                if isinstance(error, Stopped) or engine is not self._started:
                    return
                log.warning("while stopping to lead %r: %s" if pause.is_set() else "campaigning for %r again: %s", name, error)
                pause.wait(0 if term else 1)

    @overload
    def once(self, name: Name, run: Callable[[Grant], object], *, period: Duration | None = None,
             window: Duration | None = None, at_most_once: bool | None = None, ttl: Duration = 15, wait: Duration | None = None,
             owner: str | None = None, on_lost: OnLost | None = None, stop: threading.Event | None = None,
             max_stall: Duration | None = None) -> bool: ...

    @overload
    def once(self, name: Name, *, period: Duration | None = None,
             window: Duration | None = None, at_most_once: bool | None = None, ttl: Duration = 15, wait: Duration | None = None,
             owner: str | None = None, on_lost: OnLost | None = None, stop: threading.Event | None = None,
             max_stall: Duration | None = None) -> _once.Decorator: ...

    def once(self, name: Name, run: Callable[[Grant], object] | None = None, *, period: Duration | None = None,
             window: Duration | None = None, at_most_once: bool | None = None, ttl: Duration = 15, wait: Duration | None = None,
             owner: str | None = None, on_lost: OnLost | None = None, stop: threading.Event | None = None,
             max_stall: Duration | None = None) -> Any:
        """Calls `run` unless a host has finished it in this period, and returns whether it did. Without `run`, it decorates."""
        holding = _Holding(self, lambda _, tenure: _once.Run(tenure, threads.event), lambda: _once.begin(
            self._nodes, name, wait, owner, period=period, window=window, at_most_once=at_most_once, ttl=ttl),
            on_lost, stop, max_stall)
        if run is None:
            return lambda function: _once.decorate(holding._copy, holding._hold_async, function)
        scopes.require_blocking(run)
        return _once.run(holding._copy, run)

    def enqueue(self, queue: str, payload: Any = None, *, idempotency_key: str | None = None, fence: Fence = None,
                **options: Any) -> str:
        """Adds a task and returns its ID. `options` are the other arguments of queue.enqueue, such as delay or priority."""
        message = producer.message(queue, options | {"payload": payload})
        with producer.enqueuing(self._middleware, [message]):
            self._run(producer.enqueue(self._nodes, message, idempotency_key, fence))
        return message.id

    def enqueue_many(self, queue: str, tasks: Iterable[Mapping[str, Any]], *, idempotency_key: str | None = None,
                     fence: Fence = None) -> list[str]:
        """Adds tasks in as few requests as possible. Each has `payload` and any other arguments of queue.enqueue."""
        messages = [producer.message(queue, task) for task in tasks]
        with producer.enqueuing(self._middleware, messages):
            self._run(producer.enqueue_many(self._nodes, messages, idempotency_key, fence))
        return [message.id for message in messages]

    def result(self, queue: str, id: str, *, wait: Duration | None = None) -> Any:
        """Waits for a task and returns its result. Raises TaskFailed, or TimeoutError if `wait` ends first."""
        return self._run(producer.result(self._nodes, queue, id, wait))

    def _handle(self, handler: Callable[[Task], Any], tenure: Tenure) -> Any:
        task = Task(self, tenure)
        with producer.handling(self._middleware, task):
            task.check()
            return scopes.completed(tenure, handler(task))

    @contextmanager
    def _in_threads(self, handler: Callable[[Task], Any]) -> Iterator[Callable[[Tenure], Awaitable[Any]]]:
        with closing(threads.Pool()) as pool:
            yield lambda tenure: elsewhere(pool.run(lambda: self._handle(handler, tenure)))

    def work(self, queue: str | Sequence[str], handler: Callable[[Task], Any], *, concurrency: int = 1,
             stop: threading.Event | None = None, grace: Duration = 20, ttl: Duration | None = None, worker: str | None = None,
             on_hung: OnHung = "wait", max_stall: Duration | None = None) -> None:
        """Runs `handler` for each task until `stop` is set. Its result completes the task, and an exception fails it."""
        scopes.require_blocking(handler)
        engine = self._engine
        with self._in_threads(handler) as handle:
            loop = Worker(engine, queue, handle, concurrency, worker, ttl, grace, on_hung, max_stall, threads.hub())
            background.wait(engine.loop, loop.run(lambda: background.until_set(stop)))

    def consume(self, queue: str | Sequence[str], on_task: Callable[[Task], object], *, on_error: Callable[[Exception], object],
                prefetch: int = 1, ttl: Duration | None = None, worker: str | None = None,
                max_stall: Duration | None = None) -> Consumer:
        """Holds up to `prefetch` tasks, and passes each to `on_task`. The callbacks run in the background and must not block.

        `on_error` gets Lost for each lost task. Any other error has ended the consumer. The middleware is not called."""
        scopes.require_blocking(on_task)
        return Consumer(self._engine, queue, lambda tenure: on_task(Task(self, tenure)), on_error, prefetch, ttl, worker,
                        max_stall)

    def member(self, group: str, id: str, *, address: str | None = None, zone: str | None = None, version: str | None = None,
               tags: Sequence[str] | None = None, meta: Any = None, weight: int | None = None, ttl: Duration | None = None,
               on_conflict: OnConflict | None = None, load: Callable[[], float] | None = None,
               health: Callable[[], str] | None = None, rejoin: bool = True, join_later: bool = False,
               max_stall: Duration | None = None) -> _Holding[Member]:
        """Is a member of the group for the `with` block. `load` and `health` are called in a background thread.

        `health` is also called once in the caller's thread, before the member joins.
        With `join_later`, the block starts immediately, and the member joins in the background."""
        def create(_: Client, tenure: Tenure) -> Member:
            def sample() -> Json:
                with busy:  # A function that hangs is not called again for the next membership.
                    return {"load": load() if load else None, "health": health() if health else None}

            pool, busy = threads.Pool(), threading.Lock()
            member = Member(tenure, threads.event, lambda: pool.run(sample), rejoin, stall_limit(max_stall))
            member._client = self
            member._tenure.listen(pool.close)
            return member

        return _Holding(self, create, lambda: flows.join(self._nodes, dict(
            group=group, id=id, address=address, zone=zone, version=version, tags=tags, meta=meta, weight=weight, ttl=ttl,
            on_conflict=on_conflict, initial_health=flows.sample_initial_health(health)), join_later), None, None, max_stall)

    def discover(self, group: str, *, tag: str | None = None, version: str | None = None,
                 read_later: bool = False) -> discovery.Discovery:
        """Returns a watched list of the members that should receive traffic. Create it once, and share it.

        With `read_later`, the list starts empty instead of failing if the cluster does not respond within 2 s."""
        query = {"group": group, "tag": tag, "version": version}
        first = self._run(discovery.read_first(self._nodes, query, read_later))
        found = discovery.Discovery(lambda: self._engine, query, first)
        self._rest()
        return found

    def watch(self, *, prefix: str | None = None, path: str | None = None, types: Sequence[str] | None = None,
              initial: bool = False, since: int | None = None, since_time: str | int | datetime | None = None,
              stop: threading.Event | None = None) -> Generator[Batch, None, None]:
        """Yields one revision at a time, without gaps or repeats, until `stop` is set."""
        batches = self._watch(Position(prefix, path, types, initial, since, since_time), stop)
        next(batches, None)
        return batches

    def _watch(self, position: Position, stop: threading.Event | None) -> Generator[Batch, None, None]:
        engine = self._engine
        batches = engine.streams.watch(self._nodes, position)

        async def next_batch() -> Batch:
            return await anext(batches)

        def read() -> Batch:
            batch = background.wait(engine.loop, background.unless_stopped(next_batch(), stop) if stop else next_batch())
            self._rest()
            return batch

        async def close() -> None:
            while batches.ag_running:
                await asyncio.sleep(0)
            await batches.aclose()

        try:
            while not (stop and stop.is_set()):
                if engine.inherited:  # A forked child continues from the same position with its own stream.
                    engine = self._engine
                    batches = engine.streams.watch(self._nodes, position)
                    read()  # The first item only reports the start.
                yield read()
        except (Stopped, StopAsyncIteration):
            return
        finally:
            if not engine.inherited and engine is self._started:
                background.Remote(engine.loop, close()).start()
                self._rest()

    def get(self, key: str | bytes) -> keys.Entry | None:
        """Returns None if the key does not exist."""
        return self._run(keys.get(self._nodes, key))

    def entries(self, prefix: str | bytes = "", *, reverse: bool = False) -> list[keys.Entry]:
        """Returns all keys with the prefix, in order."""
        return self._run(keys.entries(self._nodes, prefix, reverse))

    def put(self, key: str | bytes, value: str | bytes, *, ttl: Duration | None = None, lease: str | None = None,
            if_match: int | None = None, if_none_match: bool | None = None, fence: Fence = None,
            idempotency_key: str | None = None, session: Session | None = None) -> int:
        """Sets a key and returns its new revision."""
        arguments = dict(key=key, value=value, ttl=ttl, lease=lease, if_match=if_match, if_none_match=if_none_match)
        return self._run(keys.put(self._nodes, arguments, idempotency_key, fence, session._tenure if session else None))

    def delete(self, key: str | bytes, *, if_match: int | None = None, fence: Fence = None,
               idempotency_key: str | None = None) -> bool:
        """Returns whether the key existed."""
        return self._run(keys.delete(self._nodes, key, if_match, idempotency_key, fence))

    def txn(self, *, if_: Sequence[Mapping[str, Any]] = (), then: Sequence[Mapping[str, Any]] = (),
            else_: Sequence[Mapping[str, Any]] = (), fence: Fence = None, idempotency_key: str | None = None) -> "types.Txn":
        """Atomically runs `then` if all conditions hold, and `else_` otherwise."""
        result: types.Txn = self._call("txn", {"if": if_, "then": then, "else": else_}, None, idempotency_key, fence)
        return result
