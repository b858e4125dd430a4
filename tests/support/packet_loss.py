"""Drops real packets with nftables. Use it only inside `private_network`, where the rules reach nothing else."""

import contextlib
import os
import shutil
import socket
import subprocess
from collections.abc import Container, Iterator
from pathlib import Path

import pytest

from tests.support.private_network import private_network

NFT = shutil.which("nft", path="/usr/sbin:/usr/bin:/sbin:/bin") or ""
RULES = """table ip faults {
    set lost { type ipv4_addr; }
    set forgotten { type ipv4_addr . inet_service; }
    chain input {
        type filter hook input priority 0;
        ip daddr @lost drop; ip saddr @lost drop;
        ip daddr . tcp sport @forgotten drop; ip saddr . tcp dport @forgotten drop;
    }
}"""
needs_nftables = pytest.mark.skipif(os.geteuid() != 0 or not NFT, reason="dropping packets needs root and nftables")


class Network:
    """A fault affects the clients of one loopback address, so that cases with different addresses can run concurrently."""

    def __init__(self) -> None:
        self._run(RULES)

    def _run(self, script: str) -> None:
        subprocess.run([NFT, "-f", "-"], input=script, text=True, check=True)

    @contextlib.contextmanager
    def losing(self, address: str) -> Iterator[None]:
        self._run(f"add element ip faults lost {{ {address} }}")
        try:
            yield
        finally:
            self._run(f"delete element ip faults lost {{ {address} }}")

    def forget(self, address: str, ports: Container[int]) -> None:
        """Permanently drops the packets of the open connections to these ports, as a firewall does. New ones work."""
        local = socket.inet_aton(address)[::-1].hex().upper()
        # These are the server's sockets. Those of a JVM are IPv6 sockets, even for an IPv4 address.
        rows = [line.split() for line in Path("/proc/thread-self/net/tcp").read_text().splitlines()[1:]]
        found = {f"{address} . {int(row[2][-4:], 16)}" for row in rows
                 if row[3] == "01" and row[1][:8] == local and int(row[1][-4:], 16) in ports}
        assert found, f"no connection to {address} is open"
        self._run(f"add element ip faults forgotten {{ {', '.join(found)} }}")


@contextlib.contextmanager
def lossy_network() -> Iterator[Network]:
    with private_network():
        yield Network()
