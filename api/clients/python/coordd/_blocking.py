"""The blocking client. Requests run in the caller's thread; renewals and long-running loops run in one background thread."""

import asyncio
import concurrent.futures
import os
import queue as queues
import threading
import weakref
from collections.abc import Callable, Coroutine, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime
from typing import TYPE_CHECKING, Any

from . import _flows as flows
from . import _keys as keys
from ._calls import BlockingCalls
from ._config import Config, FilePath
from ._engine import Engine
from ._flows import Mode, OnConflict, log
from ._grants import BaseGrant, BaseLock, BaseMember, BaseTask, Fence, Tenure
from ._retry import Flow, Nodes, T
from ._sockets import Sockets
from ._time import Duration
from ._watch import Batch, Position
from ._wire import Json
from ._worker import Worker
from .errors import Lost, Stopped, Unavailable, Unknown

if TYPE_CHECKING:
    from . import types

Grant = BaseGrant[threading.Event]
Member = BaseMember[threading.Event]
OnLost = Callable[[Lost], object]
STOP_POLL = 0.05  # An event loop cannot wait for a threading.Event.


class _Bound(BaseGrant[threading.Event]):
    def __init__(self, client: "Client", tenure: Tenure) -> None:
        super().__init__(tenure, threading.Event)
        self._client = client


class Lock(_Bound, BaseLock[threading.Event]):
    def upgrade(self, *, permits: int | None = None, wait: Duration | None = None) -> None:
        """Makes a shared lock exclusive, or raises the permits of a semaphore. The token changes."""
        self._client._run(flows.change_mode(self._client._nodes, self._tenure, "exclusive", permits, wait))

    def downgrade(self, *, permits: int | None = None) -> None:
        """Makes an exclusive lock shared, or lowers the permits of a semaphore."""
        self._client._run(flows.change_mode(self._client._nodes, self._tenure, "shared", permits, 0))


class Term(_Bound):
    def proclaim(self, value: Any) -> None:
        """Replaces the value that observers of the election see."""
        self._client._run(flows.proclaim(self._client._nodes, self._tenure, value))


class Task(_Bound, BaseTask[threading.Event]):
    def progress(self, value: Any) -> None:
        """Stores a checkpoint, which the next attempt finds in data["progress"]."""
        self._client._run(flows.progress(self._client._nodes, self._tenure, value))


async def _until_set(stop: threading.Event | None) -> None:
    while not (stop and stop.is_set()):
        await asyncio.sleep(STOP_POLL if stop else 3600)


async def _unless_stopped(work: Coroutine[Any, Any, T], stop: threading.Event | None) -> T:
    task, stopped = asyncio.create_task(work), asyncio.create_task(_until_set(stop))
    try:
        await asyncio.wait((task, stopped), return_when=asyncio.FIRST_COMPLETED)
    finally:
        task.cancel()
        stopped.cancel()
        await asyncio.wait([task])
    if task.cancelled():
        raise Stopped("the stop event was set")
    return task.result()


def _serve(loop: asyncio.AbstractEventLoop) -> None:
    loop.run_forever()
    # Cancelling what is left wakes up the threads that wait for it.
    if tasks := asyncio.all_tasks(loop):
        for task in tasks:
            task.cancel()
        loop.run_until_complete(asyncio.wait(tasks))
    loop.close()


def _shut_down(engine: Engine, process: int) -> "concurrent.futures.Future[None] | None":
    if process != os.getpid():
        return None
    closed = asyncio.run_coroutine_threadsafe(engine.close(), engine.loop)
    closed.add_done_callback(lambda _: engine.loop.call_soon_threadsafe(engine.loop.stop))
    return closed


class _Handlers:
    """Runs task handlers. Its threads are daemons, so a handler that hangs cannot prevent the process from exiting."""

    def __init__(self, client: "Client", handler: Callable[[Task], Any]) -> None:
        self._client, self._handler = client, handler
        self._jobs: queues.SimpleQueue[tuple[Task, concurrent.futures.Future[Any]] | None] = queues.SimpleQueue()
        self._threads = self._busy = 0

    async def handle(self, tenure: Tenure) -> Any:
        self._busy += 1
        try:
            if self._busy > self._threads:
                threading.Thread(target=self._work, name="coordd-handler", daemon=True).start()
                self._threads += 1
            future: concurrent.futures.Future[Any] = concurrent.futures.Future()
            future.set_running_or_notify_cancel()
            self._jobs.put((Task(self._client, tenure), future))
            return await asyncio.wrap_future(future)
        finally:
            self._busy -= 1

    def _work(self) -> None:
        while job := self._jobs.get():
            try:
                job[1].set_result(self._handler(job[0]))
            except BaseException as error:  # An asyncio future cannot carry StopIteration, and SystemExit would end the loop.
                plain = isinstance(error, Exception) and not isinstance(error, StopIteration)
                job[1].set_exception(error if plain else RuntimeError(f"the handler raised {error!r}"))
        self._jobs.put(None)

    def close(self) -> None:
        self._jobs.put(None)


