"""Background work on an event loop: renewals, stop signals, cleanup and memberships.

The blocking client runs it on a loop in one background thread. The asyncio client runs it on the caller's loop, except for the
renewals and stop signals, which the application must not be able to delay.
"""

import asyncio
import functools
import math
import weakref
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Any, ClassVar

from . import _flows as flows
from ._grants import BaseMember, Tenure
from ._retry import KEY_RETENTION, Flow, Nodes
from ._standby import Slot, standby
from ._streams import Streams
from ._switching import switching
from ._threads import log, post_to
from ._time import now
from ._wire import Json
from .errors import Error, Lost, Refused

CONCURRENT_RENEWALS = CONCURRENT_CLEANUPS = 16
TICK_LIMIT = 1.0  # The loop's clock stops during a suspend. Regular ticks also spare most new grants a wakeup of the loop.
LAG_LIMIT = 0.01  # A tick that is later than this suggests competition for the interpreter lock.
TICK_PAUSE = 50e-6  # A tick scans all grants, so renewals wait this long per grant for the next one, and at most TTL/50.
CLOSE_LIMIT = 5.0


def _hurry(tenures: list[Tenure]) -> AbstractContextManager[None]:
    return switching.fast() if any(tenure.lag for tenure in tenures) else nullcontext()


def _publish_position(slot: Slot, settings: Json, position: int) -> None:
    standby.update(slot, (settings, position), math.inf)


