"""A hold stream whose client vanishes without closing its connection."""

import time
from pathlib import Path

import pytest

from tests.support.node import Client, Node
from tests.support.packet_loss import lossy_network, needs_nftables

ADDRESS = "127.1.1.1"


@needs_nftables
@pytest.mark.timing
def test_the_node_stops_promising_time_to_a_vanished_holder(tmp_path: Path) -> None:
    """The client vanishes right after a keepalive, so the node's next write comes as late as it can."""
    with lossy_network() as network, Node(tmp_path) as node, Client(node.port) as holder:
        holder.connection.source_address = ADDRESS, 0
        holder.send("POST", "/v1/locks/a/hold")
        keepalives = (line for line in holder.connection.getresponse() if b'"type":"keepalive"' in line)
        next(keepalives), next(keepalives)
        with network.losing(ADDRESS):
            vanished = time.monotonic()
            assert node.request("POST", "/v1/locks/a/acquire?wait=30s")[0] == 201
            assert 9 < time.monotonic() - vanished < 20
