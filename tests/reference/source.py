"""Reads strings and constants from the C sources."""

import functools
import json
import re

from tests.support.node import TOP

STRING = r'"(?:\\.|[^"\\])*"'


@functools.cache
def code(path):
    """Returns a file without comments and line continuations, and with adjacent string literals joined."""
    text = (TOP / path).read_text().replace("\\\n", " ")
    return re.sub(rf"(?s)/\*.*?\*/|'(?:\\.|[^'\\])'|{STRING}(?:\s*{STRING})*", simplified, text)


def simplified(match):
    if match[0].startswith('"'):
        return '"' + "".join(part[1:-1] for part in re.findall(STRING, match[0])) + '"'
    return " " if match[0].startswith("/*") else match[0]


def string(literal):
    return json.loads(literal)


def constant(path, name):
    """Returns the value of an enumerator or macro. If there are several definitions, the last one is the default."""
    found = re.findall(rf"#define {name} +(.+)|\b{name} =\s*([^,}};]+)", code(path))
    assert found, f"{path} does not define {name}; update tests/reference/named_limits.py"
    expression = re.sub(r"\(size_t\)|(?<=\d)u(ll)?\b", "", " ".join("".join(found[-1]).split()))
    expression = re.sub(r"\b[A-Z]\w+", lambda other: str(constant(path, other[0])), expression)
    assert re.fullmatch(r"[\d ()*+<-]+", expression), f"cannot compute {name} of {path}: {expression}"
    return eval(expression)
