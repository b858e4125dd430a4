"""An empty upload resets no rules or settings. An outdated one gets a warning, and if_match rejects it."""

from urllib.parse import urlencode

import pytest

# For each PUT that replaces rules or settings: a body, and a different one that stands for another client's edit.
BODIES = {
    "queue.put": ({"max_attempts": 3}, {"max_attempts": 4}),
    "group.put": ({"rise": 3}, {"rise": 4}),
    "schedule.put": ({"queue": "q", "every": "1h"}, {"queue": "q", "every": "2h"}),
    "guard.put": ({"lock": "a"}, {"lock": "b"}),
    "breaker.put": ({"percent": 10}, {"percent": 20}),
    "quota.put": ({"paths": ["/kv/uploads"], "max_bytes": 10}, {"paths": ["/kv/uploads"], "max_bytes": 20}),
    "policy.put": ({"rules": [{"path": "/kv/*", "may": ["read"]}]}, {"rules": [{"path": "/kv/a", "may": ["read"]}]}),
}
# These write a value, or a member, which has its own tests below. test_jwt.py covers issuers, whose keys and names are required.
# test_history.py covers the history, which has no name.
OTHERS = {"history.put", "kv.put", "counter.set", "latch.set", "group.join", "issuer.put"}


@pytest.fixture(scope="module")
def puts(node):
    paths = node.request("GET", "/v1/openapi.json")[2]["paths"]
    return {methods["put"]["operationId"]: (path, methods) for path, methods in paths.items() if "put" in methods}


class Upload:
    def __init__(self, client, path, methods, bodies):
        self.client, self.path, self.methods = client, path, methods
        self.body, self.edit = bodies
        self.conditional = any(parameter.get("name") == "if_match" for parameter in methods["put"]["parameters"])

    def send(self, body, query="", method="PUT", headers=None):
        """Returns the status and the warning, which must be the same in the header and the body."""
        status, headers, response = self.client.request(method, self.path + query, body, headers)
        assert headers.get("coord-warning") == response.get("warning")
        return status, response.get("warning", "")

    def read(self):
        return self.client.request("GET", self.path)[2]


@pytest.fixture(params=BODIES)
def upload(request, puts, client, name):
    path, methods = puts[request.param]
    created = Upload(client, path[:path.index("{")] + name, methods, BODIES[request.param])
    assert created.send(created.body) in ((200, ""), (201, ""))
    yield created
    created.client.request("DELETE", created.path)  # A path can have only one quota.


def test_every_put_is_covered(puts):
    assert set(puts) == set(BODIES) | OTHERS


@pytest.mark.parametrize("body", [b"", b"\n", b"null", "nulls"])
def test_an_empty_upload_is_rejected(upload, body):
    before = upload.read()
    assert upload.send(dict.fromkeys(upload.body) if body == "nulls" else body) in ((400, ""), (422, ""))
    assert upload.read()["revision"] == before["revision"]


@pytest.mark.parametrize("upload", ["queue.put", "group.put", "breaker.put", "policy.put"], indirect=True)
def test_an_empty_object_resets_the_settings_and_an_empty_upload_then_changes_nothing(upload):
    assert [upload.send(body) for body in (b"", b" {}\n", b"")] == [(400, ""), (200, ""), (200, "")]


@pytest.mark.parametrize("setting", [{"group_order": "turns"}, {"retain_max": 10000}])
def test_a_setting_that_looks_like_its_default_is_kept_too(client, name, setting):
    assert [client.request("PUT", f"/v1/queues/{name}", body)[0] for body in (setting, b"")] == [201, 400]


@pytest.mark.parametrize("kind, setting, state", [
    ("queues", "rate", {"paused": "true"}), ("queues", "rate", {"draining": "true"}), ("breakers", "percent", {"turn": "open"})])
def test_a_put_that_only_changes_the_state_is_rejected(client, name, kind, setting, state):
    path, query = f"/v1/{kind}/{name}", urlencode(state)
    client.request("PUT", path, {setting: 7})
    for refusal in client.request("PUT", f"{path}?{query}"), client.request("PUT", path, state):
        assert refusal[0] == 400 and "send {}" in refusal[2]["detail"]
    assert client.request("PATCH", f"{path}?{query}")[0] == client.request("PUT", f"{path}?{query}", {})[0] == 200


