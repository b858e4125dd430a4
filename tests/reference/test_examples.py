"""Every operation has a current example, and every operation and field has a description."""

import pytest

from tests.reference import examples
from tests.reference.markup import COMMAND
from tests.support.node import Node

RECORD = f"run `{COMMAND}`"


@pytest.fixture(scope="module")
def document(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as node:
        return node.request("GET", "/v1/openapi.json")[2]


def differences(stored, real, where):
    """Compares field names and types. Null and an empty array match anything, because they can depend on timing."""
    if isinstance(stored, dict) and isinstance(real, dict):
        return [f"{where}.{name}" for name in stored.keys() ^ real.keys()] + [
            found for name in stored.keys() & real.keys() for found in differences(stored[name], real[name], f"{where}.{name}")]
    if isinstance(stored, list) and isinstance(real, list):
        return differences(stored[0], real[0], f"{where}[0]") if stored and real else []
    return [] if stored is None or real is None or type(stored) is type(real) else [where]


def test_the_comparison_finds_changes_of_shape():
    assert differences({"a": [{"b": 1}], "c": None}, {"a": [{"b": 2}], "c": "x"}, "") == []
    assert differences({"a": [{"b": 1}]}, {"a": [{"b": "1"}]}, "") == [".a[0].b"]
    assert differences({"a": 1}, {"a": 1, "new": 2}, "") == [".new"]


def task_example(task="7", token=41, limit=1, status=200, **fields):
    return {"parameters": {"id": task}, "request": {"token": token, "max": limit}, "status": status,
            "response": {"tasks": [{"id": task, "lease": "L2900000", "bytes": 10, "state": "done", "last": True} | fields]}}


def test_recording_keeps_an_example_in_which_only_incidental_numbers_differ():
    old, shifted = task_example(), task_example(task="8", token=42, lease="L2a00000", bytes=11)
    assert examples.updated({"kept": old, "removed": old}, {"kept": shifted, "added": shifted}) == {"kept": old, "added": shifted}


@pytest.mark.parametrize("change", [{"limit": 2}, {"status": 201}, {"added": 0}, {"bytes": "10"}, {"state": "dead"},
                                    {"last": False}])
def test_recording_replaces_an_example_that_has_changed(change):
    assert examples.updated({"a": task_example()}, {"a": task_example(**change)}) == {"a": task_example(**change)}


def test_every_operation_has_an_example(document):
    nested = {name[3:] for name in document["components"]["schemas"] if name.startswith("op.")}
    missing = (nested | examples.operations_of(document).keys()) - examples.stored().keys()
    assert not missing, f"add these to example_scenarios.py, and {RECORD}"


def test_the_examples_have_the_shape_of_real_responses(tmp_path):
    stored, real = examples.stored(), examples.record(tmp_path)
    assert not differences(stored, real, "examples"), RECORD
    assert not [name for name in stored if stored[name]["status"] != real[name]["status"]], RECORD


def test_the_specification_contains_the_examples(document):
    stored = examples.stored()
    for name, (_, _, operation) in examples.operations_of(document).items():
        if operation["tags"] != ["node"] and "response" in stored[name]:
            content = operation["responses"][str(stored[name]["status"])]["content"]
            assert stored[name]["response"] in [media.get("example") for media in content.values()], f"{name}: rebuild coordd"


def undescribed(node, where):
    """Yields the places of the fields and parameters that have no description."""
    if isinstance(node, list):
        for child in node:
            yield from undescribed(child, where)
    if not isinstance(node, dict):
        return
    if "in" in node and not node.get("description"):
        yield f"{where}.{node['name']}"
    for name, field in node.get("properties", {}).items():
        if name != "base64" and "const" not in field and not field.get("description"):
            yield f"{where}.{name}"
    for key, child in node.items():
        if key != "example":
            yield from undescribed(list(child.values()) if key == "properties" else child, where)


def test_everything_has_a_description(document):
    components, missing = document["components"], set()
    operations = {name: operation for name, (_, _, operation) in examples.operations_of(document).items()}
    missing |= {name for name, operation in operations.items() if not operation.get("summary")}
    for part in (operations, components["schemas"], components["requestBodies"], components["x-events"]):
        missing |= {found for name, node in part.items() for found in undescribed(node, name)}
    assert not missing, "set `.about` for " + " ".join(sorted(missing))
