"""A node whose state takes long to verify, or does not fit into memory."""

import os
import re
from pathlib import Path

from tests.support.cluster import free_ports
from tests.support.node import READY, Node, until


def test_a_node_is_live_while_it_verifies_its_data(tmp_path: Path) -> None:
    hang, (port, etcd_port) = tmp_path / "hang", free_ports(2)
    node = Node(tmp_path, "--listen", f"127.0.0.1:{port}", "--etcd-listen", f"127.0.0.1:{etcd_port}",
                "--zookeeper-listen", "127.0.0.1:0", environment={"SHIM_HANG": str(hang)}, preload=os.environ["TEST_SHIM"])
    with node:
        assert node.request("PUT", "/v1/kv/a", "value")[0] == 201
        node.stop()
        hang.touch()
        node.launch()
        until(lambda: "still verifying" in node.log_text(), "the port is open", pause_s=0.05)
        for node.port in etcd_port, port:
            assert [node.request("GET", path)[0] for path in ("/livez", "/readyz")] == [200, 503]
            assert all(node.request("GET", path)[0] in (200, 503) for path in ("/metrics", "/version"))
        for method, path in ("PUT", "/v1/kv/a"), ("GET", "/v1/cluster"), ("GET", "/v1/watch?path=/kv/a"):
            assert node.request(method, path)[2]["code"] == "starting"
        assert all(node.request("GET", path)[0] in (200, 503) for path in ("/v1/stats", "/v1/clients"))
        with node.client() as idle:
            assert idle.request("GET", "/livez")[0] == 200
            hang.unlink()
            until(lambda: READY.search(node.log_text()), "the node is ready", pause_s=0.05)
        assert node.request("GET", "/v1/kv/a")[2] == "value"


def test_the_kernel_does_not_read_ahead_in_the_state(tmp_path: Path) -> None:
    with Node(tmp_path) as node:
        maps = re.findall(r"data\.mdb\n.*?VmFlags:([ \w]*)", Path(f"/proc/{node.pid}/smaps").read_text(), re.S)
        assert maps and all("rr" in flags.split() for flags in maps)
