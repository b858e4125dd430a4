"""A client's second connection for renewals takes no capacity from other clients."""

from contextlib import ExitStack
from typing import Any

import pytest

from conftest import Raw


@pytest.mark.parametrize("limit", ["--connections-max", "--connections-per-address"])
def test_an_optional_connection_makes_room_unless_it_has_been_used_since(own_node: Any, limit: str) -> None:
    port = own_node(limit, "2", "--api-threads", "1").port
    with Raw(port) as used, Raw(port) as optional:
        for each in used, optional:
            assert each.request("GET", "/version").reply().status == 200
            assert each.request("GET", "/livez", ["Priority: u=7"]).reply().status == 200
        assert used.request("GET", "/version").reply().status == 200
        assert optional.request("GET", "/livez", ["Priority: u=7"]).reply().status == 200
        with Raw(port) as late:
            assert late.request("GET", "/version").reply().status == 200
            assert optional.closed() and used.request("GET", "/version").reply().status == 200


@pytest.mark.parametrize("limit", ["--connections-max", "--connections-per-address"])
def test_it_makes_room_for_a_connection_of_any_thread(own_node: Any, limit: str) -> None:
    count = 24
    port = own_node(limit, str(count), "--api-threads", "4").port
    with ExitStack() as stack:
        optional = [stack.enter_context(Raw(port)) for _ in range(count)]
        for each in optional:
            assert each.request("GET", "/livez", ["Priority: u=7"]).reply().status == 200
        statuses = [stack.enter_context(Raw(port)).request("GET", "/version").reply().status for _ in range(count + 1)]
        assert statuses[:count] == [200] * count and statuses[count] != 200
        assert all(each.closed() for each in optional)


def test_it_makes_room_for_a_request_of_the_lowest_priority(own_node: Any) -> None:
    port = own_node("--connections-max", "24").port
    with ExitStack() as stack:
        for _ in range(23):
            assert stack.enter_context(Raw(port)).request("GET", "/livez", ["Priority: u=7"]).reply().status == 200
        assert stack.enter_context(Raw(port)).request("GET", "/v1/locks/a", ["Priority: u=7"]).reply().status == 200
