"""Generates the section of limits.md that shows the table of bounded resources."""

import re

from tests.reference.markup import paragraph, table
from tests.reference.source import STRING, code, string

ROW = re.compile(rf'ROW\((\w+),\s*"(\w+)",\s*(\w+)(?:\(([^)]*)\))?,\s*(\w+),\s*({STRING}),\s*({STRING})')


def mebibytes(count: int) -> str:
    return f"{count} MiB" if count < 1024 else f"{count // 1024} GiB"


def maximum(kind: str, arguments: str) -> str:
    numbers = [int(each) for each in re.findall(r"\d+", arguments)]
    if kind == "MEMORY":
        divisor, least, most, eighths = numbers
        return f"1/{divisor} of the memory, from {mebibytes(least)} to {mebibytes(most)}; {eighths * 12.5:g}% is guaranteed"
    if kind == "EACH":
        return "One for each {} bytes of memory, from {:,} to {:,}".format(*numbers)
    if kind == "SCALED":
        return "One for each {} KiB of memory, from {:,} to {:,}".format(*numbers)
    return f"{numbers[0]:,}" if any(numbers) else "Varies"


def resource_section() -> list[str]:
    rows = ROW.findall(code("lib/base/resource_table.c"))
    assert [row[0] for row in rows] == re.findall(r"\bRESOURCE_(\w+),", code("lib/base/resource_ids.h"))[1:]
    labels = dict(re.findall(r'\[(REFUSED_\w+)\] = "(\w+)"', code("api/metrics/metrics.c")))
    cells = [(f"`{name}`", re.sub(r"--[\w-]+", r"`\g<0>`", string(description)), maximum(kind, arguments), string(when_full),
              f"`{labels[metric]}`" if metric in labels else "None")
             for _, name, kind, arguments, metric, description, when_full in rows]
    return [
        "## Bounded resources",
        paragraph("""[`GET /v1/capacity`](node.md#nodecapacity) shows how full each of these resources is. A resource that
            takes memory always gets the guaranteed part of its maximum. It borrows the rest while all resources together
            stay below three quarters of the node's [memory limit](../sizing.md#memory). Work that must finish, such as
            renewals and the responses of applied writes, may exceed that ceiling."""),
        paragraph("""`coordd_capacity_rejected_total` counts the rejections of each resource, and `coordd_http_refused_total`
            adds them up under the label in the last column."""),
        table(("Resource", "Contents", "Maximum", "When it is full", "Label"), cells)]
