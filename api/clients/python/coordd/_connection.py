"""A connection on an event loop. It is cheaper than a pair of asyncio streams, which allocate a large buffer for each read."""

import asyncio


class Connection(asyncio.BufferedProtocol):
    """All connections of one event loop can share `buffer`, because each read is copied out of it immediately."""

    transport: asyncio.Transport

    def __init__(self, buffer: memoryview) -> None:
        self._buffer = buffer
        self._unread = b""
        self._reader: asyncio.Future[bytes] | None = None
        self._error: Exception | None = None
        self._ended = False

    @property
    def reusable(self) -> bool:
        return not (self._ended or self._unread)

    def read(self) -> asyncio.Future[bytes]:
        """The result is empty at the end of the stream. If the future is cancelled, the connection must be aborted."""
        self._reader = reader = asyncio.get_running_loop().create_future()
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

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        self.transport = transport

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        data = self._buffer[:nbytes].tobytes()
        if self._reader and not self._reader.done():
            self._reader.set_result(data)
        else:
            if not self._unread:
                self.transport.pause_reading()
            self._unread += data

    def eof_received(self) -> None:
        self.end(None)

    def connection_lost(self, exc: Exception | None) -> None:
        self.end(exc)
