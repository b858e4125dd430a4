"""Requests about one task group or key cost at most twice as much among many tasks as among 1,000."""

import json
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from tests.growth.metered_node import MeteredNode
from tests.growth.player import Cost, Player, operations_of
from tests.support.node import Node

BATCH = 1000
GROUP_SIZE = 10
REQUESTS = """
queue.get_group group=g000050
queue.list_groups limit=10 prefix=g00005
queue.patch_group group=g000050 paused=true
queue.list_groups only_paused=true
queue.get causes=true
queue.patch_group group=g000050 paused=false concurrency=3 rate=5
queue.list_tasks group=g000050
queue.list_tasks group=g000050 state=ready order=newest
queue.list_tasks key=k500
queue.list_tasks enqueued_after=$now
queue.list_tasks enqueued_before=$now limit=10
queue.list_tasks limit=10
queue.patch max_attempts=7
queue.cancel_many group=g000050
queue.redrive group=g000050
queue.purge group=g000050
""".strip().splitlines()


def enqueue(player: Player, tasks: list[dict[str, Any]]) -> None:
    player.client.send("POST", "/v1/queues/q/tasks", tasks)
    player.receive(player.client)


def measure(player: Player, request: str) -> int:
    words = player.expand((*request.split(), "queue=q"))
    return player.node.work(lambda: player.perform(words, Cost()))


def cancel_group(player: Player, size: int) -> int:
    """Returns the largest work of one request, which is how long a renewal may have to wait."""
    pages: list[dict[str, Any]] = []

    def cancel_page() -> None:
        cursor = {"cursor": pages[-1]["cursor"]} if pages else {}
        player.client.send("POST", "/v1/queues/q/cancel", {"group": "import"} | cursor)
        player.node.await_response(player.client.connection)
        pages.append(json.loads(player.client.connection.getresponse().read()))

    for _ in range(size // BATCH):
        enqueue(player, [{"payload": 1, "group": "import"}] * BATCH)
    player.node.settle()
    most = player.node.work(cancel_page)
    while pages[-1]["more"]:
        most = max(most, player.node.work(cancel_page))
    assert sum(page["cancelled"] for page in pages) == size
    return most


def costs_with(size: int, cancelled: int, directory: Path) -> dict[str, int]:
    with Node(directory / "specification") as plain:
        operations = operations_of(plain.request("GET", "/v1/openapi.json")[2])
    node = MeteredNode(directory / "metered", "rows")
    node.environment["TEST_MAP_MIB"] = "8192"
    try:
        node.begin(access_control=False)
        with closing(Player(node, size, operations)) as player:
            for first in range(0, size, BATCH):
                numbers = range(first, first + BATCH)
                enqueue(player, [{"payload": 1, "group": f"g{i // GROUP_SIZE:06}", "key": f"k{i}"} for i in numbers])
            node.pass_time(1000)
            enqueue(player, [{"payload": 1}])
            node.settle()
            costs = {request: measure(player, request) for request in REQUESTS}
            return costs | {"the largest request that cancels a large group": cancel_group(player, cancelled)}
    finally:
        node.kill9()


@pytest.mark.parametrize(("size", "cancelled"), [(20_000, 5000), pytest.param(1_000_000, 100_000, marks=pytest.mark.campaign)])
def test_costs(size: int, cancelled: int, tmp_path: Path) -> None:
    small, large = costs_with(BATCH, BATCH, tmp_path / "small"), costs_with(size, cancelled, tmp_path / "large")
    for request, work in small.items():
        print(f"{work:>8} {large[request]:>8} rows: {request}")
    assert not [request for request, work in small.items() if large[request] > 2 * work]
