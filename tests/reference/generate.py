"""Writes the pages of api/guide/reference/. README.md explains how to run it."""

import json
import re
import tempfile
from pathlib import Path

from tests.reference.errors import errors_page
from tests.reference.etcd import etcd_page
from tests.reference.help_texts import commands_page, settings_page
from tests.reference.limits import limits_page
from tests.reference.markup import page, paragraph, table
from tests.reference.metrics import metrics_page
from tests.reference.operations import common_parameters, pages as operation_pages, paging_tables
from tests.reference.problems import problems_page
from tests.reference.protocol import protocol_page
from tests.support.cluster import free_ports
from tests.support.document import declare_defaults
from tests.support.node import TOP, Client, Node

REFERENCE = TOP / "api/guide/reference"


def index_table(pages):
    rows = []
    for name, text in pages.items():
        title, *blocks = re.sub(r"(?s)<!--.*?-->", "", text).strip().split("\n\n")
        first = " ".join(next(block for block in blocks if block.strip()).split())
        rows.append((f"[{title.strip('# ').strip()}]({name})", re.split(r"(?<=\.) ", first)[0]))
    return table(("Page", "Contents"), rows)


def all_pages(directory):
    """Maps each file name to its text. The node keeps its data in the directory."""
    etcd_port, = free_ports(1)
    with Node(directory, "--etcd-listen", f"127.0.0.1:{etcd_port}", "--zookeeper-listen", "127.0.0.1:0") as node:
        # The request metrics have samples only after a request.
        node.request("GET", "/version")
        Client(etcd_port).request("POST", "/v3/maintenance/status", "{}")
        document = declare_defaults(node.request("GET", "/v1/openapi.json")[2])
        general = {"errors.md": errors_page(document), "settings.md": settings_page(), "commands.md": commands_page(),
                   "metrics.md": metrics_page(node), "limits.md": limits_page(document),
                   "problems.md": problems_page(node.request("GET", "/metrics")[2]), "etcd.md": etcd_page(),
                   "http.md": protocol_page(document, json.loads((TOP / "api/openapi/base.json").read_bytes()))}
        operations = dict(sorted(operation_pages(document).items()))
    assert not general.keys() & operations.keys(), "a page of operations has the name of another page"
    index = page(
        "Reference",
        paragraph("""The reference lists every operation, error code, setting, command, metric and limit. The
            [API conventions](../conventions.md) describe what all operations have in common, and the [guide](../README.md)
            shows how to use them."""),
        "## General", index_table(general), "## Operations", index_table(operations),
        "## Common parameters", "Each operation names those that it accepts.", common_parameters(document),
        "## Paging", "Operations that return a list refer to these parameters and fields.", *paging_tables(document))
    return general | operations | {"README.md": index}


def stale_pages(pages, directory):
    """Returns the names of the pages that are outdated, missing or no longer generated."""
    stored = {path.name: path.read_text("utf-8") for path in directory.glob("*.md")}
    return sorted(name for name in pages | stored if pages.get(name) != stored.get(name))


def main():
    with tempfile.TemporaryDirectory() as directory:
        pages = all_pages(Path(directory))
    for name in stale_pages(pages, REFERENCE):
        if name in pages:
            (REFERENCE / name).write_text(pages[name], "utf-8")
        else:
            (REFERENCE / name).unlink()
        print(f"{'wrote' if name in pages else 'removed'} {REFERENCE / name}")


if __name__ == "__main__":
    main()
