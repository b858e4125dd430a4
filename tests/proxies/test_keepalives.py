"""The keepalives of a waiting request reach its client through every proxy, with and without the guide's settings."""

import contextlib

from tests.proxies.conftest import need, site
from tests.proxies.proxy import Proxy
from tests.proxies.test_proxies import PLAIN
from tests.support.keepalives import ASK, begin, finish
from tests.support.node import Client


def test_no_proxy_holds_them_back(node, tmp_path):
    with contextlib.ExitStack() as stack:
        clients = {}
        for name, plain in PLAIN.items():
            need(name)
            for lock, text in (f"{name}-plain", plain.replace("NODE", str(node.port))), (name, site(name, *[node.port] * 3)):
                clients[lock] = stack.enter_context(Client(stack.enter_context(Proxy(name, tmp_path / lock, text)).port))
                node.request("POST", f"/v1/locks/{lock}/acquire?ttl=10m")
                clients[lock].send("POST", f"/v1/locks/{lock}/acquire?wait=10m", headers=ASK)
        for lock, outer in {lock: begin(client) for lock, client in clients.items()}.items():
            assert outer.read(1) == b"\n", lock
            node.request("POST", f"/v1/locks/{lock}/break")
            status, _, grant = finish(outer)
            assert (status, grant["name"]) == (201, lock)
