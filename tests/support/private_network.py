"""A network namespace for one test, in which fixed ports are free and nothing else is reachable. It needs root."""

import ctypes
import subprocess
from contextlib import contextmanager

CLONE_NEWNET = 0x40000000


@contextmanager
def private_network():
    """Applies to the calling thread, and to the threads and processes that it starts."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as original:
        assert libc.unshare(CLONE_NEWNET) == 0, ctypes.get_errno()
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0, ctypes.get_errno()
