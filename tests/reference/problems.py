"""Generates problems.md from a node's list of problem codes and the table in findings.c."""

import re

from tests.reference.markup import described, page, paragraph
from tests.reference.source import STRING, code, string
from tests.support.node import TOP

FINDINGS = "lib/coord/primitive/diagnosis/findings.c"
CAUSE = re.compile(r'(?s)/\*((?:(?!\*/).)*)\*/\s*\[FINDING_\w+\] =\s*\{"(\w+)"')
ADVICE = re.compile(rf'\{{"(\w+)",\s*"\w+",\s*({STRING})\}}')
SEVERITIES = {"critical": ("Critical problems", "failing"), "warning": ("Warnings", "degraded"), "info": ("Notices", "healthy")}


def problems_page(metrics: str) -> str:
    causes = {name: re.sub(r"\n *\*", "", text).strip() for text, name in CAUSE.findall((TOP / FINDINGS).read_text())}
    advice = dict(ADVICE.findall(code(FINDINGS)))
    sections = {severity: [f"## {title}", f"These problems have the severity `{severity}`. "
                                          f"If one of them is the gravest, the cluster's `status` is `{status}`."]
                for severity, (title, status) in SEVERITIES.items()}
    for name, severity in sorted(re.findall(r'coordd_problems\{code="(\w+)",severity="(\w+)"', metrics)):
        cause = described(causes.get(name), f"the comment above {name} in {FINDINGS}")
        remedy = re.sub(r"`[^`]*`|(--[\w-]+|[A-Z]+ /v1/[\w/]+|\w+_\w+)", lambda word: f"`{word[1]}`" if word[1] else word[0],
                        string(advice[name]))
        sections[severity] += [f"### `{name}`", paragraph(f"**Cause:** {cause}"), paragraph(f"**What to do:** {remedy}")]
    return page(
        "Problem codes",
        paragraph("""This page lists every problem that `coordd doctor` can report, with its cause and remedy.
            Run the [diagnosis](../monitoring.md#diagnose-the-cluster) to see which member or object is affected.
            The codes of failed requests are on the page of [error codes](errors.md)."""),
        *(block for blocks in sections.values() for block in blocks))
