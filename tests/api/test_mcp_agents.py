"""Several MCP agents on the same objects: none gets another's success, and each can cancel only its own calls."""

import itertools
import signal

import pytest

from tests.support.mcp import ADMIN, rpc, tool, tools
from tests.support.node import read_answer, until


def new_key(node):
    return tool(node, "idempotency_key_create")["idempotency_key"]


def new_session(node):
    return {"Mcp-Session-Id": rpc(node, "initialize", {"protocolVersion": "2025-11-25"})[1]["Mcp-Session-Id"]}


def send(client, headers, request_id, tool_name, **arguments):
    params = {"name": tool_name, "arguments": arguments}
    client.send("POST", "/mcp", {"jsonrpc": "2.0", "id": request_id, "method": "tools/call", "params": params}, headers)


def receive(client):
    return read_answer(client.connection)[2]["result"]["structuredContent"]


def cancel(node, headers, request_id):
    message = {"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": request_id}}
    assert node.request("POST", "/mcp", message, headers)[::2] == (202, "")


def lock(node, name, headers=None):
    return node.request("GET", f"/v1/locks/{name}", headers=headers)[2]


def granting_call(node, name, tool_name):
    if tool_name != "queue_claim":
        return {"owner": "assistant"} | ({"name": name} if tool_name == "lock_acquire" else {"names": [name, f"{name}-b"]})
    for payload in (1, 2):
        tool(node, "queue_enqueue", queue=name, payload=payload)
    return {"queue": name, "worker": "assistant"}


GRANTING = pytest.mark.parametrize("tool_name", ["lock_acquire", "lock_acquire_many", "queue_claim"])


@GRANTING
def test_an_invented_key_never_replays_a_grant(node, name, tool_name):
    arguments = granting_call(node, name, tool_name) | {"idempotency_key": name}
    assert tool(node, tool_name, **arguments)["token"]
    second = tool(node, tool_name, **arguments)
    assert second["code"] == "already_succeeded" and not {"token", "lease", "tasks"} & set(second)
    if tool_name == "queue_claim":
        assert tool(node, "queue_get", queue=name)["claimed"] == 1, "an honest retry claims no second task"


@GRANTING
def test_an_issued_key_replays_the_grant(node, name, tool_name):
    arguments, key = granting_call(node, name, tool_name), new_key(node)
    first, again = (tool(node, tool_name, **arguments, idempotency_key=key) for _ in range(2))
    assert again["token"] == first["token"] and again["replayed"] and "replayed" not in first
    assert tool(node, tool_name, **arguments, idempotency_key=new_key(node)).get("token") != first["token"]
    imitation = ("1" if key[0] == "0" else "0") + key[1:]
    results = [tool(node, "lock_acquire", name=f"{name}-c", idempotency_key=imitation) for _ in range(2)]
    assert results[1]["code"] == "already_succeeded"


def test_an_undelivered_grant_with_an_invented_key_is_undone(own_node):
    node = own_node()
    names = (f"lock-{number}" for number in itertools.count())

    def disconnect_in_time():
        name = next(names)
        node.signal(signal.SIGSTOP)
        with node.client() as client:
            send(client, {}, 1, "lock_acquire", name=name, wait="1s", idempotency_key=name)
        node.signal(signal.SIGCONT)
        until(lambda: lock(node, name)["token"], "the lock is granted")
        return "http_answers_undelivered_total 0" not in node.request("GET", "/metrics")[2] and name

    name = until(disconnect_in_time, "a grant is not delivered")
    until(lambda: not lock(node, name)["holders"], "the grant is undone", limit_s=30)


def test_an_invented_key_never_replays_a_conditional_write(node, name):
    create = {"key": name, "value": "mine", "if_none_match": True, "idempotency_key": f"{name}-1"}
    revision = tool(node, "kv_put", **create)["revision"]
    assert tool(node, "kv_put", **create)["code"] == "already_succeeded"
    update = {"key": name, "value": "6", "if_match": revision, "idempotency_key": f"{name}-2"}
    assert [tool(node, "kv_put", **update).get("code") for _ in range(2)] == [None, "already_succeeded"]
    assert "idempotency_key_create" in tool(node, "kv_put", **update | {"value": "7"})["next"]


