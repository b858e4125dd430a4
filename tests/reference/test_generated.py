"""The committed reference equals what the generator writes, and the generator rejects an entry without a description."""

import re

import pytest

from tests.reference import generate, help_texts, limits, metrics, problems, source, subjects
from tests.reference.markup import COMMAND
from tests.reference.shared_rows import SharedRows
from tests.support.node import TOP
from tests.tidy.links import anchors


def test_the_reference_is_current(tmp_path):
    stale = generate.stale_pages(generate.all_pages(tmp_path), generate.REFERENCE)
    if stale:
        pytest.fail(f"Stale pages in api/guide/reference: {', '.join(stale)}. Regenerate them with:\n{COMMAND}", pytrace=False)


def test_changed_missing_and_obsolete_pages_are_stale(tmp_path):
    for name in ("same.md", "changed.md", "obsolete.md"):
        (tmp_path / name).write_text("old")
    pages = {"same.md": "old", "changed.md": "new", "missing.md": "new"}
    assert generate.stale_pages(pages, tmp_path) == ["changed.md", "missing.md", "obsolete.md"]


def test_a_setting_needs_a_description():
    with pytest.raises(AssertionError, match="--name needs a description"):
        help_texts.setting("name", "NAME", "(default: n1; variable: COORDD_NAME)")


def test_a_problem_needs_a_cause():
    with pytest.raises(AssertionError, match="above disk_hot in .* needs a description"):
        problems.problems_page('coordd_problems{code="disk_hot",severity="info"} 0')


def test_the_alerts_link_to_existing_problems():
    codes = set(re.findall(r"problems\.html#(\w+)", (TOP / "deploy/monitoring/alerts.yml").read_text()))
    assert codes and codes <= anchors(generate.REFERENCE / "problems.md")


def test_a_setting_needs_a_subject():
    with pytest.raises(AssertionError, match="add a subject for color"):
        subjects.by_subject(subjects.SETTINGS, 2, {"name": [], "color": []})


def test_only_identical_rows_are_replaced_by_a_link():
    tables, headings = SharedRows(), ("Parameter", "Default")
    rows = [("a", "required"), ("b", "1"), ("c", "long " * 30)]
    tables.blocks("first", headings, [*rows, ("d", "3")])
    for name in ("second", "third"):
        assert tables.blocks(name, headings, [*rows, ("d", "4")]) == [
            "Parameters as in first: a (required), b, c.", "| Parameter | Default |\n|---|---|\n| d | 4 |"]


def test_constants_are_computed(tmp_path):
    header = tmp_path / "a.h"
    header.write_text("enum { A_MAX = 2 * 1024, /* B = 1, */ B = A_MAX + 1 };\n#define C ((size_t)3ull << 20)\n")
    assert [source.constant(header, name) for name in ("A_MAX", "B", "C")] == [2048, 2049, 3 << 20]
    assert [limits.amount(value, "bytes") for value in (2048, 2049, 3 << 20)] == ["2 KiB", "2,049 bytes", "3 MiB"]
    with pytest.raises(AssertionError, match="does not define MAX"):
        source.constant(header, "MAX")


def test_the_labels_of_metrics_without_samples_are_found():
    labels = dict(metrics.figure_labels(source.code("api/metrics/lock_metrics.c")))
    assert (labels["locks_held"], labels["lock_ended_total"]) == ([], ["lock", "reason"])
