"""A wrapper stops its command before a known end, and lets the next holder start only when the command has stopped."""

import re
import subprocess
import time
from pathlib import Path
from typing import Any, Callable

import pytest

from tests.clients.relay import Relay
from tests.support.client import ended, lines, pids
from tests.support.node import Node, until
from tests.support.wrappers import UNTIL_GO, enqueue, get

Start = Callable[..., subprocess.Popen[str]]
SLOW = ["--", "sh", "-c", f"trap 'touch stopping' TERM; {UNTIL_GO}"]
MEMBER = "/v1/groups/web/members/a"


def post(node: Node, path: str) -> Any:
    return node.request("POST", path)[2]


# Each wrapper has a function that takes its grant away, and the request with which another client gets that grant.
ENDS: dict[str, tuple[Callable[[Node, str], object], Callable[[Node], object]]] = {
    "lock job": (lambda node, _: post(node, "/v1/locks/job/break"), lambda node: post(node, "/v1/locks/job/acquire")["token"]),
    "elect job": (lambda node, _: post(node, "/v1/elections/job/break"),
                  lambda node: post(node, "/v1/elections/job/campaign?candidate=next")["token"]),
    "once job": (lambda node, _: node.request("DELETE", f"/v1/leases/{get(node, '/v1/once/job')['lease']}?assume_dead=false"),
                 lambda node: post(node, "/v1/once/job/begin")["token"]),
    "work jobs --tasks 1": (lambda node, task: node.request("DELETE", task + "?grace=0"),
                            lambda node: post(node, "/v1/queues/jobs/claim")["tasks"]),
    "member web a": (lambda node, _: node.request("PUT", MEMBER + "?ttl=5m"), lambda node: get(node, MEMBER)["leads"]),
}


@pytest.mark.parametrize("wrapper", ENDS)
def test_the_next_grant_follows_when_the_command_has_stopped(node: Node, client: Start, tmp_path: Path, wrapper: str) -> None:
    """A relay that claims to be a sandbox makes the wrapper renew often, so that its TTL can be long."""
    take_away, follows = ENDS[wrapper]
    node.request("PUT", "/v1/groups/web?leader=true")
    task, _ = enqueue(node, group="g"), enqueue(node, group="g")
    with Relay(node.port) as relay:
        relay.added_headers = b"Coord-Sandbox: 1\r\n"
        process = client(*wrapper.split(), "--ttl=5m", "--endpoints", relay.url, *SLOW)
        pids(tmp_path, 1)
        take_away(node, task)
        until((tmp_path / "stopping").exists, "the command has received SIGTERM")
        assert not follows(node) or process.poll() is not None  # A slow machine can reach the time for SIGKILL.
        (tmp_path / "go").touch()
        code, _, said = ended(process)
        assert code == (0 if wrapper.startswith("work") else 120) and follows(node), said


@pytest.mark.parametrize("wrapper, request_path", [("lock", "locks/job/acquire?"), ("once", "once/job/begin?"),
                                                   ("elect", "elections/job/campaign?candidate=old&")])
def test_a_wrapper_explains_the_wait_for_a_former_holder(node: Node, client: Start, wrapper: str, request_path: str) -> None:
    node.request("DELETE", f"/v1/leases/{post(node, f'/v1/{request_path}ttl=1h')['lease']}?assume_dead=false")
    code, _, said = ended(client(wrapper, "job", "--wait=0s", "--", "true"))
    assert code == 124 and re.search(r"job, whose former holder may still be working for up to \d+m( \d+s)?\n$", said), said


def test_a_takeover_applies_only_to_the_first_join(node: Node, client: Start, tmp_path: Path) -> None:
    node.request("PUT", "/v1/groups/web?leader=true")
    node.request("PUT", MEMBER + "?ttl=5m")
    with Relay(node.port) as relay:
        relay.added_headers = b"Coord-Sandbox: 1\r\n"
        process = client("member", "web", "a", "--ttl=5m", "--on-conflict=takeover", "--endpoints", relay.url, *SLOW)
        pids(tmp_path, 1)
        assert get(node, MEMBER)["leads"]
        post(node, MEMBER + "/fail")
        rejoin = until(lambda: relay.matching("resume=true"), "it joins again")[0]
        (tmp_path / "go").touch()
        assert "takeover" not in rejoin.target and ended(process)[0] == 0


@pytest.mark.timing
def test_the_command_is_stopped_before_the_deadline_of_its_task(node: Node, client: Start, tmp_path: Path) -> None:
    client("work", "jobs", "--ttl=1h", "--", "sh", "-c", f"trap 'date +%s.%N >>stopped; exit' TERM; {UNTIL_GO}")
    until(lambda: get(node, "/v1/queues/jobs").get("waiting_claims"), "the worker waits")
    enqueued, task = time.time(), enqueue(node, deadline="6s")
    until(lambda: get(node, task)["state"] == "dead", "the deadline has passed")
    assert [5.2 < float(at) - enqueued < 6 for at in lines(tmp_path / "stopped")] == [True]
    assert (get(node, task)["dead_reason"], get(node, task)["attempts"]) == ("deadline", 1)


@pytest.mark.parametrize("wrapper, name", [("work jobs --tasks 1", "task/$COORD_QUEUE/$COORD_TASK"), ("once job", "once/job"),
                                           ("member web a", "member/web/a")])
def test_the_token_of_each_wrapper_is_a_fence(node: Node, client: Start, wrapper: str, name: str) -> None:
    enqueue(node)
    script = f'echo "{name}:$COORD_FENCING_TOKEN" >&2; "$COORDD" put state written --fence "{name}:$COORD_FENCING_TOKEN"'
    fence = ended(client(*wrapper.split(), "--", "sh", "-c", script))[2].strip()
    assert ended(client("put", "state", "late", "--fence", fence))[0] == 1 and get(node, "/v1/kv/state") == "written"
