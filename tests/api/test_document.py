"""The OpenAPI document is enough to drive every operation, and every reply has what it promises."""

import json
import os
import random
import re
from urllib.parse import quote, urlencode

import pytest

from tests.support.document import SYNTAX, Api, Maker, check, of_operation, resolve, situation, unambiguous, without_waiting


@pytest.fixture(scope="module")
def api(document):
    return Api(document)


def test_the_document_is_whole(api, document):
    assert document["openapi"] == "3.1.0"
    assert set(api.paths) >= {"lease.create", "lock.acquire", "lock.hold", "election.campaign", "kv.put", "kv.get", "txn", "watch", "wait"}
    for name, (method, path, operation) in api.paths.items():
        assert operation["summary"], name
        in_path = {p["name"] for p in operation["parameters"] if p.get("in") == "path"}
        assert in_path == set(re.findall(r"{(\w+)}", path)), name
        assert set(operation["x-required"]) <= set(api.arguments(name)), name
        headers = {resolve(document, p)["name"] for p in operation["parameters"] if resolve(document, p)["in"] == "header"}
        if "if_match" in api.arguments(name):
            assert "If-Match" in headers, name
        if method in ("PUT", "DELETE") and not name.startswith("cluster."):
            assert headers >= {"Idempotency-Key", "Coord-Fence"}, name


def everything_in(node):
    if isinstance(node, dict):
        yield node
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from everything_in(child)


def test_the_document_suits_generators(client, api, document):
    def unique(pairs):
        assert len(dict(pairs)) == len(pairs), sorted(name for name, _ in pairs)
        return dict(pairs)

    client.send("GET", "/v1/openapi.json")
    json.loads(client.connection.getresponse().read(), object_pairs_hook=unique)
    for node in everything_in(document):
        resolve(document, node)
        if node.get("type") in ("integer", ["integer", "null"]):
            assert node["format"] == "int64", node
        assert "(?" not in str(node.get("pattern")), node
    tags = {tag["name"] for tag in document["tags"]}
    for name, (method, path, operation) in api.paths.items():
        assert set(operation["tags"]) <= tags, f"add the tag of {name} to api/openapi/base.json"
        parameters = [resolve(document, each) for each in operation["parameters"]]
        assert not any(node.get("type") == "object" for node in everything_in(parameters)), name
        body = resolve(document, operation.get("requestBody", {}))
        schema = body.get("content", {}).get("application/json", {}).get("schema", {})
        in_body = schema.get("oneOf", [schema])[0].get("required", [])
        in_query = [each["name"] for each in parameters if each["in"] == "query" and each.get("required")]
        assert in_body + in_query == operation["x-required"] and body.get("required", False) == bool(in_body), name


def test_every_request_body_has_a_name(client):
    document = client.request("GET", "/v1/openapi.json")[2]
    bodies = [resolve(document, node["requestBody"]) for node in everything_in(document["paths"]) if "requestBody" in node]
    schemas = [body["content"]["application/json"]["schema"] for body in bodies if "application/json" in body["content"]]
    names = [each["title"] for schema in schemas for each in (schema, *schema.get("oneOf", []))]
    assert names and len(set(names) - set(document["components"]["schemas"])) == len(names)


@pytest.mark.parametrize("schema, good, bad", [
    ({"minimum": 1}, 1, 0), ({"pattern": "^L"}, "L1", "1"), ({"maxItems": 1}, [1], [1, 2]), ({"type": "integer"}, 1, 1.0),
    ({"oneOf": [{"minimum": 1}, {"maximum": 1}]}, 2, 1), ({"properties": {"a": {}}}, {"a": 1}, {"b": 1}),
    ({"format": "date-time"}, "2031-05-06T07:08:09.000Z", "2031-05-06T07:08:09Z")])
def test_the_checker_rejects_violations(schema: dict, good: object, bad: object) -> None:
    document, reference = {"components": {"sample": schema}}, {"items": {"$ref": "#/components/sample"}}
    check(document, reference, [good], "sample")
    with pytest.raises(AssertionError, match=r"sample, at \$\[1\]"):
        check(document, reference, [good, bad], "sample")


