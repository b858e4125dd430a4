"""Turns the schemas of the OpenAPI specification into the rows of the reference's tables."""

from tests.reference.markup import escaped

NO_LIMIT = 2**53 - 1
UNITS = (("d", 86400000), ("h", 3600000), ("m", 60000), ("s", 1000), ("ms", 1))
FORMATS = {"date-time": "time", "cron": "cron expression", "time-zone": "time zone"}


def resolve(document, node):
    """Follows references. Fields next to a reference, such as its description, are kept."""
    while "$ref" in node:
        found = document
        for step in node["$ref"].split("/")[1:]:
            found = found[step]
        node = found | {key: value for key, value in node.items() if key != "$ref"}
    return node


def choices(schema):
    return [choice for choice in schema.get("oneOf", [schema]) if choice.get("type") != "null"]


def kind_of(schema):
    """Returns the name of a type that is not an object or an array."""
    options = choices(schema)
    first, declared = options[0], options[0].get("type", "JSON")
    if "x-type" in first:
        return {"json": "JSON"}.get(first["x-type"], first["x-type"])
    if first.get("format") in FORMATS:
        return FORMATS[first["format"]]
    if len(options) > 1:
        return "bytes" if options[1].get("type") == "object" else "duration"
    if first.get("pattern", "").startswith("^L"):
        return "lease ID"
    return declared if isinstance(declared, str) else declared[0]


def duration(ms):
    return next(f"{ms // size}{unit}" for unit, size in UNITS if ms % size == 0) if ms else "0"


def values_of(schema):
    """Describes the range of an argument."""
    first, kind = choices(schema)[0], kind_of(schema)
    numbers = [choice for choice in choices(schema) if "maximum" in choice]
    if "enum" in first:
        return ", ".join(f"`{word}`" for word in first["enum"] if word is not None)
    if numbers and kind != "time":
        show = duration if kind == "duration" else "{:,}".format
        low, high = numbers[0]["minimum"], numbers[-1]["maximum"]
        return f"{show(low)} to {show(high)}" if high < NO_LIMIT else f"at least {show(low)}" if low > 0 else ""
    if "maxItems" in first:
        return f"up to {first['maxItems']:,} items"
    return f"up to {first['maxLength']:,} bytes" if "maxLength" in first else ""


def default_of(schema):
    if "default" not in schema:
        return ""
    return f"`{duration(schema['default']) if kind_of(schema) == 'duration' else schema['default']}`"


def component_name(schema):
    return schema.get("$ref", "").rpartition("/")[2]


class Fields:
    """Builds the tables of one page. `objects` collects the named objects that the tables link to."""

    def __init__(self, document):
        self.document = document
        self.objects = {}

    def type_of(self, schema):
        first = choices(schema)[0]
        name = component_name(first)
        if name == "operation":
            return "operation"
        if name or first.get("title"):
            name = name or first["title"]
            self.objects.setdefault(name, resolve(self.document, first))
            return f"[{name}](#{name}-object)"
        return "array of " + self.type_of(first["items"]) if first.get("type") == "array" else kind_of(schema)

    def argument_row(self, name, schema, required):
        default = "required" if required else default_of(schema)
        return f"`{name}`", self.type_of(schema), default, values_of(schema), escaped(schema.get("description", ""))

    def argument_rows(self, schema):
        return [self.argument_row(name, field, name in schema.get("required", []))
                for name, field in schema["properties"].items() if "const" not in field]

    def result_rows(self, properties):
        rows = []
        for name, field in properties.items():
            nullable = "null" in field.get("type", []) or {"type": "null"} in field.get("oneOf", [])
            kind = values_of(field) if "enum" in field else self.type_of(field)
            if name != "warning":  # Any response can have it, as the conventions explain.
                rows.append((f"`{name}`", kind + (" or null" if nullable else ""), escaped(field.get("description", ""))))
        return rows
