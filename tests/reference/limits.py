"""Generates limits.md from the constants of the code and the bounds in the OpenAPI specification."""

import re
from collections import defaultdict

from tests.reference.limit_notes import NOTES
from tests.reference.markup import described, page, paragraph, table
from tests.reference.named_limits import NAMED_LIMITS
from tests.reference.resources import resource_section
from tests.reference.source import code, constant
from tests.support.node import TOP

UNITS = {"bytes": ((2 ** 30, "GiB"), (2 ** 20, "MiB"), (2 ** 10, "KiB"), (1, "bytes")),
         "ms": ((86400_000, "d"), (3600_000, "h"), (60_000, "min"), (1000, "s"), (1, "ms"))}
BOUNDS = {"maxLength": "bytes", "maxItems": "items", "maximum": ""}
JSON_FIELD = re.compile(r'FIELD\(\w+, JSON, \w+,\s+[\w.]+,\s+"(\w+)"[^"]*?\.max = (\w+)')
UNBOUNDED = 253402300799999  # The last time of the year 9999. From here on, a maximum is only that of the type.


def amount(value, unit):
    if unit == "bytes" and value > 2 ** 20 and value % 2 ** 18 == 0 and value % 2 ** 20:
        return f"{value / 2 ** 20} MiB"
    size, name = next(((size, name) for size, name in UNITS.get(unit, ()) if value % size == 0), (1, unit))
    return f"{value // size:,} {name}".strip()


def alternatives(schema, document):
    """Returns the schema and all schemas that it refers to or combines."""
    if "$ref" in schema:
        target = document
        for part in schema["$ref"].split("/")[1:]:
            target = target[part]
        return alternatives(target, document)
    parts = [part for keyword in ("oneOf", "anyOf", "allOf") for part in schema.get(keyword, ())]
    return [schema, *(each for part in parts for each in alternatives(part, document))]


def bounds(name, schema, document):
    """Yields the name and the upper bound of a parameter and of the fields in it."""
    forms = alternatives(schema, document)
    if any("op" in form.get("properties", ()) for form in forms):  # A nested operation has a row of its own.
        return
    is_duration = any(form.get("type") == "string" for form in forms) and any("maximum" in form for form in forms)
    for keyword, unit in BOUNDS.items():
        values = [form[keyword] for form in forms if form.get(keyword, UNBOUNDED) < UNBOUNDED]
        if values:
            yield name or "(array body)", amount(max(values), "ms" if is_duration and not unit else unit)
            break
    for form in forms:
        for field, inner in form.get("properties", {}).items():
            if field != "base64" and not inner.get("readOnly"):
                yield from bounds(f"{name}.{field}".lstrip("."), inner, document)
        if form.get("items"):
            yield from bounds(f"{name}[]", form["items"], document)


def operation_bounds(operation, document):
    for reference in operation.get("parameters", ()):
        parameter = alternatives(reference, document)[0]
        if parameter["in"] != "header":
            yield from bounds(parameter["name"], parameter["schema"], document)
    content = alternatives(operation.get("requestBody", {}), document)[0].get("content", {})
    yield from bounds("", content.get("application/json", {}).get("schema", {}), document)


def parameter_sections(document):
    prefixes = defaultdict(lambda: defaultdict(set))
    for operation in (operation for path in document["paths"].values() for operation in path.values()):
        name = operation["operationId"]
        for row in operation_bounds(operation, document):
            prefixes[name.partition(".")[0]][row].add(name)
    for prefix, rows in sorted(prefixes.items()):
        # The parameter tables show how many items a list can have, but not how large each can be.
        items = [(f"`{parameter}`", maximum, ", ".join(f"`{name}`" for name in sorted(names)))
                 for (parameter, maximum), names in sorted(rows.items()) if parameter.endswith("[]")]
        if items:
            yield f"### `{prefix}`"
            yield table(("Parameter", "Maximum", "Operations"), items)


def json_rows():
    """JSON Schema cannot express the size of a JSON value, so these limits are read from the field tables."""
    for path in (TOP / "lib/coord").rglob("*.[ch]"):
        for name, bound in JSON_FIELD.findall(code(path)) if ", JSON," in path.read_text() else ():
            folder = path.parents[1] if path.parents[2].name == "primitive" else path.parent  # Skip the folder of a layer.
            nearby = (path, *folder.rglob("*.h"), *folder.parent.glob("*/*.h"))
            home = next((file for file in nearby if f"{bound} =" in code(file)), path)
            primitive = (path.stem if folder.name == "primitive" else folder.name).replace("_", " ")
            yield primitive, f"`{name}`", amount(int(bound) if bound.isdigit() else constant(home, bound), "bytes")


def limits_page(document):
    sections = resource_section()
    for heading, limits in NAMED_LIMITS.items():
        rows = [(described(about, name), amount(constant(path, name), unit)) for path, name, unit, about in limits]
        sections += [f"## {heading}", table(("Limit", "Value"), rows), *NOTES.get(heading, ())]
    return page(
        "Size and count limits",
        paragraph("""This page lists the fixed limits on sizes, counts and durations. The limits that you can change are
            [settings](settings.md), and [the guide](../sizing.md#overload) explains what happens under overload."""),
        *sections, "## JSON values", table(("Primitive", "Parameter", "Maximum"), sorted(set(json_rows()))),
        "## Other parameters",
        "Each operation's parameter table gives its maximums. These tables add the maximum of each item (`[]`) of a list.",
        *parameter_sections(document))
