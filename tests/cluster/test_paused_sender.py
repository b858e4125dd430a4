"""A node that pauses while it forwards large writes, on emulated links that carry real TCP."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.bench.compare.history import b64
from tests.bench.compare.network import Coordd, started
from tests.support.node import until

PAUSE_S = 1.5


def write_with_a_pause(system: Coordd, bytes_before_the_pause: int) -> None:
    leader, follower = system.leader(), system.follower()
    total = system.sites.received(leader) + bytes_before_the_pause
    values = [b64(os.urandom(1_400_000)) for _ in range(3)]
    with ThreadPoolExecutor(len(values)) as pool:
        writes = [pool.submit(system.call, follower, "kv/put", key=b64(b"a"), value=value) for value in values]
        until(lambda: system.sites.received(leader) >= total, "the leader receives a write", pause_s=0.001)
        system.processes[follower].send_signal(signal.SIGSTOP)
        time.sleep(PAUSE_S)
        system.processes[follower].send_signal(signal.SIGCONT)
    assert all(write.result() for write in writes)


@pytest.mark.campaign
@pytest.mark.timing
@pytest.mark.skipif(os.geteuid() != 0, reason="it needs root")
def test_a_pause_is_not_taken_for_a_slow_link(tmp_path: Path) -> None:
    with started(Coordd, tmp_path) as system:
        system.sites.shape(rtt_ms=2, mbit=100)
        for sent_bytes in range(50_000, 1_200_000, 100_000):
            write_with_a_pause(system, sent_bytes)