def test_long_keys_and_values_fit_the_schema_of_the_response(client, api, name):
    key = name.ljust(300, "k")
    assert client.request("PUT", f"/v1/kv/{key}", b"v" * 1000)[0] == 201
    assert api.call(client, "kv.get", {"key": key}, headers={"Accept": "application/json"})[1]["value"] == "v" * 1000


def test_the_endpoints_of_the_node_match_the_document(client, document):
    paths = [path for path, methods in document["paths"].items() if methods.get("get", {}).get("tags") == ["node"]]
    assert {"/healthz", "/readyz", "/livez", "/version", "/metrics", "/v1/stats"} <= set(paths)
    for path in paths:
        status, headers, response = client.request("GET", path)
        content = document["paths"][path]["get"]["responses"][str(status)]["content"]
        check(document, content[headers["Content-Type"].split(";")[0]]["schema"], response, path)


# What this situation does not give: one node has no members to move about, and nobody waits.
NEEDS = {"lock.transfer", "election.transfer", "lock.yield", "lock.release_many", "cluster.add", "cluster.promote", "cluster.remove",
         "cluster.transfer", "group.shard_ack", "once.forget"}
GONE = {"lease.revoke": 1, "lock.release": 2, "lock.break": 2, "election.resign": 2, "election.break": 2, "kv.delete": 2, "kv.delete_prefix": 2,
        "guard.delete": 2, "queue.delete": 2, "schedule.delete": 2, "group.leave": 2, "group.fail": 2, "group.delete": 2}


@pytest.mark.parametrize("where", ["query", "body"])
def test_every_operation_succeeds_with_what_the_document_says_it_needs(client, api, name, where):
    """Path, and what is required; nothing else. As parameters, and as members of the body."""
    rng = random.Random()
    rng.random = (lambda: 0.0) if where == "query" else (lambda: 1.0)
    for operation in sorted(set(api.paths) - NEEDS, key=lambda o: GONE.get(o, 0)):
        known = situation(client, f"{name}-{operation.replace('.', '-')}-{where}", operation)
        method, path, described = api.paths[operation]
        wanted = set(described["x-required"]) | set(re.findall(r"{(\w+)}", path))
        if operation == "guard.delete" or operation == "guard.get":
            known["prefix"] += "-guarded/"
        if operation == "kv.delete_prefix":
            wanted.add("prefix")  # or a range: one of them
        if operation in ("lock.hold", "lock.acquire", "election.campaign", "election.hold", "once.begin", "commit.begin", "token.create"):
            known["name"] += "-new"
        if operation == "group.leave":
            wanted.add("token")  # or force: one of them
        if operation == "schedule.put":
            wanted.add("every")  # or cron: one of them
        if operation == "guard.put":
            wanted.add("lock")  # or election: one of them
        known = of_operation(known, operation) | {"queues": [known["queue"], known["queue"] + "-other"]}
        arguments = {key: known[key] for key in wanted}
        if operation in ("queue.delete", "group.delete"):
            arguments["force"] = True  # it has a claimed task, a member
        status, answer = api.call(client, operation, arguments, rng)
        assert status < 300, (operation, arguments, answer)


@pytest.mark.parametrize("turns", [3, pytest.param(10, marks=pytest.mark.campaign)])
def test_every_operation_with_any_arguments(own_node, api, name, turns):
    """Values made from the schemas, some of things that are there. Never a 400, but where a text has a syntax of its own."""
    node = own_node()
    seen = {}
    with node.client() as client:
        for seed in range(turns):
            for operation in sorted(api.paths):
                known = situation(client, f"{name}-{seed}-{operation}", operation)
                known = of_operation(known, operation) | {"wait": "20ms"}
                if operation.startswith("cluster."):
                    known["name"] = "n9"  # not this node itself
                maker = Maker(api.document, f"{seed}/{operation}", known)
                method, path, described = api.paths[operation]
                wanted = set(described["x-required"]) | set(re.findall(r"{(\w+)}", path)) | ({"lock"} if operation == "guard.put" else set())
                arguments = {key: maker.value(schema, key) for key, schema in api.arguments(operation).items()
                             if key in wanted or maker.random.random() < 0.4}
                if operation == "group.wait":
                    arguments["wait"] = "20ms"  # waits unless it is told not to
                without_waiting(arguments, 20)
                if method == "PUT" and operation == "kv.put":
                    arguments.pop("value", None)  # the body is
                status, answer = api.call(client, operation, arguments, maker.random)
                nobody = operation == "group.pick" and answer["code"] == "nobody_eligible" if status == 503 else False
                assert status < 500 or nobody or operation.startswith("cluster."), (operation, arguments, answer)
                if status == 400:
                    assert re.split(r"[.\[]", answer.get("field", ""))[-1] in SYNTAX, (operation, arguments, answer)
                seen.setdefault(operation, set()).add(status)
    assert set(seen) == set(api.paths)
    assert all(min(statuses) < 500 for statuses in seen.values()), seen


