"""Finds the programs of the manual. A page shows Python, and deploy/examples/programs has the other languages."""

import re

from tests.support.node import TOP

FILES = TOP / "deploy/examples/programs"
# Each program's page, and its position among the programs of that page.
PLACES = {"job": ("locks", 0), "leader": ("elections", 0), "register": ("groups", 0), "lookup": ("groups", 1),
          "test": ("testing", 0), "worker": ("queues", 0)}
TESTS = {"ts": "billing.test.ts", "go": "billing_test.go", "java": "BillingTest.java"}


def source_of(name: str, fence: str) -> str:
    """`fence` names the language as a code block does."""
    page, position = PLACES[name]
    if blocks := re.findall(rf"(?ms)^```{fence}\n(.*?)^```$", (TOP / "api/guide" / f"{page}.md").read_text()):
        return str(blocks[position])
    if name == "test":
        return (FILES / TESTS[fence]).read_text()
    if fence == "java":  # The tests start the class Main.
        return (FILES / f"{name.title()}.java").read_text().replace(f"class {name.title()}", "class Main")
    return (FILES / f"{name}.{fence}").read_text()
