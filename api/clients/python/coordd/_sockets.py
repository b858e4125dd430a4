"""Runs flows on blocking sockets, in the caller's thread."""

import select
import socket
import ssl
import threading
import time
from collections import defaultdict
from typing import Any

from . import _threads as threads
from ._batches import Call, Lane
from ._config import Endpoint
from ._retry import CONNECTIONS, IDLE_CONNECTIONS, IDLE_LIMIT, PROBE_INTERVAL, Exchange, Failure, Flow, Nodes, T, Turn, responds
from ._signals import reraise_signal, suppress
from ._time import now
from ._wire import Response


def _readable(sock: socket.socket) -> bool:
    if not hasattr(select, "poll"):
        return bool(select.select([sock], [], [], 0)[0])
    poll = select.poll()  # select() cannot handle descriptors above 1,023.
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))


class _Turns:
    """The first `count` flows of a queue may use a connection. Unlike with a semaphore, leaving twice is harmless."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._queue: list[object] = []
        self._asleep: dict[object, threading.Lock] = {}

    def take(self, flow: object, limit: float) -> bool:
        if flow not in self._queue:
            self._queue.append(flow)
        if len(self._queue) <= self._count:
            return True
        end, wakeup = now() + limit, threading.Lock()
        wakeup.acquire()
        self._asleep[flow] = wakeup
        while flow not in self._queue[:self._count]:
            if (left := end - now()) <= 0:
                return False
            wakeup.acquire(timeout=min(left, 1))  # The thread that was about to release it may have been interrupted.
        return True

    def leave(self, flow: object) -> None:
        self._asleep.pop(flow, None)
        if flow in self._queue:
            self._queue.remove(flow)
        for each in self._queue[:self._count] if self._asleep else ():
            if wakeup := self._asleep.pop(each, None):
                wakeup.release()


class Sockets:
    """A pool of connections that any thread may use. Each connection carries one request at a time."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes, self._config = nodes, nodes.config
        self._lanes: dict[object, Lane] = defaultdict(lambda: Lane(lambda done: done.release()))
        self._idle: dict[Endpoint, list[tuple[socket.socket, float]]] = defaultdict(list)
        self._turns = {urgent: _Turns(count) for urgent, count in CONNECTIONS.items()}
        self._probing: dict[Endpoint, threading.Lock] = defaultdict(threading.Lock)
        self._waiting: set[socket.socket] = set()

    def run(self, flow: Flow[T]) -> T:
        outcome: Response | Failure | bool | None = None
        turn = None
        try:
            while True:
                step = flow.send(outcome)
                if isinstance(step, Call):
                    outcome = None
                    if (lane := self._lanes[step.lane]).accepts(step):
                        self._join(lane, step)
                elif isinstance(step, Exchange):
                    outcome = self._exchange(step)
                    if turn:
                        turn.leave(flow)
                        turn = None
                elif isinstance(step, Turn):
                    turn = self._turns[step.urgent]
                    outcome = turn.take(flow, step.limit)
                else:
                    time.sleep(step)
                    outcome = None
        except StopIteration as end:
            result: T = end.value
            return result
        finally:
            flow.close()
            if turn:
                turn.leave(flow)

    def _join(self, lane: Lane, call: Call) -> None:
        done = threading.Lock()
        done.acquire()
        call.waiter = done
        if lane.add(call):
            self._start_sender(lane)
        while not done.acquire(timeout=1):
            if lane.unattended:  # A signal has interrupted the thread that was about to start the sender.
                self._start_sender(lane)

    def _start_sender(self, lane: Lane) -> None:
        sender = self._nodes.send_batches(lane)
        try:
            threads.start("coordd-batches", lambda: self.run(sender))
        except RuntimeError:  # The process has too many threads, or is exiting.
            reraise_signal()
            self.run(sender)

    def end_waits(self) -> None:
        waiting, self._waiting = self._waiting, set()
        for sock in waiting.copy():
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def close(self, keep: Endpoint | None = None) -> None:
        for endpoint in list(self._idle):
            while endpoint is not keep and (sock := self._reuse(endpoint)):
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
        self.close(keep=endpoint)  # The client has left the other nodes, whose addresses may never return.
        # socket.create_connection would swallow some exceptions of signal handlers.
        family = socket.AF_UNIX if endpoint.socket_path else socket.AF_INET6 if ":" in endpoint.address else socket.AF_INET
        target: Any = endpoint.socket_path or endpoint.target()
        if family == socket.AF_INET6 and "%" in endpoint.address:  # `connect` needs the zone as a number.
            target = socket.getaddrinfo(*target)[0][4]
        sock = socket.socket(family)
        try:
            sock.settimeout(limit)
            sock.connect(target)
            if not endpoint.socket_path:
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return self._config.tls_context().wrap_socket(sock, server_hostname=endpoint.host) if endpoint.tls else sock
        except BaseException:
            sock.close()
            raise

    def _exchange(self, step: Exchange) -> Response | Failure:
        waiting = self._waiting
        try:
            sock = self._reuse(step.endpoint) or self._connect(step.endpoint, step.limit)
        except OSError as error:
            reraise_signal()
            return Failure(error, sent=False)
        response, keep = Response(), False
        try:
            if step.wait:
                waiting.add(sock)
                if waiting is not self._waiting:
                    return Failure(ConnectionAbortedError(), sent=False)
            deadline = now() + step.wait + step.limit
            sock.settimeout(step.limit)
            with suppress(ConnectionError, ssl.SSLEOFError):  # A proxy may have responded with 413 before it closed.
                sock.sendall(step.data)
            while not response.complete:
                if (left := deadline - now()) <= 0:
                    raise TimeoutError
                sock.settimeout(min(left, PROBE_INTERVAL))
                try:
                    response.feed(sock.recv(65536))
                except TimeoutError:
                    reraise_signal()
                    if deadline - now() > step.limit and not self._responds(step):
                        raise
            step.endpoint.last_response = now()
            keep = response.reusable and len(self._idle[step.endpoint]) < IDLE_CONNECTIONS
            return response
        except OSError as error:
            reraise_signal()
            return Failure(error, sent=True)
        finally:
            waiting.discard(sock)
            if keep:
                self._idle[step.endpoint].append((sock, now()))
            else:
                sock.close()

    def _responds(self, step: Exchange) -> bool:
        start = now()
        with self._probing[step.endpoint]:
            return self.run(responds(step, start))
