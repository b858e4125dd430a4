"""Runs flows on blocking sockets, in the caller's thread."""

import select
import socket
import time

from ._config import Config, Endpoint
from ._retry import IDLE_CONNECTIONS, IDLE_LIMIT, PROBE_INTERVAL, Exchange, Failure, Flow, T
from ._time import now
from ._wire import Response, probe


def _readable(sock: socket.socket) -> bool:
    if not hasattr(select, "poll"):
        return bool(select.select([sock], [], [], 0)[0])
    poll = select.poll()  # select() cannot handle descriptors above 1,023.
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))


class Sockets:
    """A pool of connections that any thread may use. Each connection carries one request at a time."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._idle: dict[Endpoint, list[tuple[socket.socket, float]]] = {endpoint: [] for endpoint in config.endpoints}

    def run(self, flow: Flow[T]) -> T:
        outcome: Response | Failure | None = None
        try:
            while True:
                step = flow.send(outcome)
                if isinstance(step, Exchange):
                    outcome = self._exchange(step)
                else:
                    time.sleep(step)
                    outcome = None
        except StopIteration as end:
            result: T = end.value
            return result

    def close(self) -> None:
        for endpoint in self._idle:
            while sock := self._reuse(endpoint):
                sock.close()

    def _reuse(self, endpoint: Endpoint) -> socket.socket | None:
        while True:
            try:
                sock, since = self._idle[endpoint].pop()
            except IndexError:
                return None
            if now() - since < IDLE_LIMIT and not _readable(sock):
                return sock
            sock.close()

    def _connect(self, endpoint: Endpoint, limit: float) -> socket.socket:
        sock = socket.socket(socket.AF_UNIX) if endpoint.socket_path else socket.create_connection(
            (endpoint.host, endpoint.port), limit)
        try:
            if endpoint.socket_path:
                sock.settimeout(limit)
                sock.connect(endpoint.socket_path)
            else:
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return self._config.tls_context().wrap_socket(sock, server_hostname=endpoint.host) if endpoint.tls else sock
        except BaseException:
            sock.close()
            raise

    def _exchange(self, step: Exchange) -> Response | Failure:
        try:
            sock = self._reuse(step.endpoint) or self._connect(step.endpoint, step.limit)
        except OSError as error:
            return Failure(error, sent=False)
        response, keep = Response(), False
        try:
            deadline = now() + step.wait + step.limit
            sock.settimeout(step.limit)
            sock.sendall(step.data)
            while not response.complete:
                if (left := deadline - now()) <= 0:
                    raise TimeoutError
                sock.settimeout(min(left, PROBE_INTERVAL))
                try:
                    response.feed(sock.recv(65536))
                except TimeoutError:
                    if deadline - now() > step.limit and not self._responds(step):
                        raise
            step.endpoint.last_response = now()
            keep = response.reusable and len(self._idle[step.endpoint]) < IDLE_CONNECTIONS
            return response
        except OSError as error:
            return Failure(error, sent=True)
        finally:
            if keep:
                self._idle[step.endpoint].append((sock, now()))
            else:
                sock.close()

    def _responds(self, step: Exchange) -> bool:
        return now() - step.endpoint.last_response < PROBE_INTERVAL or isinstance(
            self._exchange(Exchange(step.endpoint, probe(step.endpoint), 0, step.limit)), Response)