def test_an_invented_key_never_replays_any_other_success(node, name):
    covered = set()

    def twice(tool_name, **arguments):
        covered.add(tool_name)
        key = f"{name}-{next(numbers)}"
        first, second = (tool(node, tool_name, **arguments, idempotency_key=key) for _ in range(2))
        assert "code" not in first and second["code"] == "already_succeeded" and "idempotency_key_create" in second["next"]
        first.pop("next", None)
        assert second.get("earlier_result") == (None if tool_name in GRANTING.args[1] else first)
        return first

    numbers = itertools.count()
    assert not twice("queue_claim", queue=name)["tasks"]
    for count, finish in enumerate(("queue_complete", "queue_fail", "queue_release"), 1):
        task = twice("queue_enqueue", queue=name, payload=1, priority=3 - count)["id"]
        assert tool(node, "queue_get", queue=name)["totals"]["enqueued"] == count
        twice(finish, queue=name, id=task, token=twice("queue_claim", queue=name)["token"])
    twice("kv_put", key=name, value="1")
    twice("kv_delete", key=name)
    twice("lock_release", name=name, token=twice("lock_acquire", name=name)["token"])
    grant = twice("lock_acquire_many", names=[name])
    twice("lock_release_many", lease=grant["lease"], token=grant["token"])
    assert covered == {each for each, listed in tools(node).items() if "idempotency_key" in listed["inputSchema"]["properties"]}


def test_an_issued_key_replays_a_write(node, name):
    key = new_key(node)
    first, again = (tool(node, "queue_enqueue", queue=name, payload=1, idempotency_key=key) for _ in range(2))
    assert again == first | {"replayed": True}


def test_errors_hide_the_token_and_advise_the_holder_too(node, name):
    token = tool(node, "lock_acquire", name=name, owner="writer")["token"]
    refused = tool(node, "lock_acquire", name=name, owner="writer")
    assert "lock_renew" in refused["next"] and "not yours" not in refused["next"]
    assert "your own lock_acquire" in refused["next"]
    for error in (refused, tool(node, "lock_acquire_many", names=[name]), tool(node, "lock_renew", name=name, token=token + 1),
                  tool(node, "lock_release", name=name, token=token + 1)):
        assert (error["token"], error["holder"]["token"], error["holder"]["owner"]) == (None, None, "writer")
        assert "token in this error" not in error["detail"]


def tokens_in(value):
    if isinstance(value, dict):
        return [each for key, each in value.items() if "token" in key and each] + tokens_in(list(value.values()))
    return [token for each in value for token in tokens_in(each)] if isinstance(value, list) else []


def test_no_read_shows_a_token_but_the_holder_can_check_its_grant(node, name):
    tool(node, "lock_release", name=name, token=tool(node, "lock_acquire", name=name)["token"])
    grant, task = tool(node, "lock_acquire", name=name), tool(node, "queue_enqueue", queue=name, payload=1)["id"]
    tool(node, "queue_release", queue=name, id=task, token=tool(node, "queue_claim", queue=name)["token"])
    claim = tool(node, "queue_claim", queue=name)
    tool(node, "kv_put", key=name, value="1")
    node.request("PUT", f"/v1/groups/{name}/members/m?ttl=1h")
    reads = {"lock_get": {"name": name}, "queue_get_task": {"queue": name, "id": task}, "queue_get": {"queue": name},
             "group_members": {"group": name}, "kv_get": {"key": name}, "idempotency_key_create": {},
             "queue_get_group": {"queue": name, "group": "g"}}
    reads |= {each: {"prefix": name} for each in ("lock_list", "queue_list", "kv_list")}
    assert set(reads) == {each for each, listed in tools(node).items() if listed["annotations"].get("readOnlyHint")}
    results = {each: tool(node, each, **arguments) for each, arguments in reads.items()}
    assert not any("code" in each for each in results.values()) and not tokens_in(results)
    with_revisions = results["lock_get"], results["lock_list"], results["lock_list"]["locks"][0], results["queue_get_task"]
    assert [each["revision"] for each in with_revisions] == [None] * 4  # A token is the revision of its grant.
    assert results["kv_get"]["revision"]
    assert not tokens_in([tool(node, "lock_get", name=name, cursor=each) for each in ("holders", "history")])
    assert tool(node, "lock_get", name=name, cursor="token")["part"] == "null"
    assert not tokens_in(tool(node, "queue_complete", queue=name, id=task, token=claim["token"] + 1))
    for token in (None, 0):
        assert "code" in tool(node, "lock_release_many", lease=grant["lease"], token=token)
    assert "lock_renew" in results["lock_get"]["next"] and "queue_extend" in results["queue_get_task"]["next"]
    assert "code" not in tool(node, "lock_renew", name=name, token=grant["token"])
    assert "code" not in tool(node, "queue_extend", queue=name, id=task, token=claim["token"])


