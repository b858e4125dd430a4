"""A small version of the fleet benchmark. The first node has too few connections for all programs."""

import contextlib

import pytest

from tests.bench.fleet.fleet import Fleet, build_host
from tests.bench.fleet.nodes import Nodes


@pytest.mark.timing
def test_a_fleet_keeps_its_grants_through_deployments_and_failures(tmp_path):
    program = build_host(tmp_path)
    with (contextlib.closing(Nodes(tmp_path, 1024, tls=True, flags=["--connections-max", "256"])) as nodes,
          Fleet(nodes, program, groups=6, size=20, spread=False) as fleet):
        for event in fleet.events().values():
            event()
            fleet.wait_until_served()
        fleet.outlast_ttl()
        assert fleet.lost_grants() == 0, (tmp_path / "hosts.log").read_text()
