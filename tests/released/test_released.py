"""Every operation, argument, field, error code and flag of the last release still exists, and the data of every release opens."""

import json
import lzma
import os
import re
import subprocess
import time
from urllib.parse import urldefrag

import pytest

from tests.released.life import Life, NodeWithAllPorts, flags
from tests.released.tree import HERE, LAST, releases, removed
from tests.support.document import declare_defaults
from tests.support.node import Node
from tests.support.releases import changed

TEXTS = {"title", "summary", "description", "example", "examples"}
LEVEL = "x-level"  # The specification omits a level that every serving cluster has, which includes all released ones.


def named(items):
    """A list whose order says nothing: by what names each."""
    return {json.dumps([item.get("in"), item["name"]]) if isinstance(item, dict) and "name" in item else
            json.dumps(item, sort_keys=True): item for item in items}


def lost(old, new, where=""):
    """What the released document says, but for texts, and the new one does not."""
    if isinstance(old, dict) and isinstance(new, dict):
        if "oneOf" in new and "type" in old and re.search("/(parameters|requestBody|op\\.)", where):  # it takes more than before
            return min((lost(old, choice, where) for choice in new["oneOf"]), key=len)
        new = {LEVEL: old.get(LEVEL)} | new
        if where.endswith("/application/json"):
            old = {key: value for key, value in old.items() if key != "example"}
        return [found for key in old if key not in TEXTS or isinstance(old[key], dict)
                for found in (lost(old[key], new[key], f"{where}/{key}") if key in new else [f"{where}/{key}"])]
    if isinstance(old, list) and isinstance(new, list):
        kept = {key: item for key, item in named(old).items()  # one that has grown is there, too
                if key in named(new) or not any(isinstance(each, dict) and not lost(item, each, where) for each in new)}
        return lost(kept, named(new), where)
    is_limit = where.endswith(("/maximum", "/maxLength", "/maxItems"))
    if is_limit and re.search("/(parameters|requestBod|op\\.)", where) and new > old:
        return []  # An argument accepts more than before.
    if where.endswith("/x-body") and (old, new) == ("empty", "arguments"):
        return []  # The operation has got its first option.
    return [] if old == new else [f"{where}: {old!r} became {new!r}"]


def losses(old, new):
    """Like `lost`, but a field may refer to another schema if that schema has everything that the old one had."""
    found = set()
    for loss in lost(old, new):
        moved = re.search(r"'#/components/schemas/(\w+)' became '#/components/schemas/(\w+)'$", loss)
        old_schemas, new_schemas = old["components"]["schemas"], new["components"]["schemas"]
        if moved and {"$ref": f"#/components/schemas/{moved[1]}"} in new_schemas[moved[2]].get("allOf", []):
            continue  # It extends the old schema.
        found.update(lost(old_schemas[moved[1]], new_schemas[moved[2]], loss) if moved else [loss])
    return found


def required(document):
    """The arguments without which requests are refused."""
    return {(path, method, name) for path, methods in document["paths"].items() for method, operation in methods.items()
            for name in operation.get("x-required", [])
            + [argument["name"] for argument in operation.get("parameters", []) if argument.get("required")]}


def join_durations(schema):
    """0.10.0 lists the durations that a later level added as a third choice."""
    for child in schema.values() if isinstance(schema, dict) else schema if isinstance(schema, list) else ():
        join_durations(child)
    match schema:
        case {"oneOf": [{"pattern": "^[0-9Pp]"}, first, {"minimum": least}] as choices} if least == first["maximum"] + 1:
            first["maximum"] = choices.pop()["maximum"]


def exclude_zero(schema):
    for choice in schema.get("oneOf", [schema]):
        if choice.get("minimum") == 0:
            choice["minimum"] = 1


def follow_rejected_zeros(document):
    """Applies the lines `zero OPERATION ARGUMENT` of removed.txt."""
    operations = {each["operationId"]: each for methods in document["paths"].values() for each in methods.values()}
    for _, name, argument in (line.split() for line in removed() if line.startswith("zero ")):
        body = document["components"]["requestBodies"][name.replace(".", "_") + "_request"]
        for schema in body["content"]["application/json"]["schema"], document["components"]["schemas"][f"op.{name}"]:
            exclude_zero(schema["properties"][argument])
        exclude_zero(next(each for each in operations[name]["parameters"] if each.get("name") == argument)["schema"])


