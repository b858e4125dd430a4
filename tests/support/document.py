"""Creates valid requests from the OpenAPI specification, and checks responses against it."""

import base64
import functools
import random
import re
from urllib.parse import quote, urlencode

import pytest

from tests.support.node import read_response

TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")
VALIDATORS = {}  # Each indexes its document once, and keeps it alive.


@pytest.fixture(scope="module")
def document(node):
    return node.request("GET", "/v1/openapi.json")[2]


def operations(document):
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            if operation["tags"] != ["node"]:  # These endpoints are not in the operation tables.
                yield method.upper(), path, operation


def resolve(document, schema):
    while "$ref" in schema:
        place = document
        for part in schema["$ref"].lstrip("#/").split("/"):
            place = place[part]
        schema = place
    return schema


def declare_defaults(node):
    """Returns a copy that has each default in the keyword `default`, and not in its description."""
    if isinstance(node, list):
        return [declare_defaults(child) for child in node]
    if not isinstance(node, dict):
        return node
    copy = {"default" if key == "x-default" else key: declare_defaults(child) for key, child in node.items()}
    if "description" in node and ("x-default" in node or "x-default" in node.get("schema", {})):
        copy["description"], count = re.subn(r" Default: `[^`]+`\.$", "", node["description"])
        assert count, f"this description lacks its default: {node['description']}"
    return copy


@functools.cache
def validator_class(allows_other_fields: bool) -> type:
    """Adds three rules to JSON Schema: every field is documented, integers have no fraction, and times have one form."""
    import jsonschema  # Most tests import this file, but never check a schema.
    standard = jsonschema.Draft202012Validator

    def properties(validator, documented, value, schema):
        yield from standard.VALIDATORS["properties"](validator, documented, value, schema)
        if isinstance(value, dict) and not allows_other_fields:
            yield from (jsonschema.ValidationError(f"{key} is not documented") for key in value if key not in documented)

    def format_(_validator, name, value, _schema):
        if name == "date-time" and isinstance(value, str) and not TIME.fullmatch(value):
            yield jsonschema.ValidationError(f"{value!r} is not a time in UTC with milliseconds")

    types = standard.TYPE_CHECKER.redefine("integer", lambda _, value: type(value) is int)
    return jsonschema.validators.extend(standard, {"properties": properties, "format": format_}, type_checker=types)


def check(document: dict, schema: dict, value: object, where: str, allows_other_fields: bool = False) -> None:
    """References in the schema are relative to the document."""
    key = id(document), allows_other_fields
    if key not in VALIDATORS:
        VALIDATORS[key] = validator_class(allows_other_fields)(document)
    for error in VALIDATORS[key].evolve(schema=schema).iter_errors(value):
        causes = "".join(f"\n  {cause.json_path}: {cause.message}" for cause in error.context)
        raise AssertionError(f"{where}, at {error.json_path}: {error.message}{causes}")


def is_duration(schema: dict) -> bool:
    return any(choice.get("pattern") == "^[0-9Pp]" for choice in schema.get("oneOf", ()))


def is_time(schema: dict) -> bool:
    return any(choice.get("format") == "date-time" for choice in schema.get("oneOf", ()))


def unambiguous(schema: dict, value: object) -> object:
    """Adds the unit to a duration that could look like seconds, and moves a time in 1970 to 2001."""
    if not isinstance(value, int) or value <= 0:
        return value
    if is_duration(schema) and (value < 10000 or value % 3600 == 0):
        return f"{value}ms"
    return value + 10**9 if is_time(schema) and value < 10**9 else value


