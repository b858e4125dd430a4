"""What code generators need: no declared defaults, and a variant with one place and one form for each argument."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.document import declare_defaults, operations, resolve
from tests.support.node import Node

# These headers are other places for the arguments `if_match`, `if_none_match` and `since`.
ALIASES = {"If-Match", "If-None-Match", "Last-Event-ID"}


@pytest.fixture(scope="module")
def full(node: Node) -> Any:
    return node.request("GET", "/v1/openapi.json")[2]


@pytest.fixture(scope="module")
def simple(node: Node) -> Any:
    return node.request("GET", "/v1/openapi.json?form=simple")[2]


def objects(node: Any) -> Iterator[dict[str, Any]]:
    if isinstance(node, dict):
        yield node
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from objects(child)


def arguments(specification: Any, operation: Any) -> list[str]:
    names = [resolve(specification, parameter)["name"] for parameter in operation["parameters"]]
    for kind, media in resolve(specification, operation.get("requestBody", {})).get("content", {}).items():
        names += media["schema"].get("oneOf", [media["schema"]])[0]["properties"] if "json" in kind else ["value"]
    return [name for name in names if "." not in name]  # `claim.max` is a field of the argument `claim`.


def test_a_default_is_described_but_not_declared(full: Any, simple: Any) -> None:
    for specification in full, simple:
        found = objects([specification["paths"], specification["components"]])
        assert not [each for each in found if not isinstance(each.get("default", {}), dict)]  # A response has that name.
    declare_defaults(full)  # It checks that each description states its default.
    for specification in full, simple:
        body = specification["components"]["requestBodies"]["lock_acquire_request"]["content"]["application/json"]
        assert body["schema"]["properties"]["mode"]["description"].endswith(" Default: `exclusive`.")


def test_every_argument_has_exactly_one_place(full: Any, simple: Any) -> None:
    for method, path, operation in operations(full):
        kept = arguments(simple, simple["paths"][path][method.lower()])
        assert sorted(kept) == sorted(set(arguments(full, operation)) - ALIASES), operation["operationId"]


def test_a_json_body_is_required_and_has_fields(simple: Any) -> None:
    for _, _, operation in operations(simple):
        body = resolve(simple, operation.get("requestBody", {}))
        if media := body.get("content", {}).get("application/json"):
            assert body["required"] and media["schema"]["properties"], operation["operationId"]


def test_every_value_has_one_form(simple: Any) -> None:
    for each in objects(simple):
        assert each.get("oneOf", [0, {"type": "null"}])[1:] == [{"type": "null"}], each
        assert len(each.get("content", {})) <= 1, each
        resolve(simple, each)


def test_results_keep_their_fields_and_allow_new_codes(full: Any, simple: Any) -> None:
    for name, schema in simple["components"]["schemas"].items():
        if name != "batch_request":
            assert list(schema.get("properties", {})) == list(full["components"]["schemas"][name].get("properties", {})), name
    assert '"enum"' not in json.dumps(simple["components"]["schemas"])


def test_the_form_is_checked(node: Node, full: Any, simple: Any) -> None:
    assert node.request("GET", "/v1/openapi.json?form=full")[2] == full
    assert node.request("GET", "/v1/openapi.json?v=1&form=simple")[2] == simple != full
    status, _, problem = node.request("GET", "/v1/openapi.json?form=easy")
    assert (status, problem["code"]) == (400, "bad_field")
