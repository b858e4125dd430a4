"""Generates errors.md from the table of outcomes."""

import re

from tests.reference.markup import described, page, paragraph, table
from tests.reference.source import STRING, code, string

OUTCOME = re.compile(rf'\bX\((\w+),\s*\d+,\s*(\d+),\s*"(\w+)",\s*(true|false),\s*({STRING})\)')
ADVICE = re.compile(rf"\bADVICE\(\s*(\w+),\s*({STRING}),\s*({STRING})\)")


def errors_page():
    advice = {name: texts for name, *texts in ADVICE.findall(code("lib/coord/outcome_advice.h"))}
    outcomes = sorted(OUTCOME.findall(code("lib/coord/outcome.h")), key=lambda outcome: outcome[2])
    assert {outcome[0] for outcome in outcomes} == set(advice), "outcome.h and outcome_advice.h list different outcomes"
    errors, successes = [], []
    for name, status, error, retryable, title in outcomes:
        cause, action = (described(string(text), f"the code {error}") for text in advice[name])
        if int(status) < 400:
            successes.append((f"`{error}`", status, cause, action))
            continue
        errors += [f"### `{error}`",
                   f"HTTP {status}, {'retryable' if retryable == 'true' else 'not retryable'}. Title: {string(title)}.",
                   paragraph(f"**Cause:** {cause}"), paragraph(f"**What to do:** {action}")]
    return page(
        "Error codes",
        paragraph("""This page lists every error code with its HTTP status, its cause and what a client should do. Programs
            should check the `code` of an [error response](../conventions.md#errors), because titles and details can change
            between versions."""),
        paragraph("""After a *retryable* error, a client can [send the same request again](../conventions.md#retries) after a
            pause. Any other error needs a decision by the application, even if the request could succeed later."""),
        "## Errors", *errors,
        "## Codes of successful requests",
        "These codes are not errors. They appear in metrics and in the results of transactions.",
        table(("Code", "Status", "Meaning", "What to do"), sorted(successes, key=lambda row: row[1])))