def comparable(document):
    """Removes the examples of responses, and replaces each reference to a shared response with that response."""
    document = declare_defaults(document)
    shared = document["components"]["responses"]
    for methods in document["paths"].values():
        for responses in (operation["responses"] for operation in methods.values()):
            for status, response in responses.items():
                if "$ref" in response:
                    responses[status] = shared[response["$ref"].rsplit("/", 1)[1]]
                for content in response.get("content", {}).values():
                    content.pop("example", None)
    return document


@pytest.fixture
def old():
    document = comparable(json.loads(lzma.decompress((LAST / "openapi.json.xz").read_bytes())))
    del document["info"]["version"]
    join_durations(document)
    follow_rejected_zeros(document)
    return document


@pytest.fixture
def node(tmp_path):
    with Node(tmp_path) as running:
        yield running


@pytest.fixture
def new(node):
    return comparable(node.request("GET", "/v1/openapi.json")[2])


def test_the_api_only_grows(old, new, node):
    pages = {tag["name"]: tag.get("externalDocs") for tag in new["tags"]}
    for tag in old["tags"]:
        if tag.pop("externalDocs", None):  # A topic keeps a page, but that page can have another name.
            assert node.request("GET", urldefrag(pages[tag["name"]]["url"]).url)[0] == 200, tag["name"]
    assert len(old["paths"]) > 50
    assert not losses(old, new)
    assert {name for name in required(new) if name[1] in old["paths"].get(name[0], ())} == required(old)


def test_the_comparison_notices_what_is_lost(old, new):
    components = new["components"]
    body = components["requestBodies"]["lock_acquire_request"]["content"]["application/json"]["schema"]["properties"]
    del body["owner"], components["schemas"]["lock_grant"]["properties"]["token"]
    body["priority"]["maximum"] -= 1
    body["ttl"]["oneOf"][1]["maximum"] -= 1
    body["mode"]["default"] = "shared"
    components["schemas"]["lock_acquire_error"]["allOf"][1]["properties"].clear()
    del new["paths"]["/v1/queues/{queue}/claim"]["post"]["x-plain-text"]
    found = " ".join(losses(old, new))
    for part in ("properties/owner", "lock_grant/properties/token", "priority/maximum", "ttl/oneOf", "lock_acquire_error/allOf",
                 "claim/post/x-plain-text", "mode/default"):
        assert part in found


def test_the_command_line_only_grows():
    def lines(commands):
        return {f"coordd {command} {flag}" for command in commands for flag in commands[command]}

    gone = lines(json.loads((LAST / "life.json").read_text())["flags"]) - lines(flags(os.environ["TEST_COORDD"]))
    assert gone == {line for line in removed() if line.startswith("coordd ")}


@pytest.mark.parametrize("version", [HERE / commit for commit in releases()], ids=releases())
def test_its_data_go_on(version, tmp_path):
    """As if the node had been killed under that version and started with this one."""
    facts = json.loads((version / "life.json").read_text())
    subprocess.run(["tar", "-xJf", version / "data.tar.xz"], cwd=tmp_path, check=True)
    ahead = tmp_path / "ahead"
    ahead.write_text(str(facts["time"] - int(time.time())))
    with NodeWithAllPorts(tmp_path, environment={"SHIM_AHEAD": str(ahead)}, preload=os.environ["TEST_SHIM"]) as node:
        life = Life(node, facts)
        now = life.looks(facts["looks"])
        assert not [found for path, then in facts["looks"].items() for found in changed(then, now[path], path)]
        life.goes_on()
        if version == LAST:  # Some metrics appear only with the objects that they count.
            gone = {line.removeprefix("metric ") for line in removed() if line.startswith("metric ")}
            assert {each.split()[0] for each in set(facts["metrics"]) - set(life.metrics())} == gone
