"""What a client knows about the keepalives that a node sends to waiting requests. This module has neither a clock nor I/O.

The other libraries and the command line have the same decision. tests/clients/retry_vectors.txt checks all five.
"""

import math

HEAD_DELAY = 3.0  # A node sends the head of a wait after this time.
GRACE = 3.0  # How late a keepalive may be.
MUTE_PERIOD = 600.0
RECENT = 1.0  # A connection that has just delivered a response is unlikely to be broken.


class Keepalives:
    def __init__(self) -> None:
        self._echoes, self._muted_until = False, -math.inf

    def responded(self, echoed: bool) -> None:
        """A proxy that drops Coord-Echo probably also drops the request for keepalives."""
        self._echoes = echoed

    def silent(self, had_head: bool, new_connection: bool, time: float) -> None:
        """Records that a silent wait was closed. If a new connection delivered no head, a proxy may be buffering it."""
        if new_connection and not had_head:
            self._muted_until = time + MUTE_PERIOD

    def _expected(self, time: float) -> bool:
        return self._echoes and time >= self._muted_until

    def reuses(self, idle: float, time: float) -> bool:
        """Whether a wait may take a connection that has been idle for that long."""
        return idle < RECENT or self._expected(time)

    def allows(self, interval: float, limit: float, slack: float, time: float) -> float | None:
        """Returns how long a wait may receive nothing, or None if the node must be probed. `interval` is 0 before the head."""
        return (interval or HEAD_DELAY) + min(limit, GRACE) + slack if interval or self._expected(time) else None
