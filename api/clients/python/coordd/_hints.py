"""Evaluates annotations, including those whose names are imported only under `if TYPE_CHECKING`."""

import ast
import functools
import inspect
import sys
import typing
from typing import Any

from ._signals import suppress
from ._threads import log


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


@functools.cache
def hints_of(owner: Any) -> dict[str, Any]:
    found: dict[str, Any] = {}
    while True:
        try:
            return typing.get_type_hints(owner, localns=found or None)
        except NameError as error:
            if not error.name or error.name in found:
                raise
            found[error.name] = _find(owner, error.name)
