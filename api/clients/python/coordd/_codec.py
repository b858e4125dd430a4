"""Converts the arguments and results of named tasks. The JSON has no type tags, so the declared type decides how to decode it."""

import base64
import dataclasses
import json
import re
import typing
from collections import abc
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from types import NoneType, UnionType
from typing import Any
from uuid import UUID

from ._hints import Unresolved, hints_of
from ._signals import reraise_signal

Convert = abc.Callable[[Any], Any]
ISO_DURATION = re.compile(r"([-+]?)P(?=.)(?:([-+]?\d+)D)?(?:T(?=.)(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+(?:\.\d+)?)S)?)?")


def _duration(value: Any) -> timedelta:
    if not isinstance(value, str):
        return timedelta(seconds=_expect(value, int, float))
    if not (match := ISO_DURATION.fullmatch(value)):
        raise ValueError("expected a number of seconds, or an ISO 8601 duration such as PT1M30S")
    days, hours, minutes, seconds = (float(part or 0) for part in match.groups()[1:])
    return timedelta(days=days, hours=hours, minutes=minutes, seconds=seconds) * (-1 if match[1] == "-" else 1)


STANDARD: dict[type, tuple[Convert, Convert]] = {
    datetime: (datetime.isoformat, datetime.fromisoformat),
    date: (date.isoformat, date.fromisoformat),
    time: (time.isoformat, time.fromisoformat),
    timedelta: (timedelta.total_seconds, _duration),
    UUID: (str, UUID),
    Decimal: (str, lambda value: Decimal(str(value))),
    Path: (str, Path),
    bytes: (lambda value: base64.b64encode(value).decode(), lambda value: base64.b64decode(value, validate=True)),
}
COLLECTIONS: dict[Any, Convert] = {
    list: list, tuple: tuple, set: set, frozenset: frozenset, abc.Set: set, abc.MutableSet: set, abc.Sequence: list,
    abc.MutableSequence: list, abc.Collection: list, abc.Iterable: list}
MAPPINGS = (dict, abc.Mapping, abc.MutableMapping)
# Go writes an empty slice or map as null.
EMPTY: dict[Any, Any] = {bytes: "", **{kind: [] for kind in COLLECTIONS}, **{kind: {} for kind in MAPPINGS}}


class Mismatch(TypeError):
    """A value does not fit its declared type."""


def _expect(value: Any, *kinds: type) -> Any:
    if type(value) not in kinds:
        raise TypeError(f"found {type(value).__name__}")
    return value


def _substitute(hint: Any, variables: dict[Any, Any]) -> Any:
    if isinstance(hint, typing.TypeVar):
        return variables.get(hint, Any)
    if typing.get_origin(hint) and (parameters := getattr(hint, "__parameters__", ())):
        return hint[tuple(variables.get(each, Any) for each in parameters)]
    return hint


def _field_hints(kind: Any, parts: abc.Sequence[Any]) -> dict[str, Any]:
    """`parts` are the type arguments of a generic class, such as the `date` of `Page[date]`."""
    variables = dict(zip(getattr(kind, "__parameters__", ()), parts))
    return {name: _substitute(hint, variables) for name, hint in hints_of(kind).items()} if variables else hints_of(kind)


