"""Resolves host names in dedicated threads, so that only the first request ever waits for a lookup."""

import math
import random
import socket

from . import _forks as forks
from ._config import Endpoint
from ._signals import reraise_signal
from ._threads import original, start_native
from ._time import now


class Host:
    """A configured endpoint. `nodes` has one Endpoint for each of its addresses, or itself until a lookup has succeeded."""

    def __init__(self, endpoint: Endpoint, spread: bool = False) -> None:
        self.endpoint, self.nodes, self._spread = endpoint, [endpoint], spread
        self._started, self.resolving = -math.inf, False
        forks.track(self)

    def _after_fork(self) -> None:
        if self.resolving:
            self._started, self.resolving = -math.inf, False

    def refresh(self, max_age: float) -> None:
        if self.endpoint.address or now() - self._started < max_age or self.resolving:
            return
        try:
            self._started, self.resolving = now(), True
            start_native("coordd-lookup", self._look_up)
        except BaseException as error:
            self._started, self.resolving = -math.inf, False
            reraise_signal()
            if not isinstance(error, RuntimeError):
                raise
            if self.nodes == [self.endpoint]:  # The process has too many threads, or is exiting.
                self._look_up()

    def _look_up(self) -> None:
        try:
            found = original("socket", "getaddrinfo")(self.endpoint.host, self.endpoint.port, type=socket.SOCK_STREAM)
            if self._spread:  # The preferred address family stays first.
                found = sorted(found, key=lambda each: (each[0] != found[0][0], random.SystemRandom().random()))
            addresses = [f"{each[0]}%{each[3]}" if len(each) == 4 and each[3] else each[0] for *_, each in found]
            # Known addresses keep their order, so that a failover visits each node although the DNS server shuffles them.
            nodes = {node.address: node for node in self.nodes if node.address in addresses}
            for address in addresses:
                if address not in nodes:
                    node = nodes[address] = Endpoint(self.endpoint.url)
                    node.address, node.url = address, f"{node.url} ({address})"
            self.nodes = list(nodes.values()) or self.nodes
        except (OSError, ValueError) as error:
            reraise_signal()
            self.endpoint.lookup_error = str(error)
        finally:
            self.resolving = False
