"""Takes requests out of a worker's main loop, which must enforce time limits during an outage."""

import logging
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from .. import _forks as forks
from ._backlog import Backlog
from ._deadlines import in_task
from ._publication import Publication

if TYPE_CHECKING:
    from celery.worker.consumer import Consumer

log = logging.getLogger("coordd")
BUFFER_BYTES = 16 << 20
PAUSE, SHUTDOWN_WAIT = 1.0, 10.0
HEARTBEAT_AGE = 5.0  # Monitors would take an older heartbeat for a skewed clock.


class MainLoop:
    _started: ClassVar["MainLoop | None"] = None

    def __init__(self, consumer: "Consumer") -> None:
        self._app, self._generation, self._thread = consumer.app, forks.generation(), threading.get_ident()
        self._outcomes, self._dropping = Backlog("store the outcome of a task"), False
        self.outboxes = {self._app.conf.event_exchange: Backlog("send an event"),
                         f"reply.{self._app.conf.control_exchange}.pidbox": Backlog("reply to a command")}

    @classmethod
    def current(cls) -> "MainLoop | None":
        loop = cls._started
        return loop if loop and loop._generation == forks.generation() else None

    @classmethod
    def of_this_thread(cls) -> "MainLoop | None":
        loop = cls.current()
        return loop if loop and loop._thread == threading.get_ident() and not in_task() else None

    @classmethod
    def start(cls, consumer: "Consumer") -> None:
        cls._started = cls(consumer)

    @classmethod
    def stop(cls) -> None:
        if loop := cls.current():
            cls._started, end = None, time.monotonic() + SHUTDOWN_WAIT
            if not all(each.wait(end - time.monotonic()) for each in (loop._outcomes, *loop.outboxes.values())):
                log.warning("the worker stops with unsent events, and %d unstored task outcomes", loop._outcomes.weight)

    def publish(self, exchange: str, routing_key: str, publication: Publication) -> None:
        """A full buffer slows the worker down as long as it drains. Otherwise, the message is dropped."""
        def send() -> None:
            if routing_key != "worker.heartbeat" or time.monotonic() < created + HEARTBEAT_AGE:
                publication.send()

        outbox, created = self.outboxes[exchange], time.monotonic()
        if fits := outbox.wait(0 if self._dropping else PAUSE, BUFFER_BYTES):
            outbox.add(send, publication.size)
        elif not self._dropping:
            log.warning("dropping messages for %s, because the cluster does not respond and the buffer is full", exchange)
        self._dropping = not fits

    @classmethod
    def store(cls, outcome: Callable[[], object]) -> None:
        """Calls `outcome`. The main loop waits for it only briefly, and it then finishes in the background."""
        if not (loop := cls.of_this_thread()):
            outcome()
            return
        pause = 0 if loop._outcomes.weight else PAUSE
        loop._outcomes.add(partial(loop._in_app, outcome))
        loop._outcomes.wait(pause)

    def _in_app(self, call: Callable[[], object]) -> None:
        self._app.set_current()
        call()
