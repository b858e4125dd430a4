"""Decides which node gets a request, what its response means, and when to give up. This module does no I/O.

A flow is a generator that yields steps. A driver (_sockets.py or _streams.py) performs each step and sends back its outcome.
"""

import json
import math
import random
import ssl
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, ClassVar, TypeVar

from . import _enqueue_groups as enqueue_groups
from ._batches import GROUP_PAUSE, Call, Lane
from ._config import Config, Endpoint
from ._names import Host
from ._pin import Pin, joint
from ._signals import reraise_signal, suppress
from ._time import now
from ._wire import Json, Request, Response, encode_batch, probe, with_lowest_priority
from .errors import Closed, Held, Refused, Unavailable, Unknown

RESPONSE_LIMIT = 6.0  # A node responds with 504 after 5 s.
KEY_RETENTION = 590.0  # Nodes keep idempotency keys for 10 minutes.
PROBE_INTERVAL = 3.0
REPLAY_LIMIT = 0.25  # How long the first repetition of an earlier wait may take when no wait is left.
SANDBOX_REPLAY_LIMIT = 0.05  # It delays each test that stops a worker.
IDLE_LIMIT = 60.0  # By default, a node closes a connection after 75 idle seconds.
CONNECTIONS = {False: 32, True: 16}  # For requests that do not wait, by whether they are urgent.
IDLE_CONNECTIONS = sum(CONNECTIONS.values())
ADDRESS_AGE, ADDRESS_AGE_AFTER_FAILURE = 30.0, 1.0  # After this time, a host name is resolved again.
MANY_WAITS = 256  # Further waits and watches do not get the last connections of a node.
NO_ROUTE = (403, 404, 405, 413)  # The responses of an older node, or of a proxy that does not forward a kind of request.
# These errors are retryable, but they describe the object and not the node, so the caller decides what to do.
OBJECT_STATES = {"queue_full", "group_full", "nobody_eligible", "rate_limited", "breaker_open", "too_many_schedules"}


@dataclass(slots=True)
class Exchange:
    endpoint: Endpoint
    data: bytes
    wait: float  # How long the node may keep the request waiting. The driver probes the node meanwhile.
    limit: float  # How long the node may take to accept a connection, to respond to a probe, and to respond after the wait.


@dataclass(slots=True)
class Turn:
    """Queues for a connection, which the next exchange uses. The outcome is False if `limit` has passed first."""

    urgent: bool
    limit: float


@dataclass(slots=True)
class Failure:
    error: OSError
    sent: bool

    @property
    def tls_rejected(self) -> bool:
        """With TLS 1.3, the rejection of a client certificate arrives only after the request has been written."""
        reason = getattr(self.error, "reason", None) or ""
        return isinstance(self.error, ssl.SSLCertVerificationError) or "ALERT" in reason and (
            "CERTIFICATE" in reason or "UNKNOWN_CA" in reason)


@dataclass(slots=True)
class Reply:
    value: Any
    sent: float  # When the attempt that succeeded was sent.
    pin: Pin | None = None  # That of the request.


T = TypeVar("T")
Flow = Generator[Exchange | Turn | Call | float, Any, T]  # A float is a pause in seconds.


def responds(wait: Exchange, since: float) -> Flow[bool]:
    """Probes the node of a wait, unless another request has had a result. The driver runs one such flow at a time."""
    node = wait.endpoint
    if since - node.last_response < PROBE_INTERVAL:
        return True
    if node.probe_failed < since:
        if isinstance((yield Exchange(node, probe(node), 0, wait.limit)), Response):
            return True
        node.probe_failed = now()
    return False


def problem_of(response: Response) -> Json:
    try:
        return dict(json.loads(response.body))
    except (ValueError, TypeError):
        reraise_signal()
        return {"status": response.status, "detail": response.body[:200].decode(errors="replace")}


