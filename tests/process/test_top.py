"""coordd top shows what real workers are doing."""

import subprocess
from collections.abc import Callable
from pathlib import Path

from tests.clients.relay import Relay
from tests.support.client import ended
from tests.support.node import Node, until

Client = Callable[..., subprocess.Popen[str]]


def workers(client: Client, *options: str) -> list[list[str]]:
    code, out, error = ended(client("top", *options))
    assert code == 0, error
    table = out.partition("\nWORKER ")[2].partition("\n\n")[0]
    return [line.split()[:3] for line in table.splitlines()[1:]]


def test_a_worker_waits_works_and_is_gone(node: Node, client: Client, tmp_path: Path) -> None:
    def expect(*rows: list[str]) -> None:
        until(lambda: workers(client) == list(rows), f"top shows {rows}", pause_s=0.1)

    worker = client("work", "eu/mail", "--worker", "w1", "--ttl", "1h", "--", "sh", "-c", "until [ -e go ]; do sleep 0.05; done")
    expect(["w1", "eu/mail", "waiting"])
    assert ended(client("enqueue", "eu/mail", "x"))[0] == 0
    expect(["w1", "eu/mail", "working"])
    (tmp_path / "go").touch()
    until(lambda: node.request("GET", "/v1/queues/eu%2Fmail")[2]["waiting_claims"], "the worker waits again")
    worker.kill()
    expect(["w1", "eu/mail", "gone"])


def test_the_workers_of_every_page_are_shown(node: Node, client: Client) -> None:
    names = [f"w&{number:04}" for number in range(1001)]
    for first in range(0, len(names), 100):
        claims = [{"op": "queue.claim", "queue": "q", "worker": name, "ttl": "1h"} for name in names[first:first + 100]]
        assert node.request("POST", "/v1/queues/q/tasks", [{"payload": 1}] * len(claims))[0] < 300
        assert node.request("POST", "/v1/txn", {"then": claims})[0] == 200
    assert workers(client) == [[name, "q", "working"] for name in names]


def test_many_queues_share_their_requests(node: Node, client: Client) -> None:
    names = [f"q/{number:03}" for number in range(100)]
    for operation in ({"op": "queue.enqueue", "payload": 1}, {"op": "queue.claim", "worker": "w", "ttl": "1h"}):
        assert node.request("POST", "/v1/txn", {"then": [{**operation, "queue": name} for name in names]})[0] == 200
    with Relay(node.port) as relay:
        assert workers(client, "--endpoints", relay.url) == [["w", name, "working"] for name in names]
        assert len(relay.requests) < 20