class Maker:
    """Makes values that a schema allows. `known` gives those of some names."""

    def __init__(self, document, seed, known):
        self.document, self.random, self.known = document, random.Random(seed), known

    def value(self, schema, name=None):
        schema = resolve(self.document, schema)
        fits = schema.get("type") != "integer" or not isinstance(self.known.get(name), str)  # A nested counter has a `value` too.
        if name in self.known and self.random.random() < 0.7 and fits:
            return self.known[name]
        if "const" in schema:
            return schema["const"]
        if "enum" in schema:
            return self.random.choice(schema["enum"])
        if "oneOf" in schema:
            return unambiguous(schema, self.value(self.random.choice(schema["oneOf"])))
        kind = schema.get("type")
        if kind == "object":
            if "properties" not in schema:
                return {"name": self.value(schema["additionalProperties"])}
            if "base64" in schema["properties"]:
                return {"base64": base64.b64encode(self.random.randbytes(self.random.randrange(1, 9))).decode()}
            return self.object(schema)
        if kind == "array":
            return [self.value(schema["items"])
                    for _ in range(self.random.randrange(schema.get("minItems", 0), min(3, schema["maxItems"]) + 1))]
        if kind == "string":
            return self.text(schema)
        if kind == "boolean":
            return self.random.random() < 0.5
        if kind in ("integer", "number"):
            top = min(schema["maximum"], schema["minimum"] + self.random.choice((0, 1, 5, 1 << 53)))
            return self.random.randrange(schema["minimum"], top + 1)
        if kind == "null":
            return None
        assert kind is None, schema
        return self.random.choice([1, "x", [True], {"a": {"b": []}}])  # any JSON; null is the same as none

    def object(self, schema):
        wanted = set(schema.get("required", []))
        made = {name: self.value(part, name) for name, part in schema["properties"].items()
                if name in wanted or self.random.random() < 0.4}
        return {"value": ""} | made if made.get("op") == "kv.put" and not made.get("ignore_value") else made

    def text(self, schema):
        pattern = schema.get("pattern")
        if pattern == "^L[0-9a-f]+$":
            return self.random.choice((self.known["lease"], "L1"))
        if pattern:
            assert pattern == "^[0-9Pp]", pattern
            return self.random.choice(("30s", "0m30s", "PT30S", "30 seconds"))
        if schema.get("format") == "date-time":
            return "2031-05-06T07:08:09+01:00"
        size = self.random.randrange(max(1, schema.get("minLength", 0)), min(schema.get("maxLength", 9), 9) + 1)
        return "".join(self.random.choice("abcä/%+ &") for _ in range(size))


def in_query(value):
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, list):
        return ",".join(value) if all(isinstance(item, str) for item in value) else None
    if isinstance(value, dict) and "base64" in value:
        return base64.b64decode(value["base64"])
    return value if isinstance(value, (str, int)) else None


