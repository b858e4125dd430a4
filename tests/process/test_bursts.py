"""An idle node with an ordinary cloud disk serves a burst of any write, and the writes share their flushes."""

import contextlib
import os
from pathlib import Path

from tests.etcd.servers import metric
from tests.reference.examples import Recorder, stored
from tests.support.node import Node, read_answer, until
from tests.support.proxy import unread_bytes

CLIENTS = 60
NAMES = {"name", "key", "prefix", "queue", "group", "schedule"}


def test_a_burst_of_each_documented_write_on_distinct_objects(tmp_path: Path) -> None:
    """An example may fail with a 4xx, for example because of its fencing token, but it passes through the log first."""
    slow, hang = tmp_path / "slow", tmp_path / "hang"
    slow.write_text("10")
    node = Node(tmp_path / "node", environment={"SHIM_SLOW": str(slow), "SHIM_HANG": str(hang)}, preload=os.environ["TEST_SHIM"])
    with node, contextlib.ExitStack() as stack:
        api, examples = Recorder(node, {}), stored()
        clients = [stack.enter_context(node.client()) for _ in range(CLIENTS)]
        for name, (method, _, _) in sorted(api.operations.items(), key=lambda item: item[1][0], reverse=True):
            if method == "GET" or name.startswith("cluster.") or name.endswith(".hold"):
                continue
            example, flushes = examples[name], metric(node, "log_flush_duration_seconds_count")
            hang.touch()  # The requests form one burst, however slowly they are sent and read.
            for number, client in enumerate(clients):
                parameters = {key: f"{number}-{value}" if key in NAMES else value
                              for key, value in example.get("parameters", {}).items()}
                api.send(client, name, example | {"parameters": parameters})
            until(lambda: not any(unread_bytes(client.connection.sock) for client in clients), "the node has read the burst")
            hang.unlink()
            worst = max(read_answer(client.connection)[0] for client in clients)
            assert worst < (300 if name.endswith(".put") and name not in ("quota.put", "issuer.put") else 500), name
            assert metric(node, "log_flush_duration_seconds_count") - flushes <= CLIENTS / 5, name
