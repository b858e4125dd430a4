"""Comparisons that ignore what coordd does not promise: the wording of messages, and the absence of fields.

server.py copies this file to the tests of a release, so it imports nothing from `tests`.
"""

import ast
import os
import re
from collections.abc import Collection, Iterator
from typing import Any

MESSAGE_FIELDS = "title", "detail", "warning", "advice", "next"
USER_FIELDS = "payload", "value", "meta", "progress", "headers"
# The expressions by which the tests refer to a message, to standard error or to the log.
MESSAGE = re.compile(rf"said|error|warning|advice|.*\['({'|'.join(MESSAGE_FIELDS)})'\]"
                     r"|ended\(.*\)\[2\]|.*\.stderr(\.read(line)?\(\))?|.*\.log_text\(\)")
ADDED_FIELDS = set(os.environ.get("TEST_ADDED_FIELDS", "").split())


def is_reworded(actual: Any, expected: Any) -> bool:
    """A single word, such as a flag or an error code, is not wording. A message must not disappear either."""
    return all(isinstance(text, str) and " " in text.strip() for text in (actual, expected))


def field_matches(name: Any, actual: Any, expected: Any, added: Collection[str]) -> bool:
    if name in USER_FIELDS:
        return actual == expected
    return matches(actual, expected, added) or (name in MESSAGE_FIELDS and is_reworded(actual, expected))


def matches(actual: Any, expected: Any, added: Collection[str]) -> bool:
    """`added` has the names of the fields that are newer than the expectation."""
    if actual == expected:
        return True
    if type(actual) is not type(expected):
        return False
    if isinstance(expected, set):
        return expected <= actual and all(name in added for name in actual - expected)
    if isinstance(expected, dict):
        return matches(set(actual), set(expected), added) and all(
            field_matches(name, actual[name], value, added) for name, value in expected.items())
    if isinstance(expected, (list, tuple)):
        return len(actual) == len(expected) and all(matches(*pair, added) for pair in zip(actual, expected))
    return False


class Promised:
    """The right side of `actual == expected`."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def __eq__(self, actual: Any) -> bool:
        return matches(actual, self.value, ADDED_FIELDS)

    def __repr__(self) -> str:
        return repr(self.value)


class AnyWording(Promised):
    """The right side of `message == phrase` or of `phrase in message`."""

    def __eq__(self, message: Any) -> bool:
        return message == self.value or is_reworded(message, self.value)

    def __contains__(self, phrase: Any) -> bool:
        return phrase in self.value or is_reworded(self.value, phrase)


def required_comparisons(condition: ast.expr | None) -> Iterator[ast.Compare]:
    if isinstance(condition, ast.BoolOp) and isinstance(condition.op, ast.And):
        for part in condition.values:
            yield from required_comparisons(part)
    elif isinstance(condition, ast.Compare) and len(condition.ops) == 1:
        yield condition


def operands_to_wrap(statement: ast.Assert | ast.Return) -> Iterator[tuple[ast.expr, type]]:
    """Only an assertion ignores wording, because a test that waits for a message must not continue early."""
    asserts = isinstance(statement, ast.Assert)
    for comparison in required_comparisons(statement.test if asserts else statement.value):
        operator, right = type(comparison.ops[0]), comparison.comparators[0]
        message = comparison.left if operator is ast.Eq else right
        if asserts and operator in (ast.Eq, ast.In) and MESSAGE.fullmatch(ast.unparse(message)):
            yield right, AnyWording
        elif operator is ast.Eq and not isinstance(right, ast.Constant):
            yield right, Promised


def relaxed(source: bytes) -> bytes:
    """Returns the Python source with the two classes inserted. The line numbers do not change."""
    lines, insertions = source.splitlines(keepends=True), []
    for statement in ast.walk(ast.parse(source)):
        if isinstance(statement, (ast.Assert, ast.Return)):
            for operand, wrapper in operands_to_wrap(statement):
                insertions += [(operand.lineno - 1, operand.col_offset, f"__import__('promises').{wrapper.__name__}(".encode()),
                               (operand.end_lineno - 1, operand.end_col_offset, b")")]
    for line, column, text in sorted(insertions, reverse=True):
        lines[line] = lines[line][:column] + text + lines[line][column:]
    return b"".join(lines)
