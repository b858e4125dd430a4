"""Lets the kernel check the connection of a wait that gets no keepalives from its node."""

import socket
from typing import Any

from ._signals import suppress

# macOS calls the first option TCP_KEEPALIVE. The last one also covers a request that was never acknowledged.
OPTIONS = {"TCP_KEEPIDLE": 5, "TCP_KEEPALIVE": 5, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 5, "TCP_USER_TIMEOUT": 10_000}


def keep_alive(sock: Any) -> None:
    """Takes a socket, or the wrapper that an event loop has for it."""
    with suppress(OSError):  # The socket is closed, or it is a Unix socket.
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in OPTIONS.items():
            if hasattr(socket, name):
                sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
