"""Connections on an event loop. They are cheaper than pairs of asyncio streams."""

import asyncio
from collections.abc import Callable


class Alarm:
    """A timer that is cheap to set and clear for every request, because it rarely needs a new timer of the event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._timer: asyncio.TimerHandle | None = None
        self._callback: Callable[[], object] | None = None
        self._due = self._timer_due = 0.0

    def set(self, delay: float, callback: Callable[[], object]) -> None:
        self._due, self._callback = self._loop.time() + delay, callback
        if not self._timer or self._due < self._timer_due:
            self._start_timer()

    def clear(self) -> None:
        self._callback = None

    def _start_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer, self._timer_due = self._loop.call_at(self._due, self._ring), self._due

    def _ring(self) -> None:
        self._timer = None
        if self._callback and self._due > self._timer_due:
            self._start_timer()
        elif self._callback:
            self._callback()


class Connection(asyncio.Protocol):
    """Reading pauses while received data has no reader."""

    transport: asyncio.Transport

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self.alarm = Alarm(self.loop)
        self._unread = b""
        self._reader: asyncio.Future[bytes] | None = None
        self._error: Exception | None = None
        self._ended = self._closed = False

    @property
    def reusable(self) -> bool:
        return not (self._ended or self._unread or self.transport.is_closing())

    def read(self) -> asyncio.Future[bytes]:
        """The result is empty at the end of the stream. If the future is cancelled, the connection must be aborted."""
        self._reader = reader = self.loop.create_future()
        if self._unread:
            reader.set_result(self._unread)
            self._unread = b""
            if not self._ended:
                self.transport.resume_reading()
        elif self._ended:
            self.end(None)
        return reader

    def end(self, error: Exception | None) -> None:
        """Makes reads fail with `error`, or return nothing. Only the first end counts."""
        if not self._ended:
            self._ended, self._error = True, error
        if self._reader and not self._reader.done():
            if self._error:
                self._reader.set_exception(self._error)
            else:
                self._reader.set_result(b"")

    def abort(self) -> None:
        if not self._closed:  # Aborting a transport that has closed after its last write raises AttributeError.
            self.transport.abort()

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        if self._reader and not self._reader.done():
            self._reader.set_result(data)
        else:
            if not self._unread:
                self.transport.pause_reading()
            self._unread += data

    def eof_received(self) -> None:
        self.end(None)

    def connection_lost(self, exc: Exception | None) -> None:
        self._closed = True
        self.end(exc)


class PlainConnection(Connection, asyncio.BufferedProtocol):
    """Avoids a large allocation for each read. All connections of one event loop can share `buffer`.

    It is not for TLS, where asyncio fills the buffer only once more after the peer has closed, and drops the rest."""

    def __init__(self, buffer: memoryview) -> None:
        super().__init__()
        self._buffer = buffer

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self.data_received(self._buffer[:nbytes].tobytes())
