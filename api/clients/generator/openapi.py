"""Reads /v1/openapi.json into the model. No other module knows the layout of the specification."""

import re
from dataclasses import replace
from typing import Any

from model import Api, Field, Kind, Operation, Type

Json = dict[str, Any]
METHODS = ("get", "put", "post", "patch", "delete")
SCALARS: dict[str, Kind] = {"string": "string", "integer": "integer", "number": "number", "boolean": "boolean"}
# A URL can hold only strings, but the libraries accept these types there as they do in a body.
URL_TYPES: dict[str, Kind] = {"bytes": "bytes", "json": "json"}


def pascal_case(name: str) -> str:
    return "".join(word[:1].upper() + word[1:] for word in re.split(r"[^A-Za-z0-9]+", name))


class Reader:
    def __init__(self, document: Json) -> None:
        self.document = document
        self.records: dict[str, tuple[Field, ...]] = {}

    def resolve(self, node: Json) -> Json:
        while "$ref" in node:
            steps, node = node["$ref"].split("/")[1:], self.document
            for step in steps:
                node = node[step]
        return node

    def record(self, name: str, properties: Json, required: list[str]) -> Type:
        fields = tuple(Field(key, self.type(schema, name + pascal_case(key)), key in required, "x-selector" in schema)
                       for key, schema in properties.items())
        if self.records.setdefault(name, fields) != fields:
            raise ValueError(f"two different records are named {name}")
        return Type("record", record=name)

    def type(self, schema: Json, name: str) -> Type:
        """`name` is used if the schema is an object that has no name of its own."""
        if "$ref" in schema:
            target = schema["$ref"].rpartition("/")[2]
            return Type("operation") if target == "operation" else self.type(self.resolve(schema), pascal_case(target))
        if schema.get("x-type") in URL_TYPES:
            return Type(URL_TYPES[schema["x-type"]])
        if options := schema.get("oneOf") or schema.get("anyOf"):
            return self.union(options, name)
        declared = schema.get("type", [])
        kinds = [declared] if isinstance(declared, str) else declared
        kind = next((kind for kind in kinds if kind != "null"), "")
        if kind == "string" and "enum" in schema:
            found = Type("enum", choices=tuple(choice for choice in schema["enum"] if choice is not None))
        elif kind in SCALARS:
            found = Type(SCALARS[kind])
        elif kind == "array":
            found = Type("list", item=self.type(schema.get("items", {}), name + "Item"))
        elif schema.get("additionalProperties") == {"type": "string"}:
            found = Type("string_map")
        elif "properties" in schema:
            found = self.record(name, schema["properties"], schema.get("required", []))
        else:
            return Type("json")
        return replace(found, nullable="null" in kinds)

    def union(self, options: list[Json], name: str) -> Type:
        resolved = [self.resolve(option) for option in options]
        kinds = [option.get("type") for option in resolved]
        if any("base64" in option.get("properties", {}) for option in resolved):
            found = Type("bytes")
        elif any(option.get("format") == "date-time" for option in resolved):
            found = Type("time")
        elif "string" in kinds and "integer" in kinds:
            found = Type("duration")
        else:  # A nullable record, or a single object that has a batch form as its alternative.
            found = self.type(options[0], name)
        return replace(found, nullable=found.nullable or "null" in kinds)

    def result(self, name: str, content: Json) -> Type | None:
        if "application/json" in content:
            return self.type(content["application/json"]["schema"], pascal_case(name) + "Result")
        return Type("string") if content else None

    def operation(self, path: str, method: str, spec: Json) -> Operation | None:
        name = spec["operationId"]
        content: Json = {}
        for status, response in sorted(spec["responses"].items(), reverse=True):
            if status.startswith("2"):
                content |= self.resolve(response).get("content", {})
        if content and not {"application/json", "text/plain"} & set(content) or "application/x-ndjson" in content:
            return None
        parameters = [self.resolve(parameter) for parameter in spec.get("parameters", [])]
        arguments = [each for each in parameters if each["in"] in ("path", "query") and "." not in each["name"]]
        properties = {each["name"]: each["schema"] for each in arguments}
        required = [each["name"] for each in arguments if each.get("required")] + spec.get("x-required", [])
        bodies = self.resolve(spec.get("requestBody", {})).get("content", {})
        raw = "application/octet-stream" in bodies
        if raw:
            properties.setdefault("value", {"oneOf": [{"properties": {"base64": {}}}]})
        elif "application/json" in bodies:
            body = self.resolve(bodies["application/json"]["schema"])
            body = self.resolve(body.get("oneOf", [body])[0])
            properties |= body.get("properties", {})
            required += body.get("required", [])
        return Operation(
            name, method.upper(), path, self.record(pascal_case(name) + "Args", properties, required), self.result(name, content),
            raw_body="value" if raw else "", keyed=any(each["name"] == "Idempotency-Key" for each in parameters),
            not_modified="304" in spec["responses"], default_wait_ms=properties.get("wait", {}).get("x-default", 0))

    def transaction_step(self, name: str, schema: Json) -> Operation:
        properties = {key: value for key, value in schema["properties"].items() if key != "op"}
        return Operation(name, "", "", self.record(pascal_case(name) + "Args", properties, schema.get("required", [])))


def read(document: Json) -> Api:
    reader = Reader(document)
    specs = {spec["operationId"]: (path, method, spec)
             for path, item in document["paths"].items() for method, spec in item.items()
             if method in METHODS and spec["tags"] != ["node"]}
    operations = [operation for name in sorted(specs) if (operation := reader.operation(*specs[name]))]
    for option in document["components"]["schemas"]["operation"]["oneOf"]:
        schema = reader.resolve(option)
        if (name := schema["properties"]["op"]["const"]) not in specs:
            operations.append(reader.transaction_step(name, schema))
    return Api(tuple(sorted(operations, key=lambda operation: operation.name)), reader.records)
