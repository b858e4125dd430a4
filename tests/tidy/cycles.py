"""Finds dependency cycles in the symbols of object files, so that a declaration in the wrong header cannot hide one."""

import json
import re
import shlex
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path

# For each part, the parts that it uses, and the symbols through which it uses them.
Graph = dict[str, dict[str, set[str]]]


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
