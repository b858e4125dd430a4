"""Writes the operation table of the Java library, its argument builders and its result records."""

import json
import lzma
from pathlib import Path

from model import NOTICE, Api, Field, Operation, Type
from openapi import pascal_case, read

RELEASED = Path(__file__).resolve().parents[3] / "tests/released"

# Keywords, and the methods that every object has.
RESERVED = set("""abstract assert boolean break byte case catch char class clone const continue default do double else enum equals
    extends false final finalize finally float for goto implements import instanceof int interface long native new notify null
    package private protected public return short static super switch synchronized this throw throws transient true try void
    volatile while with""".split())
RENAMED = {"if": "when", "else": "otherwise", "wait": "maxWait", "yield": "yieldRequest"}
PRIMITIVES = {"Long": "long", "Double": "double", "Boolean": "boolean"}
SCALARS = {"string": "String", "enum": "String", "integer": "Long", "number": "Double", "boolean": "Boolean",
           "duration": "Duration", "time": "Instant", "operation": "Step", "string_map": "Map<String, String>",
           "bytes": "Bytes", "json": "Json"}
HEAD = f"// {NOTICE}\n\npackage coordd;\n\n"
API_HEAD = """import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;

/**
 * Every operation of the HTTP API, for {@link Client#call}. A static method takes the required arguments, and returns
 * an immutable builder for the optional ones. The API reference describes the arguments and the fields of the results.
 */
public final class Api {
    private Api() {}
"""


def identifier(name: str) -> str:
    text = pascal_case(name)
    text = text[0].lower() + text[1:] if text[0].isalpha() else "last" + text
    return RENAMED.get(text, text + "Value" if text in RESERVED else text)


def java_type(type_: Type) -> str:
    return f"List<{java_type(type_.item)}>" if type_.item else type_.record or SCALARS[type_.kind]


def component(field: Field, siblings: set[str]) -> str:
    type_, name = java_type(field.type), identifier(field.name)
    if type_ == "Long" and field.name.endswith("_ms") and field.name[:-3] not in siblings:
        type_, name = "Duration", identifier(field.name[:-3])
    if field.required and not field.type.nullable:
        type_ = PRIMITIVES.get(type_, type_)
    return ("" if name == field.name else f'@JsonName("{field.name}") ') + f"{type_} {name}"


def last_release() -> Api:
    commits = [line.split()[0] for line in (RELEASED / "versions.txt").read_text().splitlines() if line[:1].isalnum()]
    return read(json.loads(lzma.decompress((RELEASED / commits[-1] / "openapi.json.xz").read_bytes())))


def variables(fields: tuple[Field, ...]) -> dict[str, str]:
    """Returns the type of each component by its name."""
    declarations = (component(field, {each.name for each in fields}).rpartition(") ")[2].rpartition(" ") for field in fields)
    return {name: type_ for type_, _, name in declarations}


def released_constructor(name: str, old: dict[str, str], new: dict[str, str]) -> str:
    """A new component changes the canonical constructor, which programs call, for example in their tests."""
    absent = {"long": "0", "double": "0", "boolean": "false"}
    parameters = ", ".join(f"{type_} {each}" for each, type_ in old.items())
    values = ", ".join(each if each in old else absent.get(type_, "null") for each, type_ in new.items())
    return f"\n        public {name}({parameters}) {{ this({values}); }}"


def record(name: str, fields: tuple[Field, ...], released: Api) -> str:
    siblings = {field.name for field in fields}
    components = ",".join(f"\n            {component(field, siblings)}" for field in fields)
    new, old = variables(fields), variables(released.records.get(name, fields))
    body = released_constructor(name, old, new) + "\n    " if old != new else ""
    return f"\n    public record {name}({components}) {{{body}}}\n"


def parameter(field: Field, bytes_as: str) -> str:
    type_ = java_type(field.type).replace("List<Step>", "List<? extends Step>")
    return {**PRIMITIVES, "Json": "Object", "Bytes": bytes_as}.get(type_, type_) + " " + identifier(field.name)


def assignment(field: Field) -> str:
    value = identifier(field.name)
    return f'with("{field.name}", ' + (f"Json.of({value}))" if field.type.kind == "json" else f"{value})")


def overloads(head: str, fields: list[Field], receiver: list[str], comment: str = "") -> str:
    """Returns a method that sets the fields. If one of them holds bytes, a second form takes a string in its place."""
    body = ".".join(receiver + [assignment(field) for field in fields])
    forms = dict.fromkeys(", ".join(parameter(field, type_) for field in fields) for type_ in ("String", "Bytes"))
    return "".join(f"{comment}{head}({form}) {{ return {body}; }}\n" for form in forms)


def builder(name: str, fields: tuple[Field, ...], operation: Operation | None) -> str:
    interface = members = comment = ""
    if operation:
        interface = " implements Step"
        members = f'        @Override public String operationName() {{ return "{operation.name}"; }}\n'
        comment = f"    /** The operation {{@code {operation.name}}}. */\n"
        if operation.method:
            result = "Void" if not operation.result else "Json" if operation.result.item else java_type(operation.result)
            interface = f" implements Operation<{result}>"
            members += f"        @Override public Class<{result}> resultType() {{ return {result}.class; }}\n"
    members += "".join(overloads(f"        public {name} {identifier(field.name)}", [field], [])
                       for field in fields if not field.required)
    factory = overloads(f"    public static {name} {identifier(name.replace('Args', ''))}",
                        [field for field in fields if field.required], [f"new {name}()"], comment)
    return (f"\n{factory}\n    public static final class {name} extends Arguments<{name}>{interface} {{\n"
            f"        private {name}() {{}}\n{members}    }}\n")


def table_row(operation: Operation) -> str:
    text = operation.result is not None and operation.result.kind == "string"
    row = (operation.name, operation.method, operation.path, operation.keyed, operation.raw_body, text, operation.default_wait_ms)
    return f"        new Route({', '.join(map(json.dumps, row))}),\n"


def emit(api: Api) -> dict[str, str]:
    """Returns the text of each file, keyed by its path below api/clients."""
    operations = {operation.arguments.record: operation for operation in api.operations}
    rows = "".join(table_row(operation) for operation in api.operations if operation.method)
    table = f"final class Routes {{\n    static final Route[] ALL = {{\n{rows}    }};\n\n    private Routes() {{}}\n}}\n"
    released = last_release()
    types = "".join(builder(name, fields, operations.get(name)) if "Args" in name else record(name, fields, released)
                    for name, fields in api.records.items())
    folder = "java/src/main/java/coordd"
    return {f"{folder}/Routes.java": HEAD + table, f"{folder}/Api.java": HEAD + API_HEAD + types + "}\n"}