def retry_after(response: Response) -> float:
    value = response.header("retry-after")
    return float(value) if value.isascii() and value.isdigit() else 0.0


@dataclass(slots=True)
class Setback:
    """An attempt that should be repeated."""

    cause: str
    doubtful: bool  # The attempt may have been executed.
    pause: float = 0.0
    stay: bool = False  # The node is healthy, so the next attempt goes there, too.
    full: bool = False  # The node has no room for the request, or the request still waits at another node.


def interpret(outcome: Response | Failure, returns_text: bool = False, has_fallback: bool = False) -> Any:
    """Returns the result or a Setback, or raises Held or Refused."""
    if isinstance(outcome, Failure):
        return Setback(str(outcome.error) or "timed out", outcome.sent and not outcome.tls_rejected)
    if not outcome.from_node:
        excerpt = outcome.body[:120].decode(errors="replace")
        if outcome.status == 413:
            raise Refused({"status": 413, "code": "body_too_large", "detail": "a proxy has rejected the request as too large"})
        if has_fallback and outcome.status in NO_ROUTE:
            raise Refused({"status": outcome.status, "detail": excerpt})
        return Setback(f"status {outcome.status} without a Coord-Node header: {excerpt!r}", True, retry_after(outcome))
    if outcome.status < 300 or outcome.status == 304:
        if returns_text and outcome.status != 304:
            return outcome.body.decode()
        try:
            return json.loads(outcome.body.decode()) if outcome.body else None
        except ValueError:
            reraise_signal()
            return Setback("the response is not valid JSON", True)
    return setback_of(outcome.status, problem_of(outcome), retry_after(outcome))


def setback_of(status: int, problem: Json, pause: float) -> Setback:
    """Raises Held or Refused if the error has decided the request."""
    code = problem.get("code", "")
    if code not in OBJECT_STATES and (problem.get("retryable") or status in (500, 503, 504)):
        return Setback(str(Refused(problem)), status in (500, 504) or code == "duplicate_in_flight", pause, stay=status == 429,
                       full=code in ("overloaded", "duplicate_in_flight"))
    raise (Held if status == 423 and code.endswith("_held") else Refused)(problem)


def interpret_batch(outcome: Response | Failure, count: int) -> list[Json] | Setback | None:
    """Returns None if the node or a proxy does not accept the batch."""
    if isinstance(outcome, Response) and outcome.status in NO_ROUTE:
        return None
    try:
        result = interpret(outcome)
    except (Held, Refused):
        return None
    if isinstance(result, Setback):
        return result
    with suppress(KeyError, TypeError):
        if len(parts := list(result["responses"])) == count and min([part["status"] for part in parts]) >= 200:
            return parts
    return Setback("the response does not match the batch", True)


def search_pause(nodes: int, left: float) -> float:
    """Returns the pause of an established wait after duplicate_in_flight.

    All waiters of a dead node repeat their requests until its session has ended, and each attempt is a write."""
    return min(random.SystemRandom().uniform(3, 6) / max(nodes, 3), left / 4)


def stagger(lasted: float, left: float = math.inf) -> float:
    """Returns an additional pause for a wait or stream that was established when it failed.

    All clients of a node lose theirs together, and the pause lets their renewals reach the next node first."""
    return max(0, min(random.SystemRandom().uniform(0.1, 0.5), left / 4)) if lasted >= 1 else 0


def exhausted(request: Request, causes: dict[str, str]) -> Unknown | Unavailable:
    details = "; ".join(f"{url}: {cause}" for url, cause in causes.items())
    if request.doubtful_waits and request.method != "GET":
        return Unknown(f"{request.operation} may have been executed: {details}", request.key)
    return Unavailable(f"no node could serve {request.operation}: {details}")