class Client(BlockingCalls):
    """A client that any number of threads may share. Arguments that are left out come from the COORDD_* variables."""

    def __init__(self, urls: str | Sequence[str] | None = None, *, token: str | None = None, token_file: FilePath | None = None,
                 ca: FilePath | None = None, cert: FilePath | None = None, key: FilePath | None = None,
                 timeout: Duration = 30) -> None:
        self._nodes = Nodes(Config(urls, token, token_file, ca, cert, key, timeout))
        self._sockets = Sockets(self._nodes.config)
        self._guard = threading.Lock()
        self._started: Engine | None = None
        self._finalizer: Callable[[], Any] = lambda: None
        _clients.add(self)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Signals the grants that are still held, waits briefly for pending cleanup, and closes all connections."""
        with self._guard:
            self._started, closed = None, self._finalizer()
        if closed:
            closed.result()
        self._sockets.close()

    @property
    def _engine(self) -> Engine:
        with self._guard:
            if self._started is None:
                self._started = Engine(self._nodes, asyncio.new_event_loop())
                threading.Thread(target=_serve, args=(self._started.loop,), name="coordd", daemon=True).start()
                self._finalizer = weakref.finalize(self, _shut_down, self._started, os.getpid())
            return self._started

    def _run(self, flow: Flow[T]) -> T:
        return self._sockets.run(flow)

    def _start(self, work: Coroutine[Any, Any, T]) -> "concurrent.futures.Future[T]":
        return asyncio.run_coroutine_threadsafe(work, self._engine.loop)

    def _wait(self, work: Coroutine[Any, Any, T]) -> T:
        future = self._start(work)
        try:
            return future.result()
        except concurrent.futures.CancelledError:
            raise Stopped("the client was closed") from None
        finally:
            future.cancel()

    def _call(self, operation: str, arguments: Mapping[str, Any], timeout: Duration | None = None, key: str | None = None,
              fence: Fence = None) -> Any:
        return self._run(flows.call(self._nodes, operation, arguments, timeout, key, fence))

    def _acquire(self, acquisition: flows.Acquisition, stop: threading.Event | None) -> Tenure:
        if stop:
            if stop.is_set():
                raise Stopped("the stop event was set")
            return self._wait(_unless_stopped(self._engine.acquire(acquisition), stop))
        try:
            return self._run(acquisition.acquire())
        except BaseException:
            if acquisition.needs_undo:
                self._engine.later(acquisition.undo())
            raise

    def _release(self, engine: Engine, tenure: Tenure) -> Lost | None:
        """Ends a scope. Returns the error to raise if the grant ended before the work did."""
        engine.drop(tenure)
        if not tenure.valid():
            if not tenure.inherited:
                self._engine.later(flows.release(self._nodes, tenure))
            return tenure.error()
        tenure.lose("it was released")
        try:
            reason = self._run(flows.release(self._nodes, tenure))
        except BaseException:
            engine.later(flows.release(self._nodes, tenure))
            raise
        return Lost(tenure.error().name, reason) if reason else None

    @contextmanager
    def _holding(self, tenure: Tenure, on_lost: OnLost | None) -> Iterator[None]:
        engine, active = self._engine, True

        def notify() -> None:
            if on_lost and active and not tenure.inherited:  # A slow callback must not delay the renewals of other grants.
                threading.Thread(target=on_lost, args=(tenure.error(),), name="coordd-on-lost", daemon=True).start()

        try:
            tenure.listen(notify)
            engine.keep(tenure)
            tenure.check()
            yield
        finally:
            active = False
            lost = self._release(engine, tenure)
        if lost:
            raise lost

    @contextmanager
    def lock(self, name: str | Sequence[str], *, ttl: Duration = 15, wait: Duration | None = None, mode: Mode | None = None,
             limit: int | None = None, permits: int | None = None, any: bool | None = None, owner: str | None = None,
             priority: int | None = None, delay: Duration | None = None, max_hold: Duration | None = None, meta: Any = None,
             on_conflict: OnConflict | None = None, on_lost: OnLost | None = None,
             stop: threading.Event | None = None) -> Iterator[Lock]:
        """Holds a lock, or all locks of a list, for the `with` block. Raises Held if `wait` ends first; None waits forever."""
        tenure = self._acquire(flows.lock(
            self._nodes, name, wait, ttl=ttl, mode=mode, limit=limit, permits=permits, any=any, owner=owner, priority=priority,
            delay=delay, max_hold=max_hold, meta=meta, on_conflict=on_conflict), stop)
        with self._holding(tenure, on_lost):
            yield Lock(self, tenure)

    @contextmanager
    def campaign(self, name: str, *, value: Any = None, candidate: str | None = None, ttl: Duration = 15,
                 wait: Duration | None = None, priority: int | None = None, ask_to_yield: bool | None = None,
                 preempt: bool | None = None, max_hold: Duration | None = None, on_conflict: OnConflict | None = None,
                 on_lost: OnLost | None = None, stop: threading.Event | None = None) -> Iterator[Term]:
        """Leads for one term, which is the `with` block.

        `ask_to_yield` asks a leader of lower priority to resign. `preempt` displaces that leader while it is still working.
        """
        tenure = self._acquire(flows.campaign(
            self._nodes, name, wait, value=value, candidate=candidate, ttl=ttl, priority=priority, preempt=preempt,
            ask_to_yield=ask_to_yield, max_hold=max_hold, on_conflict=on_conflict), stop)
        with self._holding(tenure, on_lost):
            yield Term(self, tenure)

    def lead(self, name: str, run: Callable[[Term], object], *, value: Any = None, candidate: str | None = None,
             ttl: Duration = 15, priority: int | None = None, ask_to_yield: bool | None = None, preempt: bool | None = None,
             max_hold: Duration | None = None, on_conflict: OnConflict | None = None, on_lost: OnLost | None = None,
             stop: threading.Event | None = None) -> None:
        """Calls `run` in each term. Returns when `stop` is set, or when `run` returns without having been asked to."""
        async def end_at_stop(term: Term) -> None:
            await _until_set(stop)
            term._tenure.lose("the stop event was set")

        pause = stop or threading.Event()
        while not pause.is_set():
            term = None
            try:
                with self.campaign(name, value=value, candidate=candidate, ttl=ttl, priority=priority, preempt=preempt,
                                   ask_to_yield=ask_to_yield, max_hold=max_hold, on_conflict=on_conflict, on_lost=on_lost,
                                   stop=stop) as term:
                    on_conflict = None
                    watcher = self._start(end_at_stop(term))
                    try:
                        run(term)
                    except Exception:
                        if term._tenure.valid():
                            raise
                        log.debug("the leader function of %r failed after its term had ended", name, exc_info=True)
                    finally:
                        watcher.cancel()
                    finished = not term.yield_requested.is_set()
                if finished:
                    return
            except (Lost, Stopped, Unavailable, Unknown) as error:
                if term and not (isinstance(error, Lost) and error.name == term._tenure.error().name):
                    raise
                if isinstance(error, Stopped) or self._started is None and term:
                    return
                if not pause.is_set():
                    log.warning("campaigning for %r again: %s", name, error)
                pause.wait(0 if term else 1)

    def enqueue(self, queue: str, payload: Any = None, *, idempotency_key: str | None = None, fence: Fence = None,
                **options: Any) -> str:
        """Adds a task and returns its ID. `options` are the other arguments of queue.enqueue, such as delay or priority."""
        task = self._call("queue.enqueue", options | {"queue": queue, "payload": payload}, None, idempotency_key, fence)
        return str(task["id"])

    def work(self, queue: str, handler: Callable[[Task], Any], *, concurrency: int = 1, stop: threading.Event | None = None,
             grace: Duration = 20, ttl: Duration | None = None, worker: str | None = None) -> None:
        """Runs `handler` for each task until `stop` is set. Its result completes the task, and an exception fails it."""
        handlers = _Handlers(self, handler)
        loop = Worker(self._engine, queue, handlers.handle, concurrency, worker, ttl, grace)
        try:
            self._wait(loop.run(lambda: _until_set(stop)))
        finally:
            handlers.close()

    @contextmanager
    def member(self, group: str, id: str, *, address: str | None = None, zone: str | None = None, version: str | None = None,
               tags: Sequence[str] | None = None, meta: Any = None, weight: int | None = None, ttl: Duration | None = None,
               on_conflict: OnConflict | None = None, load: Callable[[], float] | None = None,
               health: Callable[[], str] | None = None, rejoin: bool = True) -> Iterator[Member]:
        """Is a member of the group for the `with` block. `load` and `health` are called in a background thread.

        `health` is also called once in the caller's thread, before the member joins."""
        def sample() -> Json:
            return {"load": load() if load else None, "health": health() if health else None}

        async def leave() -> None:
            upkeep.cancel()

        engine = self._engine
        tenure = self._acquire(flows.join(self._nodes, dict(
            group=group, id=id, address=address, zone=zone, version=version, tags=tags, meta=meta, weight=weight, ttl=ttl,
            on_conflict=on_conflict, initial_health=flows.sample_initial_health(health))), None)
        member = BaseMember(tenure, threading.Event)
        if not rejoin:
            tenure.listen(member.lost.set)
        upkeep = self._start(engine.stay_member(member, lambda: asyncio.to_thread(sample), rejoin))
        try:
            engine.keep(tenure)
            yield member
        finally:
            if not tenure.inherited and engine is self._started:
                self._wait(leave())  # After this, no new membership can replace the current one.
            ended = member.lost.is_set()
            lost = self._release(engine, member.current._tenure)
            member.lost.set()
        if lost and (ended or not rejoin):
            raise lost

    def watch(self, *, prefix: str | None = None, path: str | None = None, types: Sequence[str] | None = None,
              initial: bool = False, since: int | None = None, since_time: str | int | datetime | None = None,
              stop: threading.Event | None = None) -> Generator[Batch, None, None]:
        """Yields one revision at a time, without gaps or repeats, until `stop` is set."""
        engine = self._engine
        batches = engine.streams.watch(self._nodes, Position(prefix, path, types, initial, since, since_time))

        async def next_batch() -> Batch:
            return await anext(batches)

        async def close() -> None:
            while batches.ag_running:
                await asyncio.sleep(0)
            await batches.aclose()

        try:
            while not (stop and stop.is_set()):
                yield self._wait(_unless_stopped(next_batch(), stop) if stop else next_batch())
        except Stopped:
            return
        finally:
            if engine is self._started:
                asyncio.run_coroutine_threadsafe(close(), engine.loop)

    def get(self, key: str | bytes) -> keys.Entry | None:
        """Returns None if the key does not exist."""
        return self._run(keys.get(self._nodes, key))

    def entries(self, prefix: str | bytes = "", *, reverse: bool = False) -> list[keys.Entry]:
        """Returns all keys with the prefix, in order."""
        return self._run(keys.entries(self._nodes, prefix, reverse))

    def put(self, key: str | bytes, value: str | bytes, *, ttl: Duration | None = None, lease: str | None = None,
            if_match: int | None = None, if_none_match: bool | None = None, fence: Fence = None,
            idempotency_key: str | None = None) -> int:
        """Sets a key and returns its new revision."""
        arguments = dict(key=key, value=value, ttl=ttl, lease=lease, if_match=if_match, if_none_match=if_none_match)
        return int(self._call("kv.put", arguments, None, idempotency_key, fence)["revision"])

    def delete(self, key: str | bytes, *, if_match: int | None = None, fence: Fence = None,
               idempotency_key: str | None = None) -> bool:
        """Returns whether the key existed."""
        return self._run(keys.delete(self._nodes, key, if_match, idempotency_key, fence))

    def txn(self, *, if_: Sequence[Mapping[str, Any]] = (), then: Sequence[Mapping[str, Any]] = (),
            else_: Sequence[Mapping[str, Any]] = (), fence: Fence = None, idempotency_key: str | None = None) -> "types.Txn":
        """Atomically runs `then` if all conditions hold, and `else_` otherwise."""
        result: types.Txn = self._call("txn", {"if": if_, "then": then, "else": else_}, None, idempotency_key, fence)
        return result


_clients: "weakref.WeakSet[Client]" = weakref.WeakSet()
_inherited: list[Engine] = []  # Destroying these would remove the parent's sockets from the epoll instance that both share.


def _after_fork() -> None:
    """The child has no background thread, and must neither use the parent's connections nor release its grants."""
    Tenure.after_fork()
    for client in _clients:
        client._guard = threading.Lock()
        client._sockets.close()
        if engine := client._started:
            client._started = None
            _inherited.append(engine)
            for tenure in engine.tenures.copy():
                if tenure.kind != "member":
                    tenure.valid()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
