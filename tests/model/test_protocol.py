"""The models hold, and each safety rule has a name on the protocol's page, a counterexample and a known bug."""

import re
from collections.abc import Callable

import pytest

from tests.model.verifier import HERE, MODELS, rules, search
from tests.support.cache import CACHE, digest, once

TOP = HERE.parents[1]
PAGE = TOP / "lib/coord/lease/README.md"
BUGS = TOP / "tests/mutants/lease"
RULES = [(model, name) for model in MODELS for name in rules(model)]
# The first two lie within the others. They find most counterexamples sooner.
SMALL = [{"TERMS": 3, "ENTRIES": 0}, {"TERMS": 2, "ENTRIES": 1}, {"TERMS": 2, "ENTRIES": 2}, {"TERMS": 3, "ENTRIES": 1},
         {"TERMS": 2, "ENTRIES": 2, "DORMANT": 1, "READS": 0}]
LARGE = [{"TERMS": 3, "ENTRIES": 2}, {"TERMS": 2, "ENTRIES": 3}, {"TERMS": 2, "ENTRIES": 2, "TTL": 2},
         {"TERMS": 3, "ENTRIES": 2, "DORMANT": 1, "READS": 0}, {"TERMS": 2, "ENTRIES": 3, "DORMANT": 1}]


def bounds_of(model: str) -> list[dict[str, int]]:
    return SMALL if model == "lease" else [{}]


def unless_unchanged(name: str, check: Callable[[], None]) -> None:
    """Runs the check unless it has passed for the same models, page and source files that implement the rules."""
    sources = {TOP / path for bug in BUGS.glob("without_*.patch") for path in re.findall(r"^--- a/(\S+)", bug.read_text(), re.M)}
    inputs = sorted({PAGE, *HERE.glob("*.pml"), *HERE.glob("*.py"), *sources})
    once(CACHE / "model" / digest(name, [path.read_bytes() for path in inputs]), lambda _: check())


def assert_holds(model: str, bounds: dict[str, int]) -> None:
    result = search(model, bounds)
    assert result.counterexample is None, f"{model}.pml with {bounds}:\n{result.counterexample}"


def test_the_page_the_models_and_the_known_bugs_name_the_same_rules() -> None:
    names = sorted(name for _, name in RULES)
    assert names == sorted(re.findall(r"^\| `(\w+)` \|", PAGE.read_text().partition("## The safety rules")[2], re.M))
    assert names == sorted(bug.stem.removeprefix("without_") for bug in BUGS.glob("without_*.patch"))


@pytest.mark.parametrize("name", [name for _, name in RULES])
def test_the_known_bug_of_a_rule_names_a_unit_test(name: str) -> None:
    """mutants.all.lease requires that test to fail."""
    assert re.search(r"^Caught-by: unit ", (BUGS / f"without_{name}.patch").read_text(), re.M)


@pytest.mark.parametrize("model", MODELS)
def test_the_model_holds(model: str) -> None:
    def check() -> None:
        for bounds in bounds_of(model):
            assert_holds(model, bounds)

    unless_unchanged(model, check)


@pytest.mark.parametrize("model, name", RULES)
def test_a_removed_rule_has_a_counterexample(model: str, name: str) -> None:
    def check() -> None:
        assert any(search(model, bounds, name).counterexample for bounds in bounds_of(model))

    unless_unchanged(name, check)


@pytest.mark.campaign
@pytest.mark.parametrize("bounds", LARGE, ids=str)
def test_the_model_holds_within_larger_bounds(bounds: dict[str, int]) -> None:
    assert_holds("lease", bounds)
