"""The summary and the list of contended locks, with access control and at their limits. tests/script/ covers the basics."""

import secrets
from contextlib import ExitStack

import pytest

from tests.support.admin import admin_token_flags
from tests.support.node import until


class Caller:
    def __init__(self, node, token):
        self.node, self.headers = node, {"Authorization": f"Bearer {token}"}

    def __call__(self, method, path, body=None):
        status, _, response = self.node.request(method, f"/v1/{path}", body, self.headers)
        assert status < 300, response
        return response

    def with_rights(self, name, *paths):
        self("PUT", f"auth/policies/{name}", {"rules": [{"path": path, "may": ["read"]} for path in paths]})
        return Caller(self.node, self("POST", "auth/tokens", {"name": name, "policies": [name]})["token"])

    def run(self, operations):
        for start in range(0, len(operations), 100):
            self("POST", "txn", {"then": operations[start:start + 100]})


@pytest.fixture
def admin(own_node, tmp_path):
    token = secrets.token_hex(32)
    return Caller(own_node(*admin_token_flags(tmp_path, token)), token)


def nonzero(counts):
    return {kind: count for kind, count in counts.items() if count}


def test_the_summary_covers_only_what_the_caller_may_read(admin):
    for name in ("a/1", "b/1", "b/2"):
        path = name.replace("/", "%2F")
        admin("POST", f"locks/{path}/acquire?ttl=1h")
        admin("POST", f"elections/{path}/campaign?ttl=1h&candidate=x")
        admin("POST", f"queues/{path}/tasks", {"payload": 1})
        admin("PUT", f"kv/{name}", "value")
    everything = admin("GET", "summary")
    assert nonzero(everything["counts"]) == {"locks": 3, "elections": 3, "queues": 3, "keys": 3, "leases": 6}
    assert admin("GET", "summary?consistency=stale")["counts"] == everything["counts"]

    narrow = admin.with_rights("narrow", "/locks/b/", "/elections/a/", "/queues/a/", "/kv/b/2")
    in_transaction = narrow("POST", "txn", {"then": [{"op": "summary.get"}]})["results"][0]["result"]
    for summary in (narrow("GET", "summary"), in_transaction):
        assert nonzero(summary["counts"]) == {"locks": 2, "elections": 1, "queues": 1, "keys": 1}
        assert [queue["queue"] for queue in summary["queues"]] == ["a/1"] and summary["tasks"]["ready"] == 1
    assert [lock["name"] for lock in narrow("GET", "locks?held=true")["locks"]] == ["b/1", "b/2"]


def test_a_count_above_1000_is_exact_or_marked_as_a_lower_bound(admin):
    admin.run([{"op": "kv.put", "key": f"a/{number}", "value": ""} for number in range(1001)])
    admin.run([{"op": "counter.add", "name": f"c{number}"} for number in range(1000)])
    summary = admin("GET", "summary")
    assert (nonzero(summary["counts"]), summary["at_least"]) == ({"keys": 1001, "counters": 1000}, [])

    admin("POST", "counters/last/add")
    summary = admin("GET", "summary")
    assert (summary["counts"]["counters"], summary["at_least"]) == (1000, ["counters"])
    summary = admin.with_rights("narrow", "/kv/a/", "/counters/last")("GET", "summary")
    assert (nonzero(summary["counts"]), summary["at_least"]) == ({"keys": 1000, "counters": 1}, ["keys"])


def test_a_page_of_contended_locks_is_bounded(admin):
    for _ in range(101):
        admin("POST", "locks/acquire", {"names": list("abcd"), "mode": "shared", "ttl": "1h", "meta": "x" * 4000})
    with ExitStack() as stack:
        for name in "abcd":
            stack.enter_context(admin.node.client()).send("POST", f"/v1/locks/{name}/acquire?wait=10m", headers=admin.headers)
        until(lambda: admin("GET", "summary")["counts"]["contended_locks"] == 4, "each lock has a waiter")
        page = admin("GET", "locks?waiting=true")
        assert [(lock["holders"], len(lock["holder_list"])) for lock in page["locks"]] == [(101, 100)] * 3
        assert [lock["name"] for lock in admin("GET", f"locks?waiting=true&cursor={page['cursor']}")["locks"]] == ["d"]

        narrow = admin.with_rights("narrow", "/locks/b")
        assert [lock["name"] for lock in narrow("GET", "locks?waiting=true")["locks"]] == ["b"]
        assert [lock["name"] for lock in narrow("GET", "summary")["locks"]] == ["b"]


def test_the_summary_has_no_plain_text_form(admin):
    status, _, _ = admin.node.request("GET", "/v1/summary", None, admin.headers | {"Accept": "text/plain"})
    assert status == 406