def wrong_values(api, schema):
    """Those that the schema forbids: of other types, and around its limits."""
    schema = resolve(api.document, schema)
    choices = schema.get("oneOf", [schema])
    kinds = {c.get("type") for c in choices if c.get("type")}
    kinds |= {"integer"} if "number" in kinds else set()
    for value, kind in ((True, "boolean"), (7, "integer"), ("text", "string"), ([7], "array"), ({"x": 1}, "object"), (1.5, "number")):
        as_text = kind in ("integer", "number") and "string" in kinds  # 7 is read as "7"
        if kinds and kind not in kinds and not as_text:
            yield value
    integers = [choice for choice in choices if choice.get("type") in ("integer", "number")]
    for value in [choice[limit] + step for choice in integers for limit, step in (("minimum", -1), ("maximum", 1))]:
        if not any(choice["minimum"] <= value <= choice["maximum"] for choice in integers):
            yield unambiguous(schema, value)
    for choice in choices:
        if "maxLength" in choice and "oneOf" not in schema:
            yield "x" * (choice["maxLength"] + 1)
        if choice.get("minLength", 0) > 0:
            yield ""
        if "enum" in choice:
            yield "none of them"
        if "pattern" in choice and kinds <= {"string", "integer"}:
            yield "no match"


def somewhere(path):
    return re.sub(r"{\w+}", "L1", path.replace("{number}", "1"))


def test_every_operation_refuses_what_the_document_forbids(client, api, name):
    """Each member of each body, with each wrong value: 400 that names it."""
    tried = 0
    for operation, (method, path, _) in sorted(api.paths.items()):
        for place, members in (("body", api.members(operation)), ("query", api.arguments(operation) | api.parameters(operation))):
            for member, schema in members.items():
                schema = resolve(api.document, schema)
                kinds = {choice.get("type") for choice in schema.get("oneOf", [schema])}
                if "{%s}" % member in path or (place == "query" and "array" in kinds):
                    continue
                for value in wrong_values(api, schema):
                    digits = isinstance(value, int) and not isinstance(value, bool)
                    if place == "query" and not (isinstance(value, str) or (digits and "integer" in kinds)):
                        continue  # there everything is a text
                    if place == "query" and len(str(value)) > 10000:
                        continue  # The URL would be too long.
                    target = somewhere(path)
                    body = None
                    if place == "body":
                        body = {member: value}
                    else:
                        target += f"?{member}={quote(str(value))}"
                    status, _, answer = client.request(method, target, body)
                    assert status == 400 and answer["code"] == "bad_field", (operation, place, member, value, answer)
                    named = answer["field"] if "." in member else re.split(r"[.\[]", answer["field"])[0]
                    assert named == member, (operation, member, value, answer)
                    tried += 1
        status, _, answer = client.request(method, somewhere(path) + "?no_such=1")
        assert (status, answer["field"]) == (400, "no_such"), operation
    assert tried > 300, tried


