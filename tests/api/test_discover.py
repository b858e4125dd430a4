"""GET /v1/discover: its copies equal the lists of the cluster, and cost what the changes cost."""

import json
import random
from contextlib import closing
from typing import Any
from urllib.parse import quote

import pytest

from tests.support.access import ADMIN, ask, bearer, make_token
from tests.support.discovery import Copy
from tests.support.stream import Stream


def change_many(node: Any, operation: str, group: str, ids: Any, **fields: Any) -> None:
    for start in range(0, len(ids), 50):
        parts = [{"op": operation, "group": group, "id": str(each), **fields} for each in ids[start:start + 50]]
        status, _, result = node.request("POST", "/v1/txn", {"then": parts})
        assert status == 200, result


def join(node: Any, group: str, ids: Any, **fields: Any) -> None:
    change_many(node, "group.join", group, ids, ttl="1h", **fields)


def next_batch(stream: Stream) -> list[tuple[str, str]]:
    events = [stream.event()]
    while events[-1]["type"] not in ("bookmark", "end"):
        events.append(stream.any())
    return sorted((each["type"], each.get("path", "")) for each in events if each["type"] != "bookmark")


def random_change(chance: random.Random, group: str) -> Any:
    member = f"{group}/members/m{chance.randrange(6)}"
    details = {"ttl": "1h", "weight": chance.choice([0, 1, 5]), "tags": chance.sample(["a;,%", "b"], chance.randrange(3)),
               "version": chance.choice("12"), "initial_health": chance.choice(["pass"] * 5 + ["fail"])}
    settings = {"panic": chance.choice([0, 50, 100]), "leader": chance.random() < 0.7, "probation": "30m"}
    changes = [("PUT", member, details), ("POST", f"{member}/drain"), ("POST", f"{member}/fail"),
               ("DELETE", f"{member}?force=true"), ("PUT", group, settings), ("DELETE", f"{group}?force=true")]
    return chance.choices(changes, [20, 6, 8, 4, 6, 1])[0]


@pytest.mark.parametrize("seed", range(3))
def test_copies_follow_random_changes(node: Any, seed: int) -> None:
    chance, group = random.Random(seed), f"random/members/{seed}"
    shared = (group, "", ""), (group, "a;,%", "")
    with Copy(*shared) as live, Copy(*shared) as other, Copy(*shared, (group, "", "2"), (group, "b", "1")) as resuming:
        live.connect(node, form="ndjson")
        other.connect(node, form="sse" if seed else "ndjson")
        for _ in range(60):
            for _ in range(chance.randint(1, 4)):
                status, _, result = node.request(*random_change(chance, "/v1/groups/" + quote(group, safe="")))
                assert status < 300 or status in (404, 409, 410), result
            live.catch_up(node)
            other.catch_up(node)
            with resuming.connect(node):
                resuming.catch_up(node)


def test_a_change_sends_one_member_also_after_a_reconnect(node: Any, name: str) -> None:
    join(node, name, range(1000))
    with Copy((name, "", "")).connect(node) as copy:
        assert len(copy.catch_up(node)) == 1001
        change_many(node, "group.leave", name, [7], force=True)
        assert copy.catch_up(node) == [("withdrawn", "7")]
    join(node, name, ["new"])
    with copy.connect(node):
        assert copy.catch_up(node) == [("serving", "new")] and len(json.dumps(copy.stream.seen[0])) < 2000
        change_many(node, "group.leave", name, range(10, 1000), force=True)
        with Copy((name, "", "")) as late:  # The node has forgotten the first members that left.
            late.lists, late.revision = {key: dict(members) for key, members in copy.lists.items()}, copy.revision
            copy.catch_up(node)
            assert late.connect(node).catch_up(node)[0] == ("list", None)


def test_a_slow_client_skips_intermediate_states(node: Any, name: str) -> None:
    with Copy((name, "", "")).connect(node, receive_buffer=4096) as copy:
        copy.catch_up(node)
        for weight in range(1, 21):
            join(node, name, range(150), weight=weight, meta="x" * 4000)
        change_many(node, "group.leave", name, range(140), force=True)
        events = copy.catch_up(node)
        assert len(events) < 2000 and ("list", None) in events


@pytest.mark.parametrize("groups", ["a,", ";tag=b", "a;zone=b", "a;since=x", "a;tag=b;tag=c", "a%", "a%2", "a%00", "a%ff",
                                    pytest.param("a" * 256, id="long"), pytest.param("a," * 256 + "a", id="many")])
def test_invalid_selections(node: Any, groups: str) -> None:
    with closing(Stream(node.port, "/v1/discover?since=1&groups=" + quote(groups), form="ndjson")) as stream:
        status, problem = stream.refusal()
        assert (status, problem["code"]) == (422, "senseless") and "groups" in problem["detail"]


def test_permissions(guarded: Any) -> None:
    def follow(query: str) -> Any:
        return closing(Stream(guarded.port, "/v1/discover" + query, form="ndjson", headers=bearer(token)))

    def allow(path: str) -> None:
        assert ask(guarded, ADMIN, "PUT", "/v1/auth/policies/reader", {"rules": [{"path": path, "may": ["read"]}]})[0] == 200

    def whole(group: str) -> list[tuple[str, str]]:
        return [("group", f"/groups/{group}"), ("list", "/groups/"), ("member", f"/groups/{group}/members/m")]

    token = make_token(guarded, "reader", ("/groups/a", "read"))
    for group in "a", "b":
        ask(guarded, ADMIN, "PUT", f"/v1/groups/{group}/members/m?ttl=1h")
    with follow("?groups=a,b") as denied, follow("?groups=a") as named, follow("") as everything:
        assert denied.refusal()[0] == 403
        assert next_batch(named) == [("list", "/groups/a"), ("serving", "/groups/a/members/m")]
        assert next_batch(everything) == whole("a")
        allow("/groups/b")
        assert next_batch(named) == [("end", "")] and next_batch(everything) == whole("b")
        for group in "a", "b":
            ask(guarded, ADMIN, "POST", f"/v1/groups/{group}/members/m/fail")
        assert next_batch(everything) == [("member", "/groups/b/members/m")]
        ask(guarded, ADMIN, "DELETE", "/v1/groups/b")
        assert next_batch(everything) == [("withdrawn", "/groups/b"), ("withdrawn", "/groups/b/members/m")]
        allow("/kv/*")
        assert next_batch(everything) == [("end", "")]
    with follow("") as denied:
        assert denied.refusal()[0] == 403