def test_a_field_called_token_in_a_clients_data_stays(node, name):
    data = {"token": 7, "holder": {"token": 8}}
    task = tool(node, "queue_enqueue", queue=name, payload=data)["id"]
    assert tool(node, "queue_get_task", queue=name, id=task)["payload"] == data
    node.request("POST", f"/v1/locks/{name}/acquire", {"meta": data})
    assert tool(node, "lock_get", name=name)["holders"][0]["meta"] == data


def test_several_locks_are_taken_renewed_and_released_together(node, name):
    a, b, c = (f"{name}-{each}" for each in "abc")
    grant = tool(node, "lock_acquire_many", names=[a, b])
    assert grant["expires_in_ms"] > 240000 and "lock_release_many" in grant["next"]
    assert tool(node, "lock_acquire_many", names=[c, b])["name"] == b and not lock(node, c)["holders"]
    assert tool(node, "lock_renew", name=b, token=grant["token"])["lease"] == lock(node, a)["holders"][0]["lease"]
    assert tool(node, "lock_release_many", lease=grant["lease"], token=grant["token"])["names"] == [a, b]


def test_a_returned_task_keeps_its_attempts(node, name):
    task = node.request("POST", f"/v1/queues/{name}/tasks", {"payload": 1, "max_attempts": 1})[2]["id"]
    for _ in range(2):
        released = tool(node, "queue_release", queue=name, id=task, token=tool(node, "queue_claim", queue=name)["token"])
        assert (released["state"], released["failures"]) == ("ready", 0)
    assert "queue_list" in tool(node, "queue_claim", queue=f"{name}-misspelled")["next"]
    assert [(each["queue"], each["ready"]) for each in tool(node, "queue_list", prefix=name, limit=1)["queues"]] == [(name, 1)]


@pytest.mark.parametrize("keyed", [False, True])
@pytest.mark.parametrize("tool_name", ["lock_acquire", "lock_acquire_many"])
def test_a_cancelled_call_leaves_the_queue(node, name, tool_name, keyed):
    session, held = new_session(node), tool(node, "lock_acquire", name=name)
    arguments = granting_call(node, name, tool_name) | {"wait": "50s", "idempotency_key": name if keyed else ""}
    with node.client() as client:
        send(client, session, "a", tool_name, **arguments)
        until(lambda: lock(node, name)["waiters"], "the agent waits")
        for headers, request_id in ((new_session(node), "a"), ({}, "a"), (session, "b"), (session, None), (session, {})):
            cancel(node, headers, request_id)
        assert lock(node, name)["waiters"]
        cancel(node, session, "a")
        tool(node, "lock_release", name=name, token=held["token"])
        assert not lock(node, name)["holders"] and receive(client)["code"] == "wait_broken_off"
        send(client, session, "c", tool_name, **arguments)
        assert receive(client)["token"], "the key is free again"
    cancel(node, session, "c")
    assert lock(node, name)["holders"], "the agent may be using a grant that it has received"


def test_a_cancelled_claim_takes_no_task_even_if_the_cancellation_overtakes_it(node, name):
    session = new_session(node)
    with node.client() as client:
        send(client, session, 1, "queue_claim", queue=name, wait="50s")
        until(lambda: tool(node, "queue_get", queue=name).get("waiting_claims"), "the agent waits")
        cancel(node, session, 1)
        tool(node, "queue_enqueue", queue=name, payload=1)
        assert receive(client)["code"] == "wait_broken_off"
        cancel(node, session, 2)
        send(client, session, 2, "queue_claim", queue=name)
        assert receive(client)["code"] == "wait_broken_off"
    assert tool(node, "queue_get", queue=name)["ready"] == 1


def test_another_identity_cannot_cancel_even_with_the_session_id(own_node, tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    node, admin = own_node("--admin-token-file", str(tmp_path / "admin")), {"Authorization": f"Bearer {ADMIN}"}
    node.request("PUT", "/v1/auth/policies/agent", {"rules": [{"path": "/locks/", "may": ["use"]}]}, admin)
    session = new_session(node)
    tokens = [node.request("POST", "/v1/auth/tokens", {"name": each, "policies": ["agent"]}, admin)[2]["token"] for each in "ab"]
    agent, other = (session | {"Authorization": f"Bearer {token}"} for token in tokens)
    tool(node, "lock_acquire", ADMIN, name="a")
    with node.client() as client:
        send(client, agent, 1, "lock_acquire", name="a", wait="50s")
        until(lambda: lock(node, "a", admin)["waiters"], "the agent waits")
        cancel(node, other, 1)
        assert lock(node, "a", admin)["waiters"]
        cancel(node, agent, 1)
        assert receive(client)["code"] == "wait_broken_off"
    assert node.request("POST", "/mcp", [{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}])[0] == 401