@pytest.mark.parametrize("kind, setting", [("queues", "rate"), ("groups", "rise")])
def test_creating_with_the_defaults_is_no_mistake_but_losing_the_config_is(client, name, kind, setting):
    status, headers, created = client.request("PUT", f"/v1/{kind}/{name}")
    assert status == 201 and "warning" not in created and "coord-warning" not in headers
    changed = client.request("PATCH", f"/v1/{kind}/{name}", {setting: 7})[2]
    emptied = changed | {"config": None, "if_match": changed["revision"]}
    assert "no settings or rules" in client.request("PUT", f"/v1/{kind}/{name}", emptied)[2]["detail"]


@pytest.mark.parametrize("kind, stored, declared", [
    ("queues", {"timeout": "600ms"}, {"timeout": 600}),
    ("groups", {"ttl": "3600ms"}, {"ttl": 3600}),
    ("breakers", {"window": "5s"}, {"window": 5000}),
    ("schedules", {"queue": "q", "every": "1h", "start": "1970-01-01T00:00:05Z"}, {"queue": "q", "every": "1h", "start": 5000})])
def test_a_doubtful_setting_can_only_be_declared_unchanged(client, name, kind, stored, declared):
    path, field = f"/v1/{kind}/{name}", list(declared)[-1]
    assert client.request("PUT", path, declared)[2]["field"] == field
    assert client.request("PUT", path, stored)[0] in (200, 201)
    operation = {"op": f"{kind[:-1]}.put", "name" if kind == "breakers" else kind[:-1]: name}
    for value, status in (declared[field], 200), (declared[field] + 1, 400):
        body = declared | {field: value}
        assert client.request("PUT", path, body)[0] == client.request("PATCH", path, {field: value})[0] == status
        assert client.request("POST", "/v1/txn", {"then": [operation | body]})[0] == status


def test_a_policy_can_be_emptied_on_purpose(client, name):
    status, _, policy = client.request("PUT", f"/v1/auth/policies/{name}", {"rules": []})
    assert status == 200 and "warning" not in policy


def test_a_member_that_updates_itself_with_nothing_gets_a_warning(client, name):
    token = client.request("PUT", f"/v1/groups/{name}/members/m?address=a:1&ttl=10m")[2]["token"]
    assert "has lost its address" in client.request("PUT", f"/v1/groups/{name}/members/m?token={token}")[2]["warning"]


@pytest.mark.parametrize("query", ["", "?ttl=10m", "?initial_health=fail"])
@pytest.mark.parametrize("details", [{"address": "a:1"}, {"zone": "z"}, {"version": "1"}, {"meta": 1}, {"tags": ["t"]},
                                     {"weight": 0}])
def test_an_empty_join_gets_a_warning_if_the_member_loses_details(client, name, details, query):
    member = Upload(client, f"/v1/groups/{name}/members/m", {"put": {"parameters": []}}, (None, None))
    assert [member.send(body, query) for body in (b"", b"", details)] == [(201, "")] * 3
    for _ in range(2):
        status, warning = member.send(b"", query, headers={"Idempotency-Key": name})
        assert status == 201 and "has lost its address" in warning


def test_a_member_is_no_stored_setting(client, name):
    path = f"/v1/groups/{name}/members/m"
    assert [client.request("PUT", f"{path}?ttl={ttl}")[0] for ttl in ("9000ms", "9000")] == [201, 400]


def test_an_outdated_member_is_applied_with_a_warning(client, name):
    path = f"/v1/groups/{name}/members/m"
    token = client.request("PUT", path, {"address": "a:1", "ttl": "10m"})[2]["token"]
    outdated = client.request("GET", path)[2]
    assert "warning" not in client.request("PUT", path, {"id": "m", "address": "a:2", "token": token})[2]
    assert "overwrites any changes" in client.request("PUT", path, outdated)[2]["warning"]
    assert client.request("GET", path)[2]["address"] == "a:1"
    nested = outdated | {"op": "group.join", "group": name}
    assert client.request("POST", "/v1/txn", {"then": [nested]})[2]["warning"].startswith("then[0].token: ")
    assert "has lost its address" in client.request("PUT", path, {"token": token, "ttl": "10m"})[2]["warning"]


@pytest.mark.parametrize("kind", ["counters", "latches", "auth/issuers"])
def test_the_other_objects_reject_an_empty_upload(client, name, kind):
    assert client.request("PUT", f"/v1/{kind}/{name}", b"")[0] == 400


def test_an_outdated_upload_is_applied_with_a_warning(upload):
    outdated = upload.read()
    for method in {"put", "patch"} & set(upload.methods):
        assert upload.send(upload.edit) == (200, "")
        status, warning = upload.send(outdated, method=method.upper())
        assert status == 200 and warning.startswith("revision: not checked")
        assert "if_match" in warning if upload.conditional else "PATCH" in warning and "patch" in upload.methods