class Api:
    """The operations of the document, by name."""

    def __init__(self, document):
        self.document = document
        self.paths = {operation["operationId"]: (method, path, operation) for method, path, operation in operations(document)}

    def arguments(self, name):
        """Parameter or member -> schema, without what all requests of a kind may have."""
        method, path, operation = self.paths[name]
        found = {each: schema for each, schema in self.parameters(name).items() if "." not in each}
        return found | self.members(name)

    def parameters(self, name):
        """With the fields of records: claim.max."""
        return {p["name"]: p["schema"] for p in self.paths[name][2]["parameters"] if "$ref" not in p}

    def members(self, name):
        """Of the object, where an array may stand too."""
        body = resolve(self.document, self.paths[name][2].get("requestBody", {})).get("content", {}).get("application/json")
        schema = resolve(self.document, body["schema"]) if body else {}
        return schema.get("oneOf", [schema])[0].get("properties", {})

    def call(self, client, name, arguments, rng=None, headers=None):
        """With some in the query and the others in the body, where the document allows both. Everything that comes back
        is as documented. Gives status and answer; the answer of a stream is None."""
        method, path, operation = self.paths[name]
        places = {p["name"]: p["in"] for p in operation["parameters"] if "$ref" not in p}
        members, query, body = self.members(name), {}, {}
        for key, value in arguments.items():
            text = in_query(value)
            if isinstance(value, dict) and value and (rng or random).random() < 0.5 \
                    and all(f"{key}.{part}" in places for part in value):
                query.update({f"{key}.{part}": in_query(of_part) for part, of_part in value.items()})
            elif places.get(key) == "path":
                path = path.replace("{%s}" % key, quote(text if isinstance(text, bytes) else str(text), safe=""))
            elif key not in members or (key in places and text is not None and (rng or random).random() < 0.5):
                query[key] = text
            else:
                body[key] = value
        assert "{" not in path, (name, arguments)
        needs_body = name == "queue.enqueue" or (method == "PUT" and members)
        client.send(method, path + ("?" + urlencode(query) if query else ""), body if body or needs_body else None, headers)
        return self.reply(client, name)

    def reply(self, client, name):
        operation = self.paths[name][2]
        response = client.connection.getresponse()
        kind, status = (response.getheader("Content-Type") or "").split(";")[0], response.status
        assert str(status) in operation["responses"], f"the outcomes of {name} lack status {status}: {response.read1(500)}"
        documented = resolve(self.document, operation["responses"][str(status)])
        if status < 300:
            sent = {header for header in self.document["components"]["headers"] if response.getheader(header) is not None}
            assert sent <= {*documented["headers"], "Coord-Leader", "Coord-Term"}, (name, sent)
        if kind == "text/event-stream":  # has no end; what it says: test_watch.py
            assert kind in documented["content"]
            first = response.read1(64)
            assert first[:1] in b":ide", first
            client.close()
            return status, None
        status, _, answer = read_response(response)
        assert status in (204, 304) or kind in [each.split(";")[0] for each in documented["content"]], (name, status, kind)
        if status in (204, 304):
            assert "content" not in documented and answer == ""
        elif status < 300 and kind == "application/json":
            check(self.document, documented["content"][kind]["schema"], answer, name)
        elif status >= 300:
            check(self.document, documented["content"][kind]["schema"], answer, name, allows_other_fields=True)
            assert resolve(self.document, {"$ref": "#/components/schemas/problem"})["x-codes"][answer["code"]] == status
            groups = self.document["components"]["x-error-groups"]
            listed = operation["x-errors"] + [code for group in operation["x-error-groups"] for code in groups[group]["codes"]]
            assert answer["code"] in listed, f"the outcomes of {name} lack {answer['code']}"
        return status, answer


SMALL = [("counter", "PUT", "/v1/counters/{}?value=1"), ("latch", "PUT", "/v1/latches/{}?count=2"),
         ("limit", "POST", "/v1/limits/{}/take?rate=100"), ("breaker", "PUT", "/v1/breakers/{}"),
         ("commit", "POST", "/v1/commits/{}?participants=a"), ("commit", "POST", "/v1/commits/{}/vote?participant=a&vote=yes"),
         ("quota", "PUT", "/v1/quotas/{0}?paths=/kv/{0:.200}-limited&max_bytes=1"),
         ("policy", "PUT", "/v1/auth/policies/{}"), ("token", "POST", "/v1/auth/tokens?name={}")]
KEYS = [{"kty": "OKP", "crv": "Ed25519", "x": "A" * 43}]


def znode_situation(client, name, operation):
    """Replaces the tree of znodes by an import, which stays unfinished for the operations on imports."""
    client.request("DELETE", "/v1/zookeeper/import")
    for znode in client.request("GET", "/v1/znodes?shallow=true")[2]["znodes"]:
        client.request("POST", "/v1/txn", {"then": [{"op": "znode.delete", "name": znode["name"], "recursive": True}]})
    known = {"id": client.request("POST", "/v1/zookeeper/import")[2]["id"],
             "znodes": [{"path": f"/{name}", "acl": [{"permissions": 31, "scheme": "world", "id": "anyone"}]}]}
    assert client.request("POST", "/v1/zookeeper/import/add", known)[0] == 200
    if not operation.startswith("znode.import"):
        assert client.request("POST", f"/v1/zookeeper/import/finish?id={known['id']}")[0] == 200
    return known | {"session": "L1"}


