"""Random requests at the limits of the OpenAPI specification never stop a node or cause a server error.

One test fills the body with one nested operation. The other gives every string, number and array its largest size.
"""

import json
import os
import re

import pytest

from tests.support.document import Api, Maker, of_operation, resolve, situation, without_waiting

BODY_MAX = 1536 * 1024
OPERATIONS_MAX = 128
TOO_SLOW = 504  # On a busy machine, a sanitized node can need more than its 5 s for a huge request.
# Strings with their own syntax. The log stores the rules of a zone instead of its name, and this zone has very many.
FIXED = {"time_zone": "Asia/Gaza", "cron": "@daily"}


@pytest.fixture(scope="module")
def api(node):
    return Api(node.request("GET", "/v1/openapi.json")[2])


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def nested_schemas(api):
    """Returns the schema of each operation that a transaction can contain, by the name of the operation."""
    choices = resolve(api.document, resolve(api.document, api.members("txn")["then"])["items"])["oneOf"]
    schemas = [resolve(api.document, choice) for choice in choices]
    return {schema["properties"]["op"]["const"]: schema for schema in schemas}


def lease_with(operations):
    return {"op": "lease.create", "ttl": "1h", "on_expire": operations}


def shortest_with(client, maker, schema, field):
    """Returns a short operation that has the field and that the node accepts, or None if there is none."""
    for others in ([], *([name] for name in schema["properties"])):
        names = (*schema["required"], field, *others)
        operation = {name: FIXED.get(name) or maker.value(schema["properties"][name], name) for name in names}
        # The branch is never taken, so only the arguments are checked.
        if client.request("POST", "/v1/txn", {"else": [lease_with([operation])]})[0] == 200:
            return operation
    return None


def filled_with(operation):
    """Returns the largest transaction of leases whose on_expire lists repeat the operation."""
    lease = lease_with([operation] * OPERATIONS_MAX)
    return {"then": [lease] * min(OPERATIONS_MAX, (BODY_MAX - 16) // (len(compact(lease)) + 1))}


@pytest.mark.parametrize("stride", [100, pytest.param(1, marks=pytest.mark.campaign)])
def test_a_body_near_the_size_limit_that_repeats_one_nested_operation(own_node, api, stride):
    """The campaign tries every field of every operation. The quick run tries a sample, and the fields that the node expands."""
    schemas = nested_schemas(api)
    fields = [(name, field) for name, schema in sorted(schemas.items()) for field in schema["properties"]
              if field == "op" or field not in schema["required"]]
    statuses = set()
    with own_node().client() as client:
        for number, (name, field) in enumerate(fields):
            if number % stride and field != "time_zone":
                continue
            maker = Maker(api.document, f"{name}/{field}", {"lease": "L1"})
            operation = shortest_with(client, maker, schemas[name], field)
            if not operation:
                continue
            status, _, response = client.request("POST", "/v1/txn", compact(filled_with(operation)))
            assert status in (200, 409, 413, TOO_SLOW), (operation, response)
            statuses.add(status)
            if status == 200:
                revokes = [{"op": "lease.revoke", "id": each["result"]["lease"]} for each in response["results"]]
                assert client.request("POST", "/v1/txn", {"then": revokes})[0] in (200, TOO_SLOW)
    assert 200 in statuses
    assert 413 in statuses or (TOO_SLOW in statuses and os.environ.get("TEST_SANITIZE"))


class LargestMaker(Maker):
    """Makes most strings, numbers and arrays as large as their schema allows."""

    STRING_MAX = 70000  # Longer strings are values, which become no part of a key or a path.

    def value(self, schema, name=None):
        schema = resolve(self.document, schema)
        if name in self.known or "enum" in schema or self.random.random() < 0.2:
            return super().value(schema, name)
        if schema.get("type") in ("integer", "number"):
            return schema["maximum"]
        if schema.get("type") == "array" and "oneOf" not in resolve(self.document, schema["items"]):
            first = self.value(schema["items"])
            count = min(schema["maxItems"], max(1, BODY_MAX // 8 // len(compact(first))))
            plain = isinstance(first, str) and "pattern" not in schema["items"]
            return [f"{number:04}{first[4:]}" if plain else first for number in range(count)]
        return super().value(schema, name)

    def text(self, schema):
        if "pattern" in schema or "format" in schema or "maxLength" not in schema:
            return super().text(schema)
        return self.random.choice("az/") * min(schema["maxLength"], self.STRING_MAX)


def call_with_largest(client, api, operation, seed):
    name = f"{seed}-{operation}-".ljust(255, "n")
    known = of_operation(situation(client, name, operation), operation)
    # Keep the values that select an existing object or have their own syntax. All others become as large as possible.
    kept = {"lease", "token", "name", "queue", "schedule", "cron", "time_zone", "until", "number"}
    kept |= {"group"} if operation.startswith("group.") else set()
    kept |= {"id", "key", "prefix", "participant"} if seed % 2 else set()
    maker = LargestMaker(api.document, f"{seed}/{operation}", {key: known[key] for key in kept})
    _, path, described = api.paths[operation]
    wanted = set(described["x-required"]) | set(re.findall(r"{(\w+)}", path))
    arguments = {key: maker.value(schema, key) for key, schema in api.arguments(operation).items()
                 if key in wanted or maker.random.random() < 0.4}
    if operation == "group.wait":
        arguments["wait"] = "1ms"  # It waits by default.
    without_waiting(arguments, 1)
    if operation == "kv.put":
        arguments.pop("value", None)  # The body is the value.
    headers = {"Idempotency-Key": name} if maker.random.random() < 0.3 else None
    status, response = api.call(client, operation, arguments, maker.random, headers)
    expected = status < 500 or status == TOO_SLOW or response["code"] in ("nobody_eligible", "breaker_open")
    assert expected, (operation, arguments, response)
    return status


@pytest.mark.parametrize("rounds", [1, pytest.param(30, marks=pytest.mark.campaign)])
def test_every_operation_with_the_largest_arguments(own_node, api, rounds):
    operations = [name for name in sorted(api.paths) if not name.startswith(("cluster.", "auth.", "issuer."))]
    with own_node().client() as client:
        statuses = [call_with_largest(client, api, operation, seed) for seed in range(rounds) for operation in operations]
    assert sum(status < 400 for status in statuses) > len(statuses) / 3, "too few requests get past validation"
