"""Finds dependency cycles in the symbols of object files, so that a declaration in the wrong header cannot hide one.

`python3 tests/tidy/cycles.py BUILD PRIMITIVE` prints the cycles and the upward uses of a layered primitive."""

import json
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from rules import LAYERS

# For each part, the parts that it uses, and the symbols through which it uses them.
Graph = dict[str, dict[str, set[str]]]

CYCLE_FILES_MAX = 3
# The layered primitives, each with the cycles that it may have. A cycle has a name that says why the problem is recursive,
# and lists its files, such as "transitions/a.c".
LAYERED: dict[str, dict[str, set[str]]] = {
    "lock": {},

    "queue": {},

    "group": {},
}


def objects_of(folder: Path, build: Path) -> dict[Path, Path]:
    """Maps each C file below `folder`, by its relative path, to the object file that the product is linked from."""
    objects = {}
    for unit in json.loads((build / "compile_commands.json").read_text()):
        source = Path(unit["file"]).resolve()
        words = shlex.split(unit["command"])
        output = Path(unit["directory"], words[words.index("-o") + 1])
        if source.is_relative_to(folder) and not output.is_relative_to(build / "tests"):
            objects[source.relative_to(folder)] = output
    return objects


def dependencies(objects: Mapping[Path, Path], part_of: Callable[[Path], str]) -> Graph:
    """Groups the source files into parts. A part uses another if it needs a function or variable that the other defines."""
    defined_by = {}
    needs = []
    parts = {str(compiled): part_of(source) for source, compiled in objects.items()}
    listing = subprocess.run(["nm", "-AgP", *parts], capture_output=True, text=True, check=True).stdout
    for compiled, symbol, kind in re.findall(r"^(.*): (\S+) (\w)", listing, re.M):
        if kind in "Uwv":
            needs.append((parts[compiled], symbol))
        else:
            defined_by[symbol] = parts[compiled]
    graph: Graph = {part_of(source): {} for source in objects}
    for part, symbol in needs:
        if defined_by.get(symbol, part) != part:
            graph[part].setdefault(defined_by[symbol], set()).add(symbol)
    return graph


def shortest_cycle(graph: Graph, start: str) -> list[str]:
    """Returns the parts on a shortest path from `start` back to itself, or an empty list if there is none."""
    paths = [[start]]
    seen = {start}
    for path in paths:
        used = graph[path[-1]].keys()
        if start in used:
            return path
        paths += [[*path, part] for part in sorted(used - seen)]
        seen.update(used)
    return []


def cycles(graph: Graph) -> list[str]:
    """Describes enough cycles to name every part that is in one."""
    complaints = []
    named = set()
    for start in sorted(graph):
        if start not in named and (cycle := shortest_cycle(graph, start)):
            named.update(cycle)
            complaints.append("; ".join(f"{user} uses {used} ({', '.join(sorted(graph[user][used]))})"
                                        for user, used in zip(cycle, [*cycle[1:], start])))
    return complaints


def between_files(objects: Mapping[Path, Path]) -> list[str]:
    return cycles(dependencies(objects, str))


def between_folders(objects: Mapping[Path, Path]) -> list[str]:
    """A folder includes its subfolders. A file outside all folders is a part by itself."""
    return cycles(dependencies(objects, lambda source: source.parts[0]))


def objects_of_primitive(name: str, top: Path, build: Path) -> dict[Path, Path]:
    """Includes the primitive's behavior at old levels, as legacy/FILE."""
    old = objects_of(top / "lib/coord/legacy", build)
    return objects_of(top / "lib/coord/primitive" / name, build) | {
        "legacy" / source: compiled for source, compiled in old.items() if source.name.startswith(f"old_{name}")}


def reachable(graph: Graph, start: str) -> set[str]:
    found = list(graph[start])
    for part in found:
        found += graph[part].keys() - found
    return set(found)


def tangles(graph: Graph) -> list[list[str]]:
    """Returns the largest sets of parts that all use each other, directly or indirectly."""
    reach = {part: reachable(graph, part) for part in graph}
    found = {tuple(sorted(other for other in reach[part] if part in reach[other])) for part in graph}
    return [list(parts) for parts in sorted(found) if parts]


def unnamed_cycles(graph: Graph, named: Mapping[str, set[str]]) -> list[str]:
    found = tangles(graph)
    complaints = [f"the cycle '{name}' has more than {CYCLE_FILES_MAX} files"
                  for name, files in named.items() if len(files) > CYCLE_FILES_MAX]
    complaints += [f"the cycle '{name}' does not exist as it is listed"
                   for name, files in named.items() if sorted(files) not in found]
    for files in found:
        if set(files) not in named.values():
            inside = {user: {used: graph[user][used] for used in graph[user] if used in files} for user in files}
            complaints += [f"in a cycle of {len(files)} files, {cycle}" for cycle in cycles(inside)]
    return complaints


def upward_uses(graph: Graph) -> list[str]:
    """A file in legacy/ belongs to the highest layer that it uses."""
    folder = {file: Path(file).parts[0] for file in graph}
    rank = {file: LAYERS.index(folder[file]) for file in graph if folder[file] in LAYERS}
    old = {file: graph[file] if folder[file] == "legacy" else {} for file in graph}
    rank |= {file: max((rank.get(used, 0) for used in reachable(old, file)), default=0)
             for file in graph if folder[file] == "legacy"}
    return [f"{file} is in no layer" for file in sorted(graph.keys() - rank.keys())] + [
        f"{user} uses the higher layer of {used} ({', '.join(sorted(symbols))})"
        for user in sorted(rank) for used, symbols in sorted(graph[user].items()) if rank.get(used, 0) > rank[user]]


def between_layers(objects: Mapping[Path, Path], named: Mapping[str, set[str]]) -> list[str]:
    graph = dependencies(objects, str)
    return upward_uses(graph) + unnamed_cycles(graph, named)


def main(arguments: Sequence[str]) -> int:
    if len(arguments) != 2 or arguments[1] not in LAYERED:
        print(f"usage: cycles.py BUILD {'|'.join(LAYERED)}", file=sys.stderr)
        return 2
    objects = objects_of_primitive(arguments[1], Path(__file__).resolve().parents[2], Path(arguments[0]).resolve())
    complaints = between_layers(objects, LAYERED[arguments[1]])
    largest = max(map(len, tangles(dependencies(objects, str))), default=0)
    print(*complaints, f"{len(objects)} files, of which {largest} are in the largest cycle", sep="\n")
    return 1 if complaints else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
