"""Without /v1/discover, `coordd dns` still reads many groups in few requests."""

from pathlib import Path
from typing import Any

import pytest

from tests.clients.relay import PASS, Relay, response
from tests.support.dns import Dns


@pytest.mark.parametrize("blocked", [("/discover",), ("/discover", "/batch")], ids=["batches", "no_batches"])
def test_many_groups_and_tags(node: Any, tmp_path: Path, blocked: tuple[str, ...]) -> None:
    def proxy(request: Any) -> Any:
        return response(404, "not_found", headers="") if any(path in request.target for path in blocked) else PASS

    for number in range(70):
        for host, tag in enumerate(["blue", "green", "red"]):
            member = {"ttl": "10m", "address": f"10.0.{number}.{host}", "tags": [tag]}
            assert node.request("PUT", f"/v1/groups/g{number}/members/{tag}", member)[0] < 300
    with Relay(node.port, proxy) as relay, Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
        for number in 0, 33, 49, 50, 69:
            dns.expect(f"g{number}.group", [f"10.0.{number}.{host}" for host in range(3)])
            dns.expect(f"green.g{number}.group", [f"10.0.{number}.1"])
        assert len(relay.matching("/batch")) < 10
        assert "/batch" in blocked or len(relay.matching("/members")) < 70  # A busy node may reject a part of a batch.
        assert node.request("DELETE", "/v1/groups/g33?force=true")[0] < 300
        dns.expect("green.g33.group", status="NXDOMAIN")