def situation(client, name, operation="txn"):
    """Creates the objects that the operation can act on, and returns the arguments that name them.

    An operation of one primitive gets only the objects of that primitive, because the others would cost 20 more writes.
    """
    kind = operation.split(".")[0]

    def create(owners, method, path, body=None):
        if kind not in owners.split() + ["txn", "wait", "watch", "lease"]:
            return {"token": 1, "revision": 1, "number": 1, "tasks": [{"id": "1", "token": 1}]}
        status, _, answer = client.request(method, path, body)
        assert status in (200, 201), (path, answer)
        return answer

    lease = client.request("POST", "/v1/leases?ttl=10m")[2]["lease"]
    lifetime = "ttl=10m" if operation == "lock.extend" else f"lease={lease}"
    lock = create("lock kv guard", "POST", f"/v1/locks/{name}/acquire?{lifetime}")["token"]
    term = create("election guard", "POST", f"/v1/elections/{name}/campaign?candidate=me&lease={lease}")["token"]
    revision = create("kv guard", "PUT", f"/v1/kv/{name}", b"value")["revision"]
    create("kv guard", "PUT", f"/v1/guards/{name}-guarded/?lock={name}")
    create("queue schedule", "POST", f"/v1/queues/{name}/tasks", {})
    task = create("queue schedule", "POST", f"/v1/queues/{name}/claim?lease={lease}")["tasks"][0]
    create("schedule", "PUT", f"/v1/schedules/{name}?queue={name}&every=1h")
    create("group", "PUT", f"/v1/groups/{name}")
    member = create("group", "PUT", f"/v1/groups/{name}/members/m1?ttl=10m")["token"]
    sent = create("group", "POST", f"/v1/groups/{name}/broadcast?name=news")["number"]
    begun = create("once", "POST", f"/v1/once/{name}/begin?ttl=10m")["token"]
    inside = create("barrier", "POST", f"/v1/barriers/{name}/enter?id=a&parties=1&ttl=10m")["token"]
    for owner, method, path in SMALL:
        create(owner, method, path.format(name))
    trust = {"issuer": name, "audience": "coordd", "keys": KEYS}
    if kind == "issuer":
        create("issuer", "PUT", f"/v1/auth/issuers/{name}", trust)
    znodes = znode_situation(client, name, operation) if kind == "znode" else {}
    return trust | {
            "lease": lease, "id": lease, "ids": [lease], "name": name, "names": [name + "1", name + "2"], "key": name,
            "at": revision,
            "prefix": name, "lock": name, "candidate": "me", "value": "x", "to": "nobody", "node": "n1", "until": "revision:1",
            "token": {"lock": lock, "election": term, "queue": task["token"], "group": member,
                      "once": begun, "barrier": inside}, "task": task["id"],
            "participants": ["a"], "participant": "a", "vote": "yes", "parties": 1, "count": 1, "rate": 100, "rules": [],
            "group": name, "member": "m1", "number": sent, "reporter": "me", "results": [{"id": "m1", "ok": 1}],
            "members": [{"group": name, "id": "m1", "token": member}],
            "queue": name, "schedule": name, "progress": 1, "every": "1h", "cron": "*/5 * * * *",
            "time_zone": "Europe/Berlin"} | znodes


def of_operation(known, operation):
    """What some operations call by the same name: each has its own."""
    kind = operation.split(".")[0]
    known["token"] = known["token"].get(kind, 1)
    if kind == "queue":
        known["id"] = known["task"]
    if kind == "group":
        known["id"] = "m1"
    if kind in ("quota", "usage"):
        known |= {"paths": [f"/kv/{known['name']}-limited"], "max_bytes": 1, "path": "/kv/"}
    if kind == "barrier":
        known["id"] = "a"
    if kind == "counter":
        known["value"] = 7
    if operation == "lock.extend":
        known["ttl"] = "1h"
    if operation == "group.shard_ack":
        known["number"] = 0  # of a shard
    if operation in ("queue.put", "queue.patch"):
        known["lease"] = "10s"  # a duration there
    return known


def without_waiting(arguments, wait_ms):
    for each in [arguments] + [value for value in arguments.values() if isinstance(value, dict)]:
        if "wait" in each:
            each["wait"] = f"{wait_ms}ms"


# Texts that have a syntax of their own, or must name something.
SYNTAX = {"peer", "until", "cursor", "id", "path", "types", "since", "min_revision", "initial", "cron", "time_zone", "lease"}
