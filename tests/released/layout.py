"""Makes the specifications of versions before 0.5.0 comparable with the current one, which has a different layout."""

from tests.support.document import declare_defaults

DURATION = "^[0-9Pp]"
OLD_DURATIONS = ("^[0-9]+(ms|s|m|h|d)?$", "^(?![0-9]+(ms|s|m|h|d)?$)[0-9Pp]")  # Their union is DURATION.


def objects_in(node):
    if isinstance(node, dict):
        yield node
    for child in list(node.values()) if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from objects_in(child)


def operations(document):
    return [operation for methods in document["paths"].values() for operation in methods.values()]


def correct_old(old):
    """Removes what the old specifications stated although it was never true."""
    results = [schema for name, schema in old["components"]["schemas"].items() if not name.startswith("op.")]
    for node in objects_in([results, [operation["responses"] for operation in operations(old)]]):
        node.pop("maxLength", None)
    for operation in operations(old):
        for schema in (parameter.get("schema", {}) for parameter in operation["parameters"]):
            if any("base64" in choice.get("properties", {}) for choice in schema.get("oneOf", [])):
                schema.update(schema.pop("oneOf")[0])  # A URL cannot hold an object.
    for node in objects_in(old):
        if node.get("pattern") in OLD_DURATIONS:
            node["pattern"] = DURATION


def lay_out_as_old(new):
    """Writes request bodies and error schemas in place, and joins the successes under 2XX."""
    components = new["components"]
    for operation in operations(new):
        responses = operation["responses"]
        if "$ref" in operation.get("requestBody", {}):
            operation["requestBody"] = components["requestBodies"][operation["requestBody"]["$ref"].rpartition("/")[2]]
        for media in responses.get("default", {}).get("content", {}).values():
            if (name := media["schema"]["$ref"].rpartition("/")[2]) != "problem":
                media["schema"] = components["schemas"][name]
        content = {kind: media for status in responses if status.startswith("2")
                   for kind, media in responses[status].get("content", {}).items()}
        if "x-plain-text" in operation:
            content["text/plain"] = {"schema": {"type": "string"}}
        responses["2XX"] = {"content": content}
        if operation.get("x-required") and operation.get("requestBody", {}).get("required"):
            operation["requestBody"]["required"] = False  # The node still accepts these arguments in the query string.


def without_presentation(document):
    """Removes the examples of responses, and replaces each reference to a shared response with that response."""
    shared = document["components"].get("responses", {})
    for methods in document["paths"].values():
        for responses in (operation["responses"] for operation in methods.values()):
            for status, response in responses.items():
                if "$ref" in response:
                    responses[status] = shared[response["$ref"].rsplit("/", 1)[1]]
                for content in response.get("content", {}).values():
                    content.pop("example", None)
    return document


def comparable(old, new):
    old, new = declare_defaults(old), declare_defaults(new)
    if "requestBodies" not in old["components"]:
        correct_old(old)
        lay_out_as_old(new)
    return without_presentation(old), without_presentation(new)
