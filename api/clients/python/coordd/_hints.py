"""Evaluates annotations, including those whose names are imported only under `if TYPE_CHECKING`."""

import ast
import functools
import inspect
import sys
import typing
from collections.abc import Callable, Iterator
from typing import Any

from ._signals import suppress
from ._threads import log

# Since Python 3.14, reading an annotation evaluates it. In this format, an unknown name becomes a ForwardRef instead of an error.
if sys.version_info >= (3, 14):
    from annotationlib import Format
    DEFERRED: Any = Format.FORWARDREF
else:
    DEFERRED: Any = None


class Unresolved(type):
    """The type of a placeholder for a name that does not exist at run time."""

    def __getitem__(cls, _: object) -> "Unresolved":
        return cls

    def __getattr__(cls, name: str) -> "Unresolved":
        if name.startswith("_"):
            raise AttributeError(name)
        return cls


def _import(module: Any, name: str) -> Any:
    """Runs the module's import of one name. At the first use of a task, that import is no longer circular."""
    names = {"__name__": module.__name__, "__package__": module.__package__}
    for block in ast.parse(inspect.getsource(module)).body:
        for line in block.body if isinstance(block, ast.If) and ast.unparse(block.test).endswith("TYPE_CHECKING") else ():
            if isinstance(line, (ast.Import, ast.ImportFrom)):
                line.names = [each for each in line.names if (each.asname or each.name.partition(".")[0]) == name]
                if line.names:
                    exec(ast.unparse(line), names)
    return names[name]


def _find(owner: Any, name: str) -> Any:
    if isinstance(nested := getattr(owner, name, None), type):
        return nested
    for each in getattr(owner, "__mro__", [owner]):
        with suppress(ImportError, KeyError, OSError, TypeError):
            return _import(sys.modules[each.__module__], name)
    log.warning("cannot resolve the annotation %s of %r, so those values arrive as plain JSON", name, owner)
    return Unresolved(name, (), {})


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    options: dict[str, Any] = {"annotation_format": DEFERRED} if DEFERRED else {}
    return inspect.signature(function, **options)


def _references(hints: Any) -> Iterator[Any]:
    for hint in hints:
        if isinstance(hint, typing.ForwardRef):
            yield hint
        else:
            yield from _references(hint if isinstance(hint, list) else typing.get_args(hint))


def _evaluate(owner: Any, found: dict[str, Any]) -> dict[str, Any]:
    """Raises NameError for a name that is neither defined nor in `found`."""
    options: dict[str, Any] = {"format": DEFERRED} if DEFERRED else {}
    hints = typing.get_type_hints(owner, localns=found or None, **options)
    for reference in _references(hints.values()) if DEFERRED else ():
        reference.evaluate(locals=found or None)
    return hints


@functools.cache
def hints_of(owner: Any) -> dict[str, Any]:
    found: dict[str, Any] = {}
    while True:
        try:
            return _evaluate(owner, found)
        except NameError as error:
            if not error.name or error.name in found:
                raise
            found[error.name] = _find(owner, error.name)
