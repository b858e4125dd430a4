"""The audit trail as an auditor reads it, protected metrics, and what a restore reports about access control."""

import json
import subprocess
from typing import Any

import pytest

from tests.support.node import Node, binary, until

ADMIN = "an-admin-token-for-tests"
ACTION = "audited operation performed"


@pytest.fixture
def secured(own_node, tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    return own_node("--admin-token-file", str(tmp_path / "admin"), "--log-format", "json")


def ask(node, token, method, path, body=None):
    return node.request(method, path, body, {"Authorization": f"Bearer {token}"} if token else {})


def create_token(node, name, path, *may):
    assert ask(node, ADMIN, "PUT", f"/v1/auth/policies/{name}", {"rules": [{"path": path, "may": may}]})[0] == 200
    return ask(node, ADMIN, "POST", f"/v1/auth/tokens?name={name}&policies={name}&ttl=1h")[2]["token"]


def lines(node, fact):
    complete = node.log_text().split("\n")[:-1]
    return [line for line in map(json.loads, complete) if line["fact"] == fact]


def actions(node):
    return ask(node, ADMIN, "GET", "/v1/events?kind=action&limit=1000")[2]["events"]


def coordd(*words):
    done = subprocess.run([binary(), *map(str, words)], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def as_admin(node, tmp_path, *words):
    return coordd(*words, "--endpoints", f"http://127.0.0.1:{node.port}", "--token-file", tmp_path / "admin")


def test_changes_of_rights_are_recorded_with_their_arguments(secured):
    token = create_token(secured, "payroll", "/kv/payroll/*", "read")
    expected = [("policy.put", {"name": "payroll", "rules": [{"path": "/kv/payroll/*", "may": ["read"]}]}),
                ("token.create", {"name": "payroll", "policies": ["payroll"], "ttl": 3600000})]
    assert [(event["operation"], event["arguments"]) for event in reversed(actions(secured))] == [("auth.begin", None), *expected]
    assert [(line["operation"], json.loads(line["arguments"])) for line in lines(secured, ACTION)] == expected
    assert token not in secured.log_text()
    assert ask(secured, ADMIN, "GET", "/v1/snapshot")[0] == 200
    until(lambda: actions(secured)[0]["operation"] == "backup.get", "the backup is recorded")
    assert actions(secured)[0]["arguments"] == {}


def test_no_action_is_missing_from_the_log(secured):
    token = create_token(secured, "team", "/kv/a/*", "manage")
    operations = [{"op": "kv.delete_prefix", "prefix": f"a/{i}"} for i in range(120)]
    assert ask(secured, token, "POST", "/v1/txn", {"then": operations})[0] == 200
    assert [line["prefix"] for line in lines(secured, ACTION) if line["by"] == "team"] == [each["prefix"] for each in operations]


def test_an_action_of_an_expired_lease_is_logged(own_node):
    node = own_node("--log-format", "json")
    assert node.request("POST", "/v1/leases", {"ttl": "1s", "on_expire": [{"op": "kv.delete_prefix", "prefix": "a/"}]})[0] == 201
    line = until(lambda: lines(node, ACTION), "the lease expires")[0]
    assert (line["operation"], line["path"]) == ("kv.delete_prefix", "/kv/a/*") and line["on_expire_revision"]


def test_denied_requests_are_logged(secured):
    token = create_token(secured, "visitor", "/kv/a", "read")
    assert ask(secured, token, "DELETE", "/v1/auth")[0] == 403
    assert ask(secured, token, "GET", "/v1/watch?prefix=/locks/")[0] == 403
    assert ask(secured, None, "PUT", "/v1/kv/b?value=hunter2")[0] == 401
    assert ask(secured, "a-wrong-token", "GET", "/v1/locks/c")[0] == 401
    denied = lines(secured, "access denied")
    assert [(line["status"], line.get("by"), line["path"]) for line in denied] == [
        (403, "visitor", "/v1/auth"), (403, "visitor", "/v1/watch"), (401, "anonymous", "/v1/kv/b"), (401, None, "/v1/locks/c")]
    assert {line["client"] for line in denied} == {"127.0.0.1"}
    assert "hunter2" not in secured.log_text() and "a-wrong-token" not in secured.log_text()


@pytest.mark.parametrize("depth", [1, 2])
def test_a_denial_inside_a_transaction_is_logged(secured, depth):
    token = create_token(secured, "lead", "/auth/policies/a-*", "manage")
    body = {"then": [{"op": "policy.put", "name": "a-x", "rules": [{"path": "*", "may": ["operate"]}]}]}
    assert ask(secured, token, "POST", "/v1/txn", body if depth == 1 else {"then": [{"op": "txn", **body}]})[0] >= 400
    assert [(line["status"], line["operation"], line["by"], line["path"]) for line in lines(secured, "access denied")] == [
        (403, "policy.put", "lead", "/v1/txn")]


def test_group_operations_are_recorded_when_they_need_manage(secured):
    token = create_token(secured, "lead", "/groups/web", "use", "manage")
    member = "/v1/groups/web/members/m"
    for forced in False, True:
        own = f"token={ask(secured, token, 'PUT', member + '?ttl=1h')[2]['token']}"
        assert ask(secured, token, "POST", f"{member}/drain?{'' if forced else own}")[0] == 200
        assert ask(secured, token, "DELETE", f"{member}?{'force=true' if forced else own}")[0] == 204
    for records in reversed(actions(secured)), lines(secured, ACTION):
        assert [(each["operation"], bool(each["request"])) for each in records if each["by"] == "lead"] == [
            ("group.drain", True), ("group.leave", True)]


def test_revoking_the_lease_of_another_identity_needs_manage_and_is_recorded(secured):
    worker, user = create_token(secured, "worker", "/locks/a", "use"), create_token(secured, "user", "*", "read", "use")
    manager = create_token(secured, "manager", "/leases/*", "manage")
    own, first, *rest = [ask(secured, worker, "POST", "/v1/leases?ttl=1h")[2]["lease"] for _ in range(62)]
    assert ask(secured, user, "DELETE", f"/v1/leases/{own}")[0] == 403
    assert ask(secured, worker, "DELETE", f"/v1/leases/{own}")[0] == 204
    assert ask(secured, ADMIN, "DELETE", f"/v1/leases/{first}")[0] == 204
    assert ask(secured, manager, "POST", "/v1/txn", {"then": [{"op": "lease.revoke", "id": each} for each in rest]})[0] == 200
    expected = [("admin", first)] + [("manager", each) for each in rest]
    entries = [event for event in reversed(actions(secured)) if event["operation"] == "lease.revoke"]
    assert [(event["by"], event["path"].removeprefix("/leases/")) for event in entries] == expected
    assert {event["detail"] for event in entries} == {"the lease belonged to worker"}
    assert [(line["by"], line["id"]) for line in lines(secured, ACTION) if "detail" in line] == expected


def test_the_command_lists_entries_across_pages(secured, tmp_path):
    rules = [{"path": f"/kv/{i:0400}", "may": ["read"]} for i in range(700)]
    for name in "abc":
        assert ask(secured, ADMIN, "PUT", f"/v1/auth/policies/{name}", {"rules": rules})[0] == 200
    assert len(actions(secured)) == 1
    listed = as_admin(secured, tmp_path, "events", "--kind", "action", "--limit", "2", "--json").splitlines()
    assert [json.loads(line)["arguments"] for line in listed] == [{"name": name, "rules": rules} for name in "cb"]


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_control_characters_do_not_reach_a_terminal(own_node, log_format):
    node = own_node("--log-format", log_format)
    revision = node.request("POST", "/v1/locks/a/acquire?ttl=1h")[2]["token"]
    assert node.request("POST", "/v1/locks/a/break?reason=%C2%9B2J%C2%A0")[0] == 200
    endpoints = ["--endpoints", f"http://127.0.0.1:{node.port}"]
    watch = ["watch", "/events/", "--since", revision, "--events", 1, *endpoints]
    for text in node.log_text(), coordd(*watch), coordd(*watch, "--json"), coordd("events", "--json", *endpoints):
        assert "\x9b" not in text and "\\u009b2J\xa0" in text


def test_access_control_protects_the_metrics(secured):
    def metrics(token):
        status, _, text = ask(secured, token, "GET", "/metrics")
        return status, status == 200 and "ann@example.org" in text

    assert ask(secured, ADMIN, "POST", "/v1/locks/ann@example.org/acquire?ttl=1h")[0] == 201
    reader, team = create_token(secured, "reader", "*", "read"), create_token(secured, "team", "/kv/*", "read")
    assert metrics(None) == metrics("a-token-for-a-proxy") == (401, False)

    scraper = create_token(secured, "scraper", "/metrics", "read")
    assert metrics(scraper) == metrics(reader) == metrics(ADMIN) == (200, True)
    assert metrics(team)[0] == 403
    assert [ask(secured, token, "GET", "/v1/stats")[0] for token in (None, team, scraper)] == [401, 403, 200]
    assert [ask(secured, scraper, method, "/metrics")[0] for method in ("HEAD", "POST")] == [200, 405]
    assert ask(secured, None, "GET", "/readyz")[0] == 200

    assert secured.stop() == 0
    secured.start()
    assert (metrics(None)[0], metrics(scraper)[0]) == (401, 200)
    assert ask(secured, ADMIN, "PUT", "/v1/auth/policies/anonymous", {"rules": [{"path": "/metric*", "may": ["read"]}]})[0] == 200
    assert metrics(None) == (200, True)


def test_restore_and_recover_report_access_control(secured, tmp_path):
    warning = "access control is on, but this node has no admin token"
    for name in "ab":
        create_token(secured, name, "/kv/*", "read")
    as_admin(secured, tmp_path, "backup", tmp_path / "backup")
    restored = tmp_path / "restored"
    for text in coordd("restore", tmp_path / "backup", "--data-dir", restored), coordd("recover", "--data-dir", restored):
        assert "Access control is on, with 2 access tokens and 2 policies" in text and "Repeat all later revocations" in text
    assert secured.stop() == 0 and warning not in secured.log_text()
    secured.flags = []
    secured.start()
    until(lambda: warning in secured.log_text(), "the node warns")


def with_reason(node: Node, reason: str, method: str, path: str, body: object = None, **headers: str) -> dict[str, Any]:
    headers |= {"Authorization": f"Bearer {ADMIN}", "Coord-Reason": reason.encode().decode("latin-1")}
    status, answered, data = node.request(method, path, body, headers)
    assert status < 300, data
    return {**(data or {}), "request": answered.get("Coord-Request-Id")}


def test_any_write_with_a_reason_is_recorded_without_its_data(secured: Node) -> None:
    on_expire = [{"op": "kv.put", "key": "k", "value": "hunter2"}]
    lease = with_reason(secured, "start", "POST", "/v1/leases", {"ttl": "1h", "on_expire": on_expire})
    for _ in range(2):
        put = with_reason(secured, "主机", "PUT", "/v1/kv/pw?ttl=1h", "hunter2", **{"Idempotency-Key": "once"})
    task = with_reason(secured, "work", "POST", "/v1/queues/q/tasks", {"payload": "hunter2", "group": "acme"})
    with_reason(secured, "lead", "POST", "/v1/elections/e/campaign", {"candidate": "a", "value": "hunter2", "ttl": "1h"})
    steps = [{"op": "kv.get", "key": "pw"}, {"op": "counter.set", "name": "c", "value": 7}, {"op": "kv.delete", "key": "pw"}]
    with_reason(secured, "both", "POST", "/v1/txn", {"then": steps})
    with_reason(secured, "a read", "GET", "/v1/counters/c")
    with_reason(secured, "obsolete", "DELETE", f"/v1/queues/q/tasks/{task['id']}?reason=%20")
    with_reason(secured, "done", "DELETE", f"/v1/leases/{lease['lease']}")
    expected = [("lease.create", "/leases", "start"), ("kv.put", "/kv/pw", "主机"), ("queue.enqueue", "/queues/q", "work"),
                ("election.campaign", "/elections/e", "lead"), ("counter.set", "/counters/c", "both"),
                ("kv.delete", "/kv/pw", "both"), ("queue.cancel", f"/queues/q/tasks/{task['id']}", "obsolete"),
                ("lease.revoke", f"/leases/{lease['lease']}", "done")]
    entries = actions(secured)[-2::-1]
    for records in entries, lines(secured, ACTION):
        assert [(each["operation"], each["path"], each["reason"]) for each in records] == expected
        assert {each["by"] for each in records} == {"admin"}
    assert put["request"] and entries[2]["request"] == task["request"]
    assert (entries[2]["arguments"]["group"], entries[4]["arguments"]["value"]) == ("acme", 7)
    assert "hunter2" not in json.dumps(entries) + secured.log_text()


@pytest.mark.parametrize("blank", ["", " ", "\u00a0 \u3000\u200b"])
def test_white_space_is_no_reason(secured: Node, blank: str) -> None:
    with_reason(secured, blank, "PUT", "/v1/kv/a", "x")
    with_reason(secured, blank, "POST", "/v1/locks/a/acquire?ttl=1h")
    with_reason(secured, blank, "POST", "/v1/locks/a/break", {"reason": blank})
    assert [(each["operation"], each["reason"]) for each in actions(secured)[:-1]] == [("lock.break", None)]


def test_a_reason_does_not_pass_to_the_writes_of_an_expired_lease(secured: Node) -> None:
    on_expire = [{"op": "kv.put", "key": "k", "value": "v"}]
    with_reason(secured, "start", "POST", "/v1/leases", {"ttl": "500ms", "on_expire": on_expire})
    until(lambda: ask(secured, ADMIN, "GET", "/v1/kv/k")[0] == 200, "the lease expires")
    assert [each["operation"] for each in actions(secured)[:-1]] == ["lease.create"]
