"""The congestion control of the connections between nodes, on emulated links that carry real TCP."""

import contextlib
import os
import subprocess
from pathlib import Path

import pytest

from tests.bench.compare.history import b64
from tests.bench.compare.network import NAMES, Coordd
from tests.support.node import until
from tests.support.sites import Sites


@pytest.mark.campaign
def test_only_a_distant_link_that_loses_packets_changes_to_bbr(tmp_path: Path) -> None:
    if os.geteuid() or "bbr" not in Path("/proc/sys/net/ipv4/tcp_available_congestion_control").read_text():
        pytest.skip("it needs root and a kernel with BBR")

    def uses_bbr_after_a_write() -> bool:
        system.must("n1", "kv/put", key=b64(b"a"), value=b64(bytes(200_000)))
        sockets = []
        for name in NAMES:
            with sites.at(name):
                sockets += subprocess.check_output(["ss", "-tin", "src", sites.address(name)], text=True).split()
        return "bbr" in sockets

    with Sites(NAMES) as sites:
        sites.shape(rtt_ms=40)
        with contextlib.closing(Coordd(tmp_path, sites)) as system:
            assert not any(uses_bbr_after_a_write() for _ in range(3))
            sites.shape(rtt_ms=40, loss=0.03)
            until(uses_bbr_after_a_write, "a link uses BBR", 120)