def test_every_operation_says_what_is_missing(client, api, name):
    for operation, (method, path, described) in sorted(api.paths.items()):
        for missing in described["x-required"]:
            known = {"ttl": "1h", "token": 1, "ids": "L1", "names": "a", "queues": "a", "lease": "L1", "candidate": "x", "value": "x", "to": "x", "node": "n1", "name": "n9",
                     "id": "00000000000000aa", "peer": "127.0.0.1:1", "lock": "a", "until": "revision:1", "progress": 1, "queue": "a",
                     "key": "a", "member": "m1", "reporter": "me", "participants": "a", "participant": "a", "vote": "yes", "parties": 1,
                     "count": 1, "rate": 1, "issuer": "a", "audience": "a", "keys": "[]", "paths": "/kv/none", "max_bytes": 1}
            lists = {"results": [{"id": "m1"}], "members": [], "znodes": [{"path": "/a", "acl": [{}]}]}  # in the body only
            known |= {"id": 1} if operation.startswith("znode.") else {}
            given = {key: (known | lists)[key] for key in described["x-required"] if key != missing}
            query, body = {k: v for k, v in given.items() if k in known}, {k: v for k, v in given.items() if k in lists}
            status, _, answer = client.request(method, somewhere(path) + ("?" + urlencode(query) if query else ""), body or None)
            assert (status, answer["code"], answer["field"]) == (400, "bad_field", missing), (operation, answer)


def test_every_operation_of_transactions(client, api, document, name):
    """Each that the document lets stand in one, with arguments made from its schema there; all in one go where that works."""
    choices = [resolve(document, choice) for choice in document["components"]["schemas"]["operation"]["oneOf"]]
    names = {choice["properties"]["op"]["const"] for choice in choices}
    assert names >= {"kv.compare", "kv.put", "lock.check", "lock.release", "election.check", "lease.revoke", "txn"}
    assert not names & {"lock.renew", "lease.renew", "watch", "lock.hold", "cluster.add", "guarded"}
    done = set()
    for seed in range(10):
        for choice in choices:
            operation = choice["properties"]["op"]["const"]
            if seed > (0 if os.environ.get("TEST_SANITIZE") else 2) and operation in done:
                continue
            known = situation(client, f"{name}-{seed}-{operation}", operation)
            known = of_operation(known, operation) | {"wait": 0, "if": [], "then": [], "else": []}
            maker = Maker(document, f"{seed}/{operation}", known)
            item = maker.object(choice)
            if operation == "guard.put" and "election" not in item:
                item["lock"] = name  # one of them
            without_waiting(item, 0)
            if operation in ("group.put", "group.patch"):
                item |= {"detector": "phi", "guard": 30, "eject": 50, "shards": 2}  # Most of the other settings need one of these.
            if operation == "queue.enqueue" and seed:  # Debouncing excludes several other options.
                item = {key: value for key, value in item.items() if key not in ("debounce", "max_delay", "named")}
            client.send("POST", "/v1/txn", {"then": [item]})
            status, answer = api.reply(client, "txn")
            if status == 200:
                (result,) = answer["results"]
                done.add(operation)
            elif status == 409:
                (result,) = answer["refused"]
            else:
                assert status == 422 or re.split(r"[.\[]", answer["field"])[-1] in SYNTAX, (item, answer)
                continue
            assert result["op"] == operation and 200 <= result["status"] < 500, result
            if result["status"] < 300 and result["result"] is not None and operation in api.paths:
                shape = api.paths[operation][2]["responses"][str(result["status"])]["content"].get("application/json", {"schema": {}})
                check(document, shape["schema"], result["result"], operation)
    assert done >= names - NEEDS - {"wait", "lock.acquire_many", "token.create", "token.rotate"}, names - done


def test_refusals_match_the_document(client, api, name):
    known = situation(client, name) | {"ttl": "1h"}
    for operation, (method, path, described) in api.paths.items():
        of_holders = path.startswith(("/v1/locks/{name}", "/v1/elections/{name}")) and method == "POST"
        if not of_holders or operation in ("lock.break", "lock.yield", "election.break", "election.yield"):
            continue
        wanted = set(described["x-required"]) | {"name"}
        arguments = {key: known[key] for key in wanted} | ({"candidate": "you"} if "candidate" in wanted else {})
        if "token" in wanted:
            arguments["token"] = known["token"][operation.split(".")[0]] - 1
        status, _ = api.call(client, operation, arguments)
        assert status in (409, 423), (operation, status)