def test_an_outdated_upload_in_a_transaction_gets_a_warning(client, name):
    queue = client.request("PUT", f"/v1/queues/{name}")[2]
    status, _, response = client.request("POST", "/v1/txn", {"then": [queue | {"op": "queue.put"}]})
    assert status == 200 and response["warning"].startswith("then[0].revision: not checked")


@pytest.mark.parametrize("upload", sorted(set(BODIES) - {"breaker.put"}), indirect=True)
def test_if_match_rejects_an_outdated_upload(upload):
    outdated = upload.read()
    assert upload.send(outdated | {"if_match": outdated["revision"]}) == (200, "")
    outdated = upload.read()
    condition = {"If-Match": f'"{outdated["revision"]}"'}
    assert upload.send(upload.edit, headers=condition) == (200, "")
    edited = upload.read()
    assert upload.send(outdated, headers=condition) == (412, "")
    assert upload.read()["revision"] == edited["revision"]


@pytest.mark.parametrize("upload", ["policy.put", "guard.put"], indirect=True)
def test_if_match_does_not_bring_back_what_was_deleted(upload):
    outdated = upload.read()
    assert upload.client.request("DELETE", upload.path)[0] < 300
    assert upload.send(outdated, f"?if_match={outdated['revision']}") == (412, "")


@pytest.mark.parametrize("route", ["txn", "batch"])
def test_an_empty_upload_among_other_operations_is_rejected(client, name, route):
    def send(**fields):
        operations = [{"op": "policy.put", "name": name, **fields}]
        status, _, response = client.request("POST", f"/v1/{route}", {"then" if route == "txn" else "requests": operations})
        return status if route == "txn" else response["responses"][0]["status"]

    for on_purpose in {}, {"rules": []}:
        assert [send(**BODIES["policy.put"][0]), send(rules=None), send(**on_purpose)] == [200, 400, 200]
        assert client.request("GET", f"/v1/auth/policies/{name}")[2]["rules"] == []


def test_a_transaction_may_declare_only_the_state(client, name):
    """`coordd apply` sends this after the last setting has been removed from a file."""
    client.request("PUT", f"/v1/queues/{name}", {"rate": 5})
    assert client.request("POST", "/v1/txn", {"then": [{"op": "queue.put", "queue": name, "paused": False}]})[0] == 200


def test_an_action_reveals_no_stored_setting(client, name):
    """The node checks the rights for on_expire only in the entry, which is after it has decided the doubts."""
    client.request("PUT", f"/v1/queues/{name}", {"timeout": "5s"})
    for timeout in 5000, 5001:
        patch = {"op": "queue.patch", "queue": name, "timeout": timeout}
        for action in patch, {"op": "txn", "then": [patch]}:
            assert client.request("POST", "/v1/leases", {"on_expire": [action]})[0] == 400


def test_an_empty_task_file_is_rejected(client, name):
    for query, body, status in (("", b"", 400), ("?priority=1", b"\n", 400), ("", b"{}", 201), ("?payload=1", b"", 201)):
        assert client.request("POST", f"/v1/queues/{name}/tasks{query}", body)[0] == status
    assert client.request("GET", f"/v1/queues/{name}")[2]["ready"] == 2


@pytest.mark.parametrize("agent, statuses", [({}, [200, 201]), ({"User-Agent": "curl/8"}, [400, 400])])
def test_a_library_may_send_no_body_for_a_call_without_arguments(client, name, agent, statuses):
    client.request("PUT", f"/v1/queues/{name}", {"rate": 5})
    assert statuses == [client.request(method, f"/v1/queues/{name}{rest}", b"", agent | {"Idempotency-Key": name + method})[0]
                        for method, rest in (("PUT", ""), ("POST", "/tasks"))]


def test_a_library_is_told_what_its_empty_body_did(client, name):
    def warning(method, rest, key):
        return client.request(method, f"/v1/queues/{name}{rest}", b"", {"Idempotency-Key": name + key})[2].get("warning", "")

    assert not warning("PUT", "", "created") and not warning("PUT", "?rate=5", "set")
    assert "were reset" in warning("PUT", "", "reset")
    assert "no payload" in warning("POST", "/tasks", "task")


def test_only_a_library_may_batch_a_put_without_a_value(client, name):
    put = {"op": "kv.put", "key": name}
    requests = [put, put | {"idempotency_key": name}, put | {"ignore_value": True}]
    responses = client.request("POST", "/v1/batch", {"requests": requests})[2]["responses"]
    assert [(each["status"], "warning" in each["body"]) for each in responses] == [(400, False), (201, True), (200, False)]
