"""Keeps a deduplication key from merging named tasks that have different names. This module does no I/O.

A node compares only keys. They are sent unchanged, so that all producers share them, and the library compares the names."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from . import _warnings as warnings
from ._many import call_many
from ._retry import Flow, Nodes
from ._wire import Json, to_json
from .errors import Refused, Unavailable, Unknown


@dataclass(frozen=True)
class Keyed:
    """A named task with a key. `holder` is the ID of the task that has this key, or is empty if that is unknown."""

    name: str
    key: str
    holder: str
    replaces: bool
    position: str  # How `after` refers to it in its request, such as "#1".
    after: Sequence[str]


def name_of(payload: Any) -> str | None:
    return name if isinstance(payload, dict) and isinstance(name := payload.get("task"), str) else None


def _conflict(task: Keyed, holder: str, name: str | None) -> Refused:
    detail = (f"task {to_json(task.name)} was not enqueued, because its key {to_json(task.key)} belongs to {holder}, which "
              f"{f'has the name {to_json(name)}' if name else 'has no name'}; include the task's name in the key")
    return Refused({"status": 409, "code": "task_duplicate", "detail": detail, "id": task.holder or None})


def check_holders(nodes: Nodes, queue: str, tasks: Sequence[Keyed]) -> Flow[None]:
    """Raises Refused if a holder has a different name."""
    ids = list({task.holder: None for task in tasks})
    holders = dict(zip(ids, (yield from call_many(nodes, "queue.get_task", [{"queue": queue, "id": id} for id in ids]))))
    for task in tasks:
        if isinstance(holder := holders[task.holder], Refused):
            warnings.log_once("queue.enqueue", f"cannot check for {to_json(task.name)} that the task that holds its key has the "
                                               f"same name, because queue.get_task failed with {holder.code}")
        elif (name := name_of(holder["payload"])) != task.name:
            raise _conflict(task, f"task {queue}/{task.holder}", name)


def _first_of_replaced_keys(tasks: Sequence[Keyed]) -> list[Keyed]:
    """Compares the names within the list, and returns the first task of each key whose stored holder may be replaced."""
    merging: dict[str, dict[str, Keyed]] = {}  # For each key, the tasks that become one, by position.
    passed_on, found = set(), {}
    for task in tasks:
        merged = merging.setdefault(task.key, {})
        if not merged.keys().isdisjoint(task.after):  # A task that depends on the holder takes over its key.
            passed_on.add(task.key)
            merged.clear()
        merged[task.position] = task
        first = next(iter(merged.values()))
        if task.replaces and first.name != task.name:
            raise _conflict(task, "an earlier task of the list", first.name)
        if task.replaces and task.key not in passed_on:
            found[task.key] = first
    return list(found.values())


def _lookup(task: Keyed) -> list[Json]:
    """No operation looks up a key. This array always fails, since no task has the ID 0, but it first reports the key's holder."""
    after = [each for each in task.after if not each.startswith("#")]
    return [{"key": task.key, "dedup": "live", "duplicate": "reject", "after": after}, {"after": ["0"]}]


def check_replacements(nodes: Nodes, queue: str, tasks: Sequence[Keyed]) -> Flow[None]:
    """Runs before the tasks are sent, because a replacement overwrites the name."""
    firsts = _first_of_replaced_keys(tasks)
    try:
        errors = yield from call_many(nodes, "queue.enqueue_many", [{"queue": queue, "tasks": _lookup(task)} for task in firsts])
    except Unknown as error:
        raise Unavailable("the holder of the task's key could not be found") from error
    yield from check_holders(nodes, queue, [replace(task, holder=error.problem["id"])
                                            for task, error in zip(firsts, errors) if error.code == "task_duplicate"])
