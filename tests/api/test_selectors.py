"""An empty selector, as from an unset variable, never widens a write."""

import pytest

# An empty value of these optional strings selects nothing, so it widens no write.
VALUES = set("""owner meta reason value dead_letter payload key after headers worker claim.worker claim.queues result error
    progress cursor cron time_zone address version tags metrics health_reason response detail policies keys queue.enqueue:group
    schedule.put:group schedule.patch:group group.join:zone""".split())
SELECTORS = {
    "kv.delete_prefix": ["prefix", "from", "to"], "queue.purge": ["group"], "queue.redrive": ["id", "group"],
    "group.broadcast": ["zone", "tag"], "cluster.transfer": ["to"], "znode.import_begin": ["path"]}


@pytest.fixture(scope="module")
def writes(node):
    paths = node.request("GET", "/v1/openapi.json")[2]["paths"]
    return {operation["operationId"]: (method.upper(), path, operation.get("parameters", []))
            for path, methods in paths.items() for method, operation in methods.items() if method not in ("get", "head")}


def may_be_empty(parameter):
    schema = parameter.get("schema", {})
    return (parameter.get("in") == "query" and not parameter.get("required") and schema.get("type") in ("string", "array")
            and not {"enum", "pattern", "minLength", "minItems"} & set(schema))


def test_every_optional_string_of_a_write_is_classified(writes):
    found = {name: [each["name"] for each in parameters
                    if may_be_empty(each) and not {each["name"], f"{name}:{each['name']}"} & VALUES]
             for name, (_, _, parameters) in writes.items()}
    assert {name: fields for name, fields in found.items() if fields} == SELECTORS


@pytest.mark.parametrize("operation, field", [(name, field) for name, fields in SELECTORS.items() for field in fields])
def test_an_empty_selector_is_rejected(client, writes, operation, field):
    method, path, _ = writes[operation]
    path = path.format(queue="q", group="g")
    for status, _, error in client.request(method, f"{path}?{field}="), client.request(method, path, {field: ""}):
        assert (status, error["field"]) == (400, field) and "is empty" in error["detail"]
    assert f"{field} is null" in client.request(method, path, {field: None})[2]["detail"]


def test_an_empty_selector_in_a_transaction_deletes_nothing(client, name):
    client.request("PUT", f"/v1/kv/{name}", "kept")
    for empty in "", {"base64": ""}:
        status, _, error = client.request("POST", "/v1/txn", {"then": [{"op": "kv.delete_prefix", "from": name, "to": empty}]})
        assert (status, error["field"]) == (400, "then[0].to")
    assert client.request("GET", f"/v1/kv/{name}")[0] == 200
