"""Plays each scene at two sizes, and fails if a cost outgrows its answer."""

import os
import re
import shutil
import subprocess
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from tests.growth.metered_node import MeteredNode
from tests.growth.player import Cost, Player, operations_of
from tests.growth.scene import SCENES, steps_of
from tests.support.node import Node, binary

FACTOR = 2  # Searches in trees and rounding explain this much.
SLACK = {"rows": 30, "instructions": 30_000}
OBJECTS_PER_TRIP = 50
# These parameters of a query select no objects.
NOT_FILTERS = {"consistency", "min_revision", "since", "since_time", "wait", "limit", "cursor"}


@pytest.fixture(scope="module", name="operations")
def fixture_operations(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    with Node(tmp_path_factory.mktemp("specification")) as node:
        return operations_of(node.request("GET", "/v1/openapi.json")[2])


def outgrows(small: Cost, large: Cost, unit: str, size: int) -> bool:
    """`size` is the larger one."""
    answer_growth = max(1.0, large.answer / max(small.answer, 1))
    further_trips = size // OBJECTS_PER_TRIP if answer_growth > FACTOR else 0
    return large.work > FACTOR * answer_growth * small.work + SLACK[unit] or large.trips > small.trips + 1 + further_trips


def check_scene(name: str, unit: str, size: int, operations: dict[str, Any], directory: Path) -> None:
    """Prints the measurements, which pytest shows after a failure."""
    steps, costs, excessive = steps_of(name), [], []
    for each in (size // 10, size):
        node = MeteredNode(directory / str(each), unit)
        try:
            node.begin(access_control=name == "access")
            with closing(Player(node, each, operations)) as player:
                costs.append([player.play(step) for step in steps])
        finally:
            node.kill9()
    for step, small, large in zip(steps, *costs):
        grows = outgrows(small, large, unit, size)
        line = (f"{small.work:>10} {large.work:>10} {unit}, {small.answer:>6} {large.answer:>7} bytes, "
                f"{small.trips:>3} {large.trips:>4} trips: {step.text}")
        if step.is_measured:
            print("grows" if grows else "     ", line)
        if grows and unit not in step.excused:
            excessive.append(line)
    assert not excessive, "these costs outgrow their answers (tests/growth/scenes/README.md):\n" + "\n".join(excessive)


@pytest.mark.parametrize("name", SCENES)
def test_rows(name: str, operations: dict[str, Any], tmp_path: Path) -> None:
    check_scene(name, "rows", 1000, operations, tmp_path)


@pytest.mark.campaign
@pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is missing: bash deploy/setup.sh full")
@pytest.mark.parametrize("name", SCENES)
def test_instructions(name: str, operations: dict[str, Any], tmp_path: Path) -> None:
    check_scene(name, "instructions", int(os.environ.get("SIZE", 4000)), operations, tmp_path)


def test_everything_is_measured_or_has_a_reason(operations: dict[str, Any]) -> None:
    usage = subprocess.run([binary(), "help"], capture_output=True, text=True, check=True).stdout
    wanted = set(operations) | {f"coordd {name}" for name in re.findall(r"(?m)^  ([a-z-]+) ", usage)}
    for name, (method, _, description) in operations.items():
        for each in description.get("parameters", ()) if method == "GET" else ():
            if each.get("in") == "query" and each["name"] not in NOT_FILTERS:
                form = f"{name} {each['name']}"
                wanted |= {f"{form}={value}" for value in each["schema"].get("enum", ())} or {form}
    measured = {each for name in SCENES for step in steps_of(name) if step.is_measured for each in step.covers()}
    lines = (Path(__file__).parent / "unmeasured.txt").read_text().splitlines()
    excused = {name for line in lines for names, _, reason in [line.partition(": ")] if reason for name in names.split(", ")}
    assert not sorted(wanted - measured - excused), "add these to a scene, or to unmeasured.txt with a reason"
    assert not sorted(excused - (wanted - measured)), "remove these from unmeasured.txt"


def test_the_rule_rejects_scans_and_a_trip_for_each_object() -> None:
    assert outgrows(Cost(110, 200), Cost(1010, 201), "rows", 1000)
    assert not outgrows(Cost(110, 200), Cost(1010, 2000), "rows", 1000)
    assert outgrows(Cost(110, 200, 100), Cost(1010, 2000, 1000), "rows", 1000)
    assert outgrows(Cost(10, 200, 1), Cost(10, 200, 10), "rows", 1000)
    assert not outgrows(Cost(110, 200, 1), Cost(1010, 2000, 10), "rows", 1000)
