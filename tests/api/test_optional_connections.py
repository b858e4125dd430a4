"""A client's second connection for renewals takes no capacity from other clients."""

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