class Nodes:
    """The nodes of a client, one for each address of each endpoint. All requests go to one node until that node fails."""

    redirect: ClassVar[Endpoint | None] = None  # A test fixture sends the requests of all clients here.
    redirections: ClassVar[int] = 0  # How often `redirect` has changed.

    def __init__(self, config: Config) -> None:
        self.config = config
        self._hosts = [Host(endpoint, config.spread) for endpoint in config.endpoints]
        self._names = [host for host in self._hosts if not host.endpoint.address]
        self._place = self._hosts[0], config.endpoints[0]
        self._last_progress = 0.0  # When a node last decided a request that had queued with the application's requests.
        self.on_move: Callable[[int], object] | None = None  # It receives the new position.
        self._renews_at: Endpoint | None = None
        self.closings = 0
        self.sandbox = False  # Whether the latest success came from a sandbox.
        self.waits: set[Request] = set()
        self.lock_calls: set[object] = set()
        self.lock_waiters: set[object] = set()
        self.lock_pollers: set[object] = set()
        self.result_waiters: set[object] = set()

    @property
    def current(self) -> Endpoint:
        host, node = self._place
        return Nodes.redirect or (node if node in host.nodes else host.nodes[0])

    @property
    def for_renewals(self) -> Endpoint:
        return Nodes.redirect or self._renews_at or self.current

    @property
    def position(self) -> int:
        """The index of the current endpoint in the configuration."""
        return self._hosts.index(self._place[0])

    def move_to(self, position: int) -> None:
        self._place = self._hosts[position], self._hosts[position].nodes[0]

    @property
    def count(self) -> int:
        return sum(len(host.nodes) for host in self._hosts)

    def token(self) -> str:
        return "" if Nodes.redirect else self.config.token()

    def _refresh(self, max_age: float) -> None:
        if not Nodes.redirect:
            for host in self._names:
                host.refresh(max_age)

    def resolve(self, limit: float) -> Flow[None]:
        """Waits for a lookup only if the current endpoint has never had an address."""
        self._refresh(ADDRESS_AGE)
        start = now()
        while not self.current.address and self._place[0].resolving and (waited := now() - start) < limit:
            yield min(0.001 + waited / 4, 0.05)

    def leave(self, endpoint: Endpoint, only_full: bool = False) -> None:
        """If a node only has no room for a wait, the renewals keep their connections to it."""
        if endpoint is self.for_renewals and not Nodes.redirect:
            self._renews_at = endpoint if only_full else None
        self._refresh(ADDRESS_AGE_AFTER_FAILURE)
        if endpoint is self.current:
            places = [(host, node) for host in self._hosts for node in host.nodes]
            for position, (_, node) in enumerate(places):
                if node is endpoint:
                    self._place = places[(position + 1) % len(places)]
            if self.on_move:
                self.on_move(self.position)

    def backoff(self, failures: int) -> float:
        """The pause is short until every node has been tried, and then grows to at most one second."""
        return random.uniform(0.5, 1) * min(0.01 * 4.0 ** min(failures // self.count, 4), 1.0)

    def count_wait(self, request: Request, data: bytes) -> bytes:
        """Lowers the priority of a wait or watch if many are open. The caller must afterwards remove it from `waits`."""
        self.waits.add(request)
        return with_lowest_priority(data) if len(self.waits) > MANY_WAITS else data

    def _attempt(self, request: Request, endpoint: Endpoint, wait: float, limit: float,
                 failures: int) -> Flow[tuple[Any, Response | Failure]]:
        # A retry asks only for the rest of the wait, which makes it a different request. If an earlier attempt has used
        # the key, the node rejects the retry, and only the arguments of that attempt bring back its response.
        earlier = [each for each in request.doubtful_waits if each != wait] if request.can_shorten_wait else []
        asked = wait
        while True:
            known = asked in request.doubtful_waits
            if not known:
                request.doubtful_waits.append(asked)  # It stays in the list if the caller is cancelled during the exchange.
            data = request.encode(endpoint, self.token(), asked)
            try:
                outcome = yield Exchange(endpoint, self.count_wait(request, data) if wait else data, wait, limit)
            finally:
                self.waits.discard(request)
            if isinstance(outcome, Response) and outcome.status < 300:
                request.successful_wait, self.sandbox = asked, outcome.from_sandbox
                if request.pin and not request.pin.cluster:
                    request.pin.learn(outcome.cluster)
            result = None
            try:
                result = interpret(outcome, request.returns_text, request.operation == "queue.claim_any")
                return result, outcome
            except Refused as error:
                if error.code != "idempotency_key_reused" or not earlier:
                    raise
            finally:
                if not known and not (isinstance(result, Setback) and result.doubtful):
                    request.doubtful_waits.remove(asked)
            asked = earlier.pop()
            if not wait:  # These arguments may start a new wait. The timeout closes the connection, which cancels it.
                limit = min(limit, (SANDBOX_REPLAY_LIMIT if self.sandbox else REPLAY_LIMIT) * (failures + 1))

    def _decided(self, request: Request) -> None:
        if not (request.urgent or request.wait):
            self._last_progress = now()

    def _queue(self, request: Request, left: float) -> Flow[float | None]:
        """Returns the time in the queue during which the nodes made progress, or None if they made none for `left` seconds."""
        start = since = now()
        while not (yield Turn(request.urgent, max(since + left - now(), 0))):
            if request.urgent or self._last_progress <= since:
                return None
            since = self._last_progress
        return max(self._last_progress - start, 0)

    def send_batches(self, lane: Lane) -> Flow[None]:
        """Makes one attempt for each call in the lane's queue."""
        if not lane.begin():
            return
        while calls := lane.take():
            served = False
            try:
                served = yield from self._send_batch(lane, calls)
            except BaseException:
                lane.return_place()
                raise
            finally:
                lane.finish(calls, served)

    def _send_batch(self, lane: Lane, calls: list[Call]) -> Flow[bool]:
        limit = min([call.limit for call in calls])
        yield from self.resolve(limit)
        node, sent, cluster = self.current, now(), ""
        result: list[Json] | Setback | None = Setback("the batch was interrupted", True)
        groups = enqueue_groups.form(calls) if sent >= lane.ungrouped_until else [[call] for call in calls]
        try:
            items, pin = [enqueue_groups.encode(group) for group in groups], joint([call.pin for call in calls])
            outcome = yield Exchange(node, encode_batch(node, self.token(), items, pin), 0, limit)
            cluster = outcome.cluster if isinstance(outcome, Response) else ""
            result = interpret_batch(outcome, len(groups))
            if isinstance(result, list):
                self.sandbox = outcome.from_sandbox
        finally:
            for call in calls:
                call.node, call.sent, call.outcome, call.cluster = node, sent, result, cluster
            if isinstance(result, list) and not all(list(map(enqueue_groups.distribute, groups, result))):
                lane.ungrouped_until = now() + GROUP_PAUSE
        if result is None:
            lane.pause()
        elif isinstance(result, Setback):
            if not result.stay:
                self.leave(node)
        elif any(call.outcome["status"] < 429 for call in calls):  # A node without a leader fails each call separately.
            self._last_progress = now()
            return True
        return False

    def _after_batch(self, request: Request, call: Call, give_up: float) -> Flow[None]:
        """Prepares the single request for a call that has not succeeded in its batch, or raises its error."""
        setback = part = call.outcome
        if isinstance(part, dict):
            if part["status"] == 400 or part["status"] == 503 and request.method == "GET":
                return  # A single request accepts more forms of arguments, and larger responses.
            setback = setback_of(part["status"], part.get("body", part), part.get("retry_after", 0))
        if setback.doubtful:
            request.doubtful_waits.append(0)
        if not setback.stay:
            self.leave(call.node)
        if now() + setback.pause >= give_up:
            raise exhausted(request, {call.node.url: setback.cause})
        yield setback.pause

    def send(self, request: Request, patience: float | None = None, limit: float | None = None,
             part_of_wait: bool = False) -> Flow[Reply]:
        """Repeats the request until a node decides it, or until the nodes have failed for `patience` seconds.

        Closing the client ends a request that waits or is `part_of_wait`."""
        closings = self.closings if request.wait or part_of_wait else math.inf
        patience = self.config.timeout if patience is None else patience
        limit = limit or min(RESPONSE_LIMIT, (patience or self.config.timeout) / 3)
        start, key_end = now(), math.inf
        if call := request.offer(limit):
            try:
                yield call
                if type(part := call.outcome) is dict and part["status"] < 300:
                    request.successful_wait = 0
                    if request.pin:
                        request.pin.learn(call.cluster)
                    return Reply(part.get("body"), call.sent, request.pin)
                start = max(start, self._last_progress)
            except BaseException:
                call.withdrawn = True
                if call.direct:
                    call.direct.discard(call)
                if call.taken:
                    request.abandoned = call
                    request.doubtful_waits.append(0)
                raise
            finally:
                request.key = call.key or request.key
            if part:
                yield from self._after_batch(request, call, start + patience)
                key_end = call.sent + KEY_RETENTION if request.key and request.doubtful_waits else math.inf
        while request.abandoned and not request.abandoned.done:  # An undo must not overtake what it undoes.
            yield 0.01
            start = now()
        try:
            return (yield from self._send_singly(request, patience, limit, start + patience, key_end, closings))
        finally:
            if call and call.direct:
                call.direct.discard(call)

    def _send_singly(self, request: Request, patience: float, limit: float, give_up: float, key_end: float,
                     closings: float) -> Flow[Reply]:
        sent = now()
        wait, wait_end = request.wait, sent + request.wait
        causes: dict[str, str] = {}
        rejected: set[Endpoint] = set()
        failures = 0
        while True:
            if not request.wait:
                excused = yield from self._queue(request, max(give_up - sent, limit))
                if excused is None or (sent := now()) >= key_end:
                    causes.setdefault(self.current.url, "timed out behind other requests that got no response")
                    break
                give_up += excused
            if self._names:
                yield from self.resolve(limit)
            if self.closings > closings:
                raise Closed
            endpoint = self.for_renewals if request.urgent else self.current
            try:
                result, outcome = yield from self._attempt(request, endpoint, wait, limit, failures)
            except (Held, Refused) as error:
                self._decided(request)
                # These errors precede the lookup of the key, so they do not show what became of an earlier attempt.
                if error.status in (401, 403, 413, 507) and request.doubtful_waits and request.method != "GET":
                    message = f"{request.operation} may have been executed; its retry failed: {error}"
                    raise Unknown(message, request.key) from error
                raise
            if not isinstance(result, Setback):
                self._decided(request)
                return Reply(result, sent, request.pin)
            if self.closings > closings:
                raise Closed
            failures += 1
            causes[endpoint.url] = result.cause
            if isinstance(outcome, Failure) and outcome.tls_rejected:
                rejected.add(endpoint)
            if not result.stay:
                self.leave(endpoint, result.full and wait > 0)
            if result.doubtful and request.key:
                key_end = min(key_end, sent + max(KEY_RETENTION, wait + limit))
            if now() - sent > limit + PROBE_INTERVAL and sent < wait_end and request.can_shorten_wait:
                give_up = now() + patience  # The request was waiting normally until now.
            pause = max(result.pause, self.backoff(failures))
            if result.full and result.doubtful and request.wait - wait >= 1:
                pause = max(pause, search_pause(self.count, min(wait_end, give_up, key_end) - now()))
            if now() + pause >= min(give_up, key_end) or len(rejected) == self.count:
                break
            yield pause + stagger(now() - sent, min(wait_end, give_up, key_end) - now() - pause)
            sent = now()
            if request.can_shorten_wait:
                wait = max(0.0, wait_end - sent)
        raise exhausted(request, causes)
