"""What was released stays: every operation, argument, field and code, and the data. Each directory here is a version."""

import json
import lzma
import os
import re
import subprocess
import time
from pathlib import Path
from urllib.parse import urldefrag, urljoin

import pytest

from tests.released.layout import comparable
from tests.released.life import Life, NodeWithAllPorts, flags
from tests.support.node import Node
from tests.support.releases import changed

VERSIONS = sorted(path.parent for path in Path(__file__).parent.glob("*/life.json"))
TEXTS = {"title", "summary", "description", "example", "examples"}


# A wait in vain was a success: curl -f went on.
MENDED = {"/paths//v1/wait/get/responses/304", "/paths//v1/groups/{group}/wait/get/responses/304"}
# A guard may be by an election; then, and only then, it has no lock.
MENDED |= {'/paths//v1/guards/{prefix}/put/x-required/"lock"', '/components/schemas/op.guard.put/required/"lock"',
           "/components/schemas/guard/properties/lock/type: 'string' became ['string', 'null']"}
# These fields accept fractions. An integer is still returned as an integer.
FRACTIONS = re.compile("load|inflight|capacity|backoff_factor")


def named(items):
    """A list whose order says nothing: by what names each."""
    return {json.dumps([item.get("in"), item["name"]]) if isinstance(item, dict) and "name" in item else
            json.dumps(item, sort_keys=True): item for item in items}


def lost(old, new, where=""):
    """What the released document says, but for texts, and the new one does not."""
    if isinstance(old, dict) and isinstance(new, dict):
        if "oneOf" in new and "type" in old and re.search("/(parameters|requestBody|op\\.)", where):  # it takes more than before
            return min((lost(old, choice, where) for choice in new["oneOf"]), key=len)
        return [found for key in old if key not in TEXTS or isinstance(old[key], dict)
                for found in (lost(old[key], new[key], f"{where}/{key}") if key in new else [f"{where}/{key}"])]
    if isinstance(old, list) and isinstance(new, list):
        kept = {key: item for key, item in named(old).items()  # one that has grown is there, too
                if key in named(new) or not any(isinstance(each, dict) and not lost(item, each, where) for each in new)}
        return lost(kept, named(new), where)
    if (old, new) == ("integer", "number") and FRACTIONS.search(where):
        return []
    is_limit = where.endswith(("/maximum", "/maxLength", "/maxItems"))
    if is_limit and re.search("/(parameters|requestBod|op\\.)", where) and new > old:
        return []  # An argument accepts more than before.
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
    return {loss for loss in found if not loss.endswith("'/properties/warning")}  # Only a whole response has a warning.


def required(document):
    """The arguments without which requests are refused."""
    return {(path, method, name) for path, methods in document["paths"].items() for method, operation in methods.items()
            for name in operation.get("x-required", [])
            + [argument["name"] for argument in operation.get("parameters", []) if argument.get("required")]}


@pytest.fixture(params=VERSIONS, ids=lambda version: version.name)
def version(request):
    return request.param


def test_the_api_only_grows(version, tmp_path):
    old = json.loads(lzma.decompress((version / "openapi.json.xz").read_bytes()))
    with Node(tmp_path) as node:
        new = node.request("GET", "/v1/openapi.json")[2]
        for tag in old.get("tags", []):
            if "externalDocs" in tag:  # A page of the manual may move, but its released address must still lead to it.
                path = urldefrag(tag["externalDocs"].pop("url")).url
                path = urljoin(path, node.request("GET", path)[1].get("Location", ""))
                assert node.request("GET", urldefrag(path).url)[0] == 200, tag["name"]
    assert len(old["paths"]) > 50
    del old["info"]["version"]
    assert not losses(*comparable(old, new)) - MENDED
    now = {name for name in required(new) if name[0] in old["paths"] and name[1] in old["paths"][name[0]]}
    assert now == required(old) - {("/v1/guards/{prefix}", "put", "lock")}


def test_the_comparison_notices_what_is_lost(tmp_path):
    old = json.loads(lzma.decompress((VERSIONS[0] / "openapi.json.xz").read_bytes()))
    with Node(tmp_path) as node:
        new = node.request("GET", "/v1/openapi.json")[2]
    before = losses(*comparable(old, new))
    components = new["components"]
    body = components["requestBodies"]["lock_acquire_request"]["content"]["application/json"]["schema"]["properties"]
    del body["owner"], components["schemas"]["lock_grant"]["properties"]["token"]
    body["priority"]["maximum"] -= 1
    body["mode"]["x-default"] = "shared"
    components["schemas"]["lock_acquire_error"]["allOf"][1]["properties"].clear()
    del new["paths"]["/v1/queues/{queue}/claim"]["post"]["x-plain-text"]
    found = " ".join(losses(*comparable(old, new)) - before)
    for part in ("properties/owner", "lock_grant/properties/token", "priority/maximum", "acquire/post/responses/default",
                 "text/plain", "mode/default"):
        assert part in found


def test_the_command_line_only_grows(version):
    """Each command takes the flags that it took."""
    now = flags(os.environ["TEST_COORDD"])
    for command, its in json.loads((version / "life.json").read_text()).get("flags", {}).items():
        assert not set(its) - set(now[command]), command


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
        now = life.metrics()  # some come with what they count
        assert not [name for name in facts["metrics"] if name not in now]