class Engine:
    """`keep`, `drop`, `later` and `end_scope` may be called from any thread, and everything else only on the loop."""

    instances: "ClassVar[weakref.WeakSet[Engine]]" = weakref.WeakSet()  # The test fixture finds the grants here.

    def __init__(self, nodes: Nodes, loop: asyncio.AbstractEventLoop, renewal_loop: asyncio.AbstractEventLoop | None = None):
        self.nodes, self.loop = nodes, loop
        self.renewal_loop = renewal_loop or loop  # It runs `_tick` and everything that `_tick` starts.
        self.streams = Streams(nodes, loop)
        self._renewal_streams = Streams(nodes, self.renewal_loop)
        self._reserving: set[asyncio.Task[Any]] = set()
        self.tenures: set[Tenure] = set()
        self._renewals: set[asyncio.Task[Any]] = set()
        self._due: deque[list[Tenure]] = deque()  # Renewals that wait for a connection, the most urgent first.
        self._cleanups: set[asyncio.Task[Any]] = set()
        self._cleanup_slots = asyncio.Semaphore(CONCURRENT_CLEANUPS)
        self._timer: asyncio.TimerHandle | None = None
        self._next_tick = math.inf
        self._settings: list[Slot] = []  # Threads that get their first grants concurrently may each add a slot.
        self._settings_reference = 0
        self.closed = False
        Engine.instances.add(self)

    def keep(self, tenure: Tenure) -> None:
        self.tenures.add(tenure)
        if not self.nodes.config.standby or Nodes.redirect:
            tenure.no_standby = "the standby is turned off"
        elif self._settings_reference or self._publish_settings(tenure):
            tenure.enlist(self._settings_reference)
        if self.closed:
            self._lose_all("the client was closed")
        elif tenure.renew_at < self._next_tick or tenure.limit < self._next_tick:
            self.renewal_loop.call_soon_threadsafe(self._tick)

    def _publish_settings(self, first: Tenure) -> bool:
        settings = self.nodes.config.for_standby()
        try:
            slot = standby.add((settings, self.nodes.position), math.inf)
        except BaseException:  # Ctrl-C has interrupted the launch, so the caller never receives the grant.
            self.drop(first)
            first.lose("its acquisition was interrupted")
            self.later(flows.release(self.nodes, first))
            raise
        if slot:
            self.nodes.on_move = functools.partial(_publish_position, slot, settings)
            self._settings_reference = standby.reference(slot)
            self._settings.append(slot)
        return slot is not None

    def _lose_all(self, reason: str) -> None:
        for tenure in self.tenures.copy():
            tenure.lose(reason)
        for slot in self._settings:
            standby.remove(slot)

    def drop(self, tenure: Tenure) -> None:
        """The standby still renews the grant until `tenure.lose` is called."""
        self.tenures.discard(tenure)

    def later(self, flow: Flow[Any]) -> None:
        """Runs a cleanup flow that the cancellation of its caller cannot interrupt."""
        with suppress(RuntimeError):  # The loop is closed, so the grant is left to expire.
            self.loop.call_soon_threadsafe(lambda: self._spawn(self._cleanups, self._clean_up(flow)))

    def end_scope(self, tenure: Tenure) -> Flow[Lost | None]:
        """Releases a grant. Returns the error to raise if the grant ended before the work did."""
        try:
            valid = tenure.valid()
        finally:
            self.drop(tenure)
            tenure.lose("it was released")
        if not valid:
            if tenure.inherited:
                return tenure.error()
            if self.closed:
                yield from flows.release(self.nodes, tenure, CLOSE_LIMIT)
            else:
                self.later(flows.release(self.nodes, tenure))
            return tenure.error()
        try:
            reason = yield from flows.release(self.nodes, tenure)
        except BaseException:
            self.later(flows.release(self.nodes, tenure))
            raise
        return Lost(tenure.error().name, reason) if reason else None

    async def _clean_up(self, flow: Flow[Any]) -> None:
        async with self._cleanup_slots:
            await self.streams.run(flow)

    def _spawn(self, tasks: set[asyncio.Task[Any]], coroutine: Coroutine[Any, Any, Any]) -> None:
        task = asyncio.create_task(coroutine)
        tasks.add(task)
        task.add_done_callback(tasks.discard)

    def _tick(self) -> None:
        """Fires the stop signals and starts the renewals that are due. It never waits for a request."""
        lag = now() - self._next_tick
        self._next_tick = math.inf  # From here on, a grant that another thread adds schedules a tick of its own.
        if self.closed or self.loop.is_closed():
            self._end_renewals()
            return
        tenures = [tenure for tenure in self.tenures.copy() if tenure.valid()]
        if lag > LAG_LIMIT:
            for tenure in tenures:
                tenure.lag = max(tenure.lag, lag)
        time = now()
        self._due = deque(flows.due_renewals(tenures, time))
        self._start_renewals()
        due_soon = any(time > (each.renewed_at + each.renew_at) / 2 for each in tenures)
        if due_soon and not (self._renewals or self._reserving or self._renewal_streams.has_reserve(self.nodes.current)):
            self._spawn(self._reserving, self._reserve(tenures))
        times = [self._next_event(each, time) if each.renew_at > time else min(each.stop_at, each.limit) for each in tenures]
        self._tick_by(min([time + TICK_LIMIT, *times]))
        if self._settings:
            standby.revive()

    def _next_event(self, tenure: Tenure, time: float) -> float:
        pause = min(len(self.tenures) * TICK_PAUSE, tenure.ttl / 50)
        return min(tenure.stop_at, tenure.limit, max(tenure.renew_at, time + pause))

    def _tick_by(self, time: float) -> None:
        if time < self._next_tick:
            if self._timer:
                self._timer.cancel()
            self._next_tick, self._timer = time, self.renewal_loop.call_later(time - now(), self._tick)

    def _start_renewals(self) -> None:
        while self._due and len(self._renewals) < CONCURRENT_RENEWALS:
            if group := [tenure for tenure in self._due.popleft() if tenure in self.tenures and tenure.valid()]:
                for tenure in group:
                    tenure.renewing = True
                self._spawn(self._renewals, self._renew(group))

    def _end_renewals(self) -> None:
        self._lose_all("the client was closed" if self.closed else "its event loop was closed")
        for task in self._renewals | self._reserving:
            task.cancel()
        self._renewal_streams.close()

    async def _reserve(self, tenures: list[Tenure]) -> None:
        with _hurry(tenures):
            await self._renewal_streams.reserve(self.nodes.current)

    async def _renew(self, group: list[Tenure]) -> None:
        try:
            with _hurry(group):
                await self._renewal_streams.run(flows.renew(self.nodes, group))
        except Exception as error:
            log.exception("a renewal failed unexpectedly")
            for tenure in group:
                tenure.last_error, tenure.renew_at = repr(error), now() + tenure.ttl / 20
        for tenure in group:
            tenure.renewing = False
        self._renewals -= {asyncio.current_task()}
        self._start_renewals()
        self._tick_by(min(self._next_event(tenure, now()) for tenure in group))

    async def acquire(self, acquisition: flows.Acquisition, patience: float | None = None) -> Tenure:
        try:
            return await self.streams.run(acquisition.acquire(patience))
        except BaseException:
            if undo := acquisition.abandon():
                self.later(undo)
            raise

    async def stay_member(self, member: BaseMember[Any], sample: Callable[[], Awaitable[Json]], rejoin: bool) -> None:
        """Supplies the heartbeats with fresh values, and joins again after a loss. It returns when `member.lost` is set."""
        while True:
            tenure, ended = member.current._tenure, asyncio.Event()
            tenure.listen(lambda: post_to(self.loop, ended.set))
            sampler = self.loop.create_task(self._sample(tenure, sample))
            try:
                await ended.wait()
            finally:
                sampler.cancel()
            self.drop(tenure)
            may_rejoin = rejoin and tenure.code != "member_fenced" and not self.closed
            successor = await self._rejoin(tenure, sample) if may_rejoin else None
            if successor is None:
                member.lost.set()
                return
            member._adopt(successor)
            self.keep(successor)

    async def _sample(self, tenure: Tenure, sample: Callable[[], Awaitable[Json]]) -> None:
        while True:
            try:
                tenure.heartbeat = flows.checked_heartbeat(await sample())
            except Exception:
                tenure.heartbeat = {}
                log.exception("the load or health function of member %r failed", tenure.name)
            tenure.publish()
            await asyncio.sleep(tenure.data["heartbeat_in_ms"] / 2000)

    async def _rejoin(self, previous: Tenure, sample: Callable[[], Awaitable[Json]]) -> Tenure | None:
        log.warning("%s; joining again", previous.error())
        # With a takeover, two processes that use the same ID would keep displacing each other.
        arguments = previous.arguments | {"on_conflict": "reject"}
        while not self.closed:
            arguments["initial_health"] = None
            with suppress(Exception):  # The heartbeats log a function that fails.
                arguments["initial_health"] = flows.initial_health((await sample())["health"])
            try:
                return (await self.streams.run(flows.rejoin(self.nodes, previous))
                        or await self.acquire(flows.join(self.nodes, arguments), KEY_RETENTION))
            except Error as error:
                if isinstance(error, Refused) and error.code in ("member_fenced", "member_alive"):
                    previous.reason = str(error)
                    break
                log.warning("member %r could not join again and keeps trying: %s", previous.name, error)
                await asyncio.sleep(1)
        return None

    async def settle(self) -> None:
        """Waits briefly for the pending cleanups."""
        for _ in range(3):  # Interrupted waits end, they schedule their cleanups, and those start.
            await asyncio.sleep(0)
        if self._cleanups:
            await asyncio.wait(self._cleanups, timeout=CLOSE_LIMIT)

    async def close(self) -> None:
        self.closed = True
        self.streams.end_waits()
        self.renewal_loop.call_soon_threadsafe(self._tick)
        self._lose_all("the client was closed")  # The work may still be running, so its scope does the release.
        await self.settle()
        unfinished = self._cleanups.copy()
        for task in unfinished:
            task.cancel()
        await asyncio.gather(*unfinished, return_exceptions=True)
        self.streams.close()
        await asyncio.sleep(0)  # Transports close their sockets in a callback.
