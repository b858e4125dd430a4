"""A node whose memory map cannot grow."""

import itertools
import os
from pathlib import Path

import pytest

from tests.support.node import preloading

SHIM = os.environ.get("TEST_SHIM")
VALUE = os.urandom(250_000)  # The state cannot compress it.


@pytest.fixture
def small_map_program(monkeypatch):
    """Makes the test run the variant of coordd to which small_map applies."""
    monkeypatch.setenv("TEST_COORDD", str(Path(SHIM).with_name("coordd_small_map")))


def small_map(directory, mib):
    return preloading(SHIM) | {"TEST_MAP_MIB": str(mib), "SHIM_NO_ADDRESS_SPACE": str(directory / "no address space")}


def fill(node, prefix):
    """Writes until the node responds with 507, and returns the number of keys."""
    with node.client() as client:
        for number in itertools.count():
            status, _, problem = client.request("PUT", f"/v1/kv/{prefix}{number}", VALUE)
            if status != 201:
                assert status == 507 and problem["code"] == "storage_full", problem
                return number
