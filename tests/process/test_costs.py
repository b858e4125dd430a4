"""What ordinary writes cost a node, by the counters of the kernel."""

import os
import re
import statistics
import tempfile
from pathlib import Path

import pytest

from tests.support.node import Node, binary


def accounted_bytes(node: Node) -> int:
    return int(re.findall(r"^write_bytes: (\d+)", Path(f"/proc/{node.pid}/io").read_text(), re.M)[0])


def page_faults(node: Node) -> int:
    return int(Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()[7])


def put(node: Node, size: int) -> None:
    assert node.request("PUT", "/v1/kv/a", "x" * size)[0] in (200, 201)


def test_a_small_write_after_a_start_dirties_few_pages(tmp_path: Path) -> None:
    """The data is in the build directory, because tmp_path may be on a tmpfs, which accounts no writes."""
    with tempfile.TemporaryDirectory(dir=Path(binary()).parent) as disk, Node(tmp_path, data=Path(disk, "data")) as node:
        for _ in range(9):
            put(node, 500_000)
        node.stop()
        node.start()
        costs = []
        for _ in range(21):
            before = accounted_bytes(node)
            put(node, 100)
            costs.append(accounted_bytes(node) - before)
        assert statistics.median(costs) < 200_000, costs


@pytest.mark.skipif(bool(os.environ.get("TEST_SANITIZE")), reason="a sanitizer needs more memory than the limit allows")
def test_a_small_node_reuses_the_memory_of_large_values(tmp_path: Path) -> None:
    """A value has 98 pages, and is copied about eight times. A pause returns the memory, so the cheapest put counts."""
    node = Node(tmp_path)
    node.launcher = ("prlimit", f"--data={512 << 20}")
    with node:
        costs = []
        for _ in range(60):
            before = page_faults(node)
            put(node, 400_000)
            costs.append(page_faults(node) - before)
        assert min(costs) < 300, costs
