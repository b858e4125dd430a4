"""Combines the first attempts of concurrent calls into batches. Each call has its own idempotency key, and retries singly.

This module does no I/O. It also takes no lock, because threads, greenlets and signal handlers may all use one lane."""

import math
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from ._pin import Pin
from ._time import now

if TYPE_CHECKING:
    from ._routing import Route

DIRECT_CALLS = 4  # This many concurrent calls of a lane are sent singly.
CONCURRENT_BATCHES = 4
BATCH_CALLS, BATCH_BYTES = 250, 256 * 1024
BATCH_PAUSE = 10.0  # How long calls are sent singly after a node or a proxy has rejected a batch.
GROUP_PAUSE = 60.0  # How long enqueues are not combined after a node has rejected a group of them.
BURST_GAP = 0.0003  # The enqueues of threads that start this close together begin a burst. Half of this pause ends it.
BURST_LIMIT = 0.002
BURST_ECHO = 0.02  # The callers of a burst are expected back for this long.


class Call:
    """The step of a flow that offers an attempt for a batch. If `outcome` is None afterwards, the attempt was not executed."""

    __slots__ = ("encode", "lane", "limit", "item", "waiter", "taken", "withdrawn", "done", "outcome", "sent", "route", "direct",
                 "queue", "task", "key", "pin", "cluster", "operation", "may_group")
    item: bytes
    task: bytes  # The arguments without the queue, if `queue` is set.
    waiter: object  # What the driver needs to wake the caller.
    sent: float
    route: "Route"
    pin: Pin | None
    cluster: str  # The cluster that has responded.

    def __init__(self, operation: str, encode: Callable[["Call"], bytes], kind: str, limit: float,
                 may_group: bool = False) -> None:
        self.operation, self.encode, self.lane, self.limit = operation, encode, (kind, math.frexp(limit)[1]), limit
        self.taken = self.withdrawn = self.done = False
        self.may_group = may_group
        self.outcome: Any = None
        self.queue = b""  # The JSON string of the queue, if this is an enqueue that may join a group.
        self.key = ""  # The idempotency key that its group has assigned.
        self.direct: set[Call] | None = None  # The flow removes the call from this set when its single request has ended.


class Lane:
    """The calls of a lane are of one kind and have similar time limits, so that none waits behind a much more patient one."""

    def __init__(self, wake: Callable[[Any], object]) -> None:
        self._wake = wake
        self._direct: set[Call] = set()  # The calls that are being sent singly, and the first call of each burst.
        self._queue: deque[Call] = deque()
        self._places = [None] * CONCURRENT_BATCHES  # Each sender holds one of them.
        self._in_flight: set[Call] = set()  # The first call of each batch.
        self._starting = False
        self._new_bytes = 0  # What has been queued since a sender last started or took calls. A lost update is harmless.
        self._paused_until = self.ungrouped_until = self._last_enqueue = self._expected_until = 0.0
        self._bursty = False  # The latest batch with enqueues had many, so the next enqueue probably has company too.

    @property
    def _full(self) -> bool:
        return bool(self._in_flight) or len(self._direct) >= DIRECT_CALLS

    def note_enqueue(self) -> bool:
        """Returns whether the enqueue of a thread seems to belong to a burst."""
        previous, self._last_enqueue = self._last_enqueue, now()
        return self._bursty or bool(self._direct) and self._last_enqueue - previous < BURST_GAP

    def gathers(self, since: float) -> bool:
        """Returns whether the enqueues of a burst keep arriving from other threads.

        A call that is alone in the queue is not delayed, unless a burst has only just been sent."""
        company = len(self._queue) > 1 or self._bursty and now() < self._expected_until
        return company and not self._full and now() < min(self._last_enqueue + BURST_GAP / 2, since + BURST_LIMIT)

    def accepts(self, call: Call, in_burst: bool) -> bool:
        """Returns False if the call must be sent singly.

        The enqueues of a burst skip the single requests, because their group is one log entry and wakes a worker only once."""
        busy = in_burst or self._queue or self._full
        if busy and not (self._paused_until and now() < self._paused_until) and (item := call.encode(call)):
            call.item = item
            return True
        self._bursty &= not in_burst  # Large enqueues would otherwise keep being encoded twice.
        call.direct = self._direct
        self._direct.add(call)
        return False

    def add(self, call: Call) -> bool:
        """Returns True if the caller must start a sender."""
        self._queue.append(call)
        self._new_bytes += len(call.item)
        if len(self._places) == CONCURRENT_BATCHES and not self._starting:
            self._starting = True
            return True
        if self._places and (len(self._queue) % BATCH_CALLS == 0 or self._new_bytes >= BATCH_BYTES):
            self._new_bytes = 0
            return True
        return False

    @property
    def unattended(self) -> bool:
        return len(self._places) == CONCURRENT_BATCHES and bool(self._queue)

    def begin(self) -> bool:
        """If this returns True, the new sender must call `take` until that returns no calls."""
        self._starting = False
        return self._take_place()

    def _take_place(self) -> bool:
        try:
            self._places.pop()
        except IndexError:
            return False
        return True

    def return_place(self) -> None:
        self._places.append(None)

    @property
    def has_burst(self) -> bool:
        """Whether the queued calls could have been sent singly."""
        with suppress(IndexError):
            return bool(self._queue[0].queue) and not self._full
        return False

    def detach(self, calls: list[Call]) -> bool:
        """Counts a batch as a single request, so that later calls do not queue behind it, and gives up its sender's place.

        Returns False if the sender must continue, because calls are queued already."""
        self._direct.add(calls[0])
        self._in_flight.discard(calls[0])
        self.return_place()
        if not (self._queue and self._take_place()):
            return True
        self._in_flight.add(calls[0])
        return False

    def take(self) -> list[Call]:
        calls: list[Call] = []
        size = self._new_bytes = 0
        while True:
            with suppress(IndexError):
                while len(calls) < BATCH_CALLS and size < BATCH_BYTES:
                    call = self._queue.popleft()
                    call.taken = True  # A caller that withdraws sets its flag before it reads this one.
                    call.done = call.withdrawn
                    if not call.done:
                        calls.append(call)
                        size += len(call.item)
            if calls:
                self._in_flight.add(calls[0])
                if calls[0].queue:
                    self._bursty, self._expected_until = len(calls) >= DIRECT_CALLS, now() + BURST_ECHO
                return calls
            self.return_place()
            if not (self._queue and self._take_place()):  # Another thread may have added a call just now.
                return calls

    def pause(self) -> None:
        self._paused_until = now() + BATCH_PAUSE

    def finish(self, calls: list[Call], served: bool) -> None:
        """After a failure, the queued calls are sent singly, so that each one fails over or gives up in its own time."""
        self._in_flight.discard(calls[0])
        self._direct.discard(calls[0])
        with suppress(IndexError):
            while not served:
                calls.append(self._queue.popleft())
        for call in calls:
            call.done = True
            self._wake(call.waiter)
