"""The progress of one attempt, which both drivers share: its connection, its keepalives and its limits. It does no I/O."""

import math
from dataclasses import dataclass, field

from ._config import Endpoint
from ._crowd import Crowd
from ._keepalives import HEAD_DELAY
from ._routing import PROBE_INTERVAL, RESPONSE_LIMIT, Route, Router
from ._time import now
from ._wire import CONTINUATION, Response, as_wait, stamped

QUIET_LIMIT, PROBE_LIMIT = 5.5, 3.5  # Renewals or bookmarks arrive every 5 s by default, and then a wait needs no probe.
IDLE_LIMIT = 60.0  # By default, a node closes a connection after 75 idle seconds.


class Silence(TimeoutError):
    """A wait has missed its keepalives."""


def may_reuse(node: Endpoint, since: float) -> bool:
    """Whether a connection that has been idle since then is worth keeping."""
    return since >= node.stale_before and now() - since < IDLE_LIMIT


@dataclass(slots=True)
class Exchange:
    """One attempt. The driver reports its progress here, and learns when to give it up.

    Behind a proxy, a node ends each response to a wait after a few seconds with status 202 and a token, and keeps the wait.
    The driver then sends the request again with that token. All these requests belong to the one attempt."""

    route: Route
    data: bytes
    wait: float  # How long the node may keep the request waiting.
    limit: float  # How long the node may take to accept a connection, and to respond after the wait.
    response: Response = field(init=False)
    reused: bool = False  # Its connection was idle before.
    received: bool = False
    quiet_since: float = math.inf  # When the request was written, or the latest bytes arrived.
    deadline: float = math.inf  # For the final response. The driver sets it with the first request.
    continuation: str = ""  # The latest token.
    message: bytes = field(init=False)  # `data` with the Coord-Echo of `response`.

    def __post_init__(self) -> None:
        self.message, self.response = stamped(self.data)

    def wait_message(self, local_address: object) -> bytes:
        return as_wait(self.message, local_address, self.continuation)

    def continues(self, crowd: Crowd) -> bool:
        """Takes the complete response. If the wait continues, it prepares the next request and a new `response`."""
        if not (self.response.status == 202 and self.wait and self.response.from_node):
            return False
        if not CONTINUATION(token := self.response.exact_header("coord-continue")):
            raise ConnectionError("status 202 without a valid Coord-Continue header")
        crowd.hear(self.response)
        self.continuation, self.quiet_since = token, math.inf
        self.message, self.response = stamped(self.data)
        return True

    @property
    def interval(self) -> float:
        """The time between the node's keepalives or continuations, or 0 before the first one."""
        return self.response.interval or (HEAD_DELAY if self.continuation else 0.0)

    def takes(self, since: float) -> bool:
        """Whether it uses a connection that has been idle since then. If not, the driver closes that one and dials."""
        self.reused = since >= self.route.fresh_from and (
            not self.wait or self.route.node.keepalives.reuses((time := now()) - since, time))
        return self.reused

    def feed(self, data: bytes, crowd: Crowd) -> None:
        self.quiet_since, self.received = now(), self.received or bool(data)
        had_keepalives = self.response.interval > 0
        self.response.feed(data)
        if self.response.interval and not had_keepalives:  # A client that only waits gets no other report of a crowd.
            crowd.hear(self.response)

    def note_failure(self, error: OSError) -> None:
        """A firewall forgets all idle connections together, so the retry must not find the next dead one."""
        node, stale = self.route.node, self.reused and not self.received
        if stale:
            node.stale_before = max(node.stale_before, self.route.sent)
        if isinstance(error, Silence):
            node.keepalives.silent(self.interval > 0, not self.reused, now())
        if stale or isinstance(error, Silence):
            self.route.broken_at = now()

    def _silence_limit(self, crowd: Crowd) -> float | None:
        return self.route.node.keepalives.allows(self.interval, self.limit, crowd.slack, now())

    def lacks_keepalives(self, crowd: Crowd) -> bool:
        """Such a wait needs probes to notice a frozen node, and TCP keepalives to notice a dead connection."""
        return self.wait > 0 and self._silence_limit(crowd) is None

    def until_silent(self, crowd: Crowd) -> float:
        limit = self._silence_limit(crowd) if self.wait else None
        return math.inf if limit is None else self.quiet_since + limit - now()

    def until_probe(self, crowd: Crowd, left: float) -> float:
        """Returns the time until a probe of the wait's node is due. None is due when little time is `left`."""
        if left <= self.limit or not self.lacks_keepalives(crowd):
            return math.inf
        quiet_limit = PROBE_INTERVAL if self.limit < RESPONSE_LIMIT else QUIET_LIMIT
        return max(self.route.sent, self.route.node.last_response) + quiet_limit + crowd.slack - now()

    def until_check(self, router: Router, left: float) -> float:
        due = min(self.until_probe(router.crowd, left), self.until_silent(router.crowd)) if self.wait else math.inf
        return min(left, router.until_check(self.route), max(due, 0.001))
