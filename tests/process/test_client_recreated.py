"""No command takes a recreated cluster for the old one, even if their tokens and revisions are equal."""

import json
import subprocess
from pathlib import Path
from typing import Callable, Iterator

import pytest

from tests.clients.relay import Relay, first, response
from tests.support.client import ended, holders, lines, pids
from tests.support.dns import Dns
from tests.support.node import Node, until
from tests.support.sandbox import Sandbox
from tests.support.wrappers import UNTIL_GO, enqueue, get

Start = Callable[..., subprocess.Popen[str]]
COMMAND = "--", "sh", "-c", UNTIL_GO
# Two sandboxes issue the same numbers, as two clusters of an earlier release do.
with_equal_numbers = pytest.mark.parametrize("kind", [Sandbox])


@pytest.fixture
def kind() -> type[Node]:
    return Node


@pytest.fixture
def node(tmp_path: Path, kind: type[Node]) -> Iterator[Node]:
    with kind(tmp_path) as running:
        yield running


@pytest.fixture
def new(tmp_path: Path, kind: type[Node]) -> Iterator[Node]:
    with kind(tmp_path / "new") as running:
        yield running


@pytest.fixture
def relay(node: Node) -> Iterator[Relay]:
    with Relay(node.port) as running:
        yield running


def replace(relay: Relay, new: Node) -> None:
    """The new cluster is ahead, so it could resume from any revision of the old one."""
    for _ in range(30):
        new.request("POST", "/v1/counters/other/add")
    relay.port = new.port
    relay.disconnect()


@with_equal_numbers
def test_a_holder_loses_its_lock_and_a_waiter_continues(client: Start, relay: Relay, new: Node, tmp_path: Path) -> None:
    old = client("lock", "job", "--endpoints", relay.url, *COMMAND)
    current = client("lock", "job", "--ttl=5m", "--endpoints", f"127.0.0.1:{new.port}", *COMMAND)
    pids(tmp_path)
    waiter = client("lock", "job", "--ttl=5m", "--endpoints", relay.url, "--", "test", "-e", "go")
    until(lambda: len(relay.matching("/acquire")) == 2, "it waits")
    replace(relay, new)
    code, _, said = ended(old)
    assert code == 120 and "different cluster" in said and holders(new)
    (tmp_path / "go").touch()
    assert ended(current) == (0, "", "") and ended(waiter)[0] == 0


def test_a_command_in_a_wrapper_uses_its_grant_only_there(client: Start, relay: Relay, new: Node, tmp_path: Path) -> None:
    direct = f"--endpoints=127.0.0.1:{new.port}"
    uses = ("put a x --fence job:$COORD_TOKEN", "put a x --lease $COORD_LEASE", "call lock.release job token=$COORD_TOKEN",
            "put b x", f"put b $COORD_TOKEN {direct}")
    script = UNTIL_GO + "".join(f'; "$COORDD" {each}; echo $? >>codes' for each in uses)
    old = client("lock", "job", "--ttl=5m", "--endpoints", relay.url, "--", "sh", "-c", script)
    client("lock", "job", "--ttl=5m", direct, "--", "sleep", "1000")
    pids(tmp_path, 1)
    until(lambda: holders(new), "the second grant")
    replace(relay, new)
    (tmp_path / "go").touch()
    ended(old, 60)
    assert lines(tmp_path / "codes") == ["3", "3", "3", "0", "0"] and holders(new)


def test_one_foreign_endpoint_ends_no_grant(node: Node, client: Start, relay: Relay, new: Node, tmp_path: Path) -> None:
    relay.rule = first(response(503, "no_leader", True), "/release")
    with Relay(new.port) as foreign:
        code, _, said = ended(client("lock", "job", "--ttl=5m", "--endpoints", f"{relay.url},{foreign.url}", "--", "true"))
        assert code == 0 and said.count(f"{foreign.url} belongs to a different cluster") == 1 and not holders(node)


def test_a_leftover_node_without_a_leader_is_skipped(client: Start, relay: Relay, new: Node) -> None:
    leftover = response(503, "no_leader", True).replace(b"\r\n", b"\r\nCoord-Cluster: 00000001\r\n", 1)
    relay.rule = lambda _: leftover
    assert ended(client("put", "a", "1", "--endpoints", f"{relay.url},127.0.0.1:{new.port}"), 60)[0] == 0


def test_a_member_and_a_worker_continue(node: Node, client: Start, relay: Relay, new: Node, tmp_path: Path) -> None:
    enqueue(node, payload="old")
    task = enqueue(new, payload="new")
    node.request("PUT", "/v1/groups/web?ttl=5m&suspect=1s")
    member = client("member", "web", "a", "--ttl=5m", "--endpoints", relay.url, *COMMAND)
    worker = client("work", "jobs", "--tasks=2", "--ttl=5m", "--endpoints", relay.url, "--", "sh", "-c", f"{UNTIL_GO}; cat")
    pids(tmp_path)
    replace(relay, new)
    assert any("joined the group" in line for line in member.stderr or [])
    (tmp_path / "go").touch()
    assert ended(worker)[0] == ended(member)[0] == 0
    assert get(new, task)["result"] == "new" and get(new, "/v1/groups/web/members/a")["state"] == "left"


@with_equal_numbers
def test_watches_start_again(node: Node, client: Start, relay: Relay, new: Node, tmp_path: Path) -> None:
    new.request("PUT", "/v1/kv/a", "new\n")
    revision = node.request("PUT", "/v1/kv/a", "old\n")[2]["revision"]
    watch = "watch", "/kv/", "--endpoints", relay.url
    plain, initial = (client(*watch, "--json", "--events=2", option) for option in (f"--since={revision - 1}", "--initial"))
    client(*watch, "--", "sh", "-c", '"$COORDD" get a >>seen')
    assert all(each.stdout and "old" in each.stdout.readline() for each in (plain, initial))
    until(lambda: lines(tmp_path / "seen"), "the first run")
    replace(relay, new)
    for each, types in (plain, ["put"]), (initial, ["reset", "present"]):
        assert [json.loads(line)["type"] for line in ended(each, 60)[1].splitlines()] == types
    until(lambda: lines(tmp_path / "seen") == ["old", "new"], "the second run")


@with_equal_numbers
def test_dns_replaces_its_copy(node: Node, relay: Relay, new: Node, tmp_path: Path) -> None:
    for each, address in (node, "10.0.0.1"), (new, "10.0.0.2"):
        each.request("PUT", f"/v1/groups/web/members/{address}?ttl=1h&address={address}")
        each.request("POST", f"/v1/elections/web/campaign?candidate=a&ttl=1h&value={address}")
    with Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
        for address in "10.0.0.1", "10.0.0.2":
            dns.expect("web.group", [address])
            dns.expect("web.leader", [address])
            replace(relay, new)
        assert dns.log.read_text().count("different cluster") == 2