class Codec:
    def __init__(self) -> None:
        self.conversions = dict(STANDARD)

    def encode(self, value: Any) -> Any:
        for kind in type(value).__mro__:
            if kind in self.conversions:
                return self.encode(self.conversions[kind][0](value))
        if isinstance(value, Enum):
            return self.encode(value.value)
        if value is None or isinstance(value, (str, int, float)):
            return value
        if isinstance(value, abc.Mapping):
            return {self.encode(key): self.encode(item) for key, item in value.items()}
        if isinstance(value, abc.Set):  # A repeated request must be the same, but the order of a set differs between processes.
            return sorted(map(self.encode, value), key=repr)
        if isinstance(value, abc.Sequence):
            return [self.encode(item) for item in value]
        if dataclasses.is_dataclass(value):
            return {field.name: self.encode(getattr(value, field.name)) for field in dataclasses.fields(value) if field.init}
        raise TypeError(f"cannot encode a value of type {type(value).__name__}; register the type with App.codec()")

    def decode(self, value: Any, hint: Any, where: str) -> Any:
        try:
            return self._decode(value, hint, where)
        except Mismatch:
            raise
        except (TypeError, ValueError, AttributeError, LookupError, ArithmeticError) as error:
            reraise_signal()
            raise Mismatch(f"{where} is not a valid {hint.__name__ if isinstance(hint, type) else hint}: {error}") from error

    def _decode(self, value: Any, hint: Any, where: str) -> Any:
        kind, parts = typing.get_origin(hint) or hint, typing.get_args(hint)
        if kind in (Any, object) or isinstance(kind, (typing.TypeVar, Unresolved)):
            return value
        if value is None:
            value = EMPTY.get(kind)
        if kind in self.conversions:
            return self.conversions[kind][1](value)
        if kind in (str, int, bool, NoneType, None):
            return _expect(value, kind or NoneType)
        if kind is float:
            return _expect(value, float, int)
        if kind in (typing.Union, UnionType):
            return self._alternative(value, parts, where)
        if kind is typing.Literal:
            return {self.encode(part): part for part in parts}[value]
        if aliased := getattr(kind, "__supertype__", None) or getattr(kind, "__value__", None):  # NewType, or a `type` statement
            return self.decode(value, aliased, where)
        if kind is tuple and parts and parts[-1] is not ...:
            return tuple(self._items(value, parts, where))
        if kind in COLLECTIONS:
            return COLLECTIONS[kind](self._items(value, [parts[0] if parts else Any] * len(_expect(value, list)), where))
        if kind in MAPPINGS:
            keys, items = parts or (Any, Any)
            return {self._key(key, keys, where): self.decode(item, items, f"{where}[{key!r}]")
                    for key, item in _expect(value, dict).items()}
        return self._instance(value, kind, parts, where)

    def _instance(self, value: Any, kind: Any, parts: abc.Sequence[Any], where: str) -> Any:
        if issubclass(kind, Enum):
            return kind(value)
        if fields := getattr(kind, "_fields", None):
            hints = _field_hints(kind, parts)
            return kind(*self._items(value, [hints.get(name, Any) for name in fields], where))
        if dataclasses.is_dataclass(kind) or typing.is_typeddict(kind):
            return kind(**{name: self.decode(value[name], hint, f"{where}.{name}")
                           for name, hint in _field_hints(kind, parts).items() if name in _expect(value, dict)})
        raise TypeError("register the type with App.codec()")

    def _items(self, value: Any, hints: abc.Sequence[Any], where: str) -> list[Any]:
        if len(_expect(value, list)) != len(hints):
            raise ValueError(f"found {len(value)} items")
        return [self.decode(item, hints[index], f"{where}[{index}]") for index, item in enumerate(value)]

    def _key(self, key: str, hint: Any, where: str) -> Any:
        try:
            return self.decode(key, hint, f"a key of {where}")
        except Mismatch:  # JSON writes a numeric key as a string.
            return self.decode(json.loads(key), hint, f"a key of {where}")

    def _alternative(self, value: Any, hints: abc.Sequence[Any], where: str) -> Any:
        """Prefers the first type that loses nothing, because a dataclass ignores the fields that it does not know."""
        if value is None and NoneType in hints:
            return None
        fitting, problems = [], []
        for hint in hints:
            try:
                fitting.append(self.decode(value, hint, where))
            except Mismatch as error:
                problems.append(str(error))
        if not fitting:
            raise Mismatch("; ".join(problems))
        best = [each for each in fitting if len(fitting) == 1 or self.encode(each) == value] or fitting
        classes = list({type(each): None for each in best
                        if isinstance(each, Enum) or dataclasses.is_dataclass(each) or hasattr(each, "_fields")})
        if len(classes) > 1:
            raise Mismatch(f"{where} fits both {classes[0].__name__} and {classes[1].__name__}; "
                           "make their values differ, for example with a Literal field")
        return best[0]
