"""A node with little memory, and clients that fill its bytes in flight."""

import contextlib
import os
import socket

import pytest

from tests.etcd.servers import EtcdNode, metric
from tests.support.node import until

MIB = 1024 * 1024
MEMORY = 384 * MIB


class SmallNode(EtcdNode):
    launcher = ("prlimit", f"--data={MEMORY}")

    def launch(self):
        if os.environ.get("TEST_SANITIZE"):
            pytest.skip("sanitizers cannot run with a limit on memory")
        return super().launch()


@contextlib.contextmanager
def full_capacity(node):
    """Sends unfinished requests until less than 128 KiB of the bytes in flight are free. The node keeps them for 10 s."""
    with contextlib.ExitStack() as stack:
        limit, used = metric(node, "http_bytes_in_flight_max"), metric(node, "http_bytes_in_flight")
        while limit - used >= MIB // 8:
            size = min(MIB, int(limit - used) - MIB // 16)
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", node.port), 60))
            connection.sendall(b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % (size + 1))
            connection.sendall(bytes(size))
            used += size
            until(lambda: metric(node, "http_bytes_in_flight") >= used, "the request is counted")
        yield
