"""Writes the operation table and the argument and result types of the Go library, formatted as gofmt would."""

import json

from model import NOTICE, Api, Field, Operation, Type

INITIALISMS = {"id": "ID", "ids": "IDs", "ttl": "TTL", "url": "URL", "ok": "OK", "jwks": "JWKS", "uri": "URI"}
SCALARS = {"string": "string", "enum": "string", "integer": "int64", "number": "float64", "boolean": "bool",
           "duration": "time.Duration", "time": "time.Time", "operation": "Step", "string_map": "map[string]string"}
ZERO_IS_A_VALUE = ("integer", "number", "boolean", "duration", "record")


def exported(name: str) -> str:
    text = "".join(INITIALISMS.get(word, word.capitalize()) for word in name.replace("-", "_").split("_"))
    return text if text[0].isalpha() else "N" + text


def go_type(type_: Type, argument: bool) -> str:
    if type_.item:
        return "[]" + go_type(type_.item, argument)
    if type_.kind == "json":
        return "any" if argument else "json.RawMessage"
    if type_.kind == "bytes":
        return "string" if argument else "Bytes"
    return type_.record or SCALARS[type_.kind]


def field_type(field: Field, argument: bool) -> str:
    if field.selector:
        return "Selector"
    if argument and field.type.kind == "bytes" and field.name == "value":
        return "[]byte"
    may_be_absent = field.type.nullable or not field.required
    return ("*" if may_be_absent and field.type.kind in ZERO_IS_A_VALUE else "") + go_type(field.type, argument)


def struct(name: str, fields: tuple[Field, ...]) -> str:
    if not fields:
        return f"\ntype {name} struct{{}}\n"
    rows = [(exported(field.name), field_type(field, "Args" in name), field.name + ("" if field.required else ",omitempty"))
            for field in fields]
    names, types = (max(len(row[column]) for row in rows) for column in (0, 1))
    return f"\ntype {name} struct {{\n" + "".join(f'\t{a:{names}} {b:{types}} `json:"{tag}"`\n' for a, b, tag in rows) + "}\n"


def methods(operation: Operation) -> str:
    receiver = f"\nfunc ({operation.arguments.record})"
    text = f'{receiver} OperationName() string {{\n\treturn "{operation.name}"\n}}\n'
    if operation.method:
        result = go_type(operation.result, argument=False) if operation.result else "struct{}"
        text += f"{receiver} NewResult() *{result} {{\n\treturn new({result})\n}}\n"
    return text


def table_row(operation: Operation) -> str:
    text = operation.result is not None and operation.result.kind == "string"
    row = (operation.name, operation.method, operation.path, operation.keyed, operation.raw_body, text, operation.default_wait_ms)
    return f"\t{{{', '.join(map(json.dumps, row))}}},\n"


def emit(api: Api) -> dict[str, str]:
    """Returns the text of each file, keyed by its path below api/clients."""
    table = (f"// {NOTICE}\n\npackage coordd\n\nvar operationTable = []operation{{\n"
             + "".join(table_row(operation) for operation in api.operations if operation.method) + "}\n")
    types = (f'// {NOTICE}\n\npackage api\n\nimport (\n\t"encoding/json"\n\t"time"\n)\n'
             + "".join(struct(name, fields) for name, fields in api.records.items()) + "".join(map(methods, api.operations)))
    return {"go/operations.go": table, "go/api/types.go": types}
