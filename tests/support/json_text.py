"""Reads and writes JSON as the manual shows it."""

import json

WIDTH = 110


def parse_json_values(text):
    """Returns the JSON values that follow each other in the text. Raises ValueError if it contains anything else."""
    values = []
    while text := text.lstrip():
        value, end = json.JSONDecoder().raw_decode(text)
        values.append(value)
        text = text[end:]
    return values


def format_json(value, indent="", used=0):
    """Writes a value on one line if it fits. Otherwise its short fields share lines, and each item of a list gets its own."""
    line = json.dumps(value, ensure_ascii=False)
    if len(indent) + used + len(line) <= WIDTH or not isinstance(value, (dict, list)):
        return line
    inner = indent + "  "
    if isinstance(value, list):
        return "[\n" + ",\n".join(inner + format_json(item, inner) for item in value) + f"\n{indent}]"
    lines = []
    for name, item in value.items():
        label = json.dumps(name, ensure_ascii=False) + ": "
        field = label + format_json(item, inner, len(label))
        if lines and "\n" not in lines[-1] + field and len(f"{lines[-1]}, {field}") <= WIDTH:
            lines[-1] += ", " + field
        else:
            lines.append(inner + field)
    return "{\n" + ",\n".join(lines) + f"\n{indent}}}"
