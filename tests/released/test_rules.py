"""Recorded entries pin what each rule of level.h does below its level. README.md#pin-a-rule explains how to record them."""

import os
from pathlib import Path

import pytest

from tests.released import entries
from tests.released.pin import RULES, Rule, rule_levels

BUILD = Path(os.environ["TEST_BUILD"])
REPLAY, LEVELS = BUILD / entries.REPLAY, rule_levels(BUILD)
# Only the new branch of the second rule asks for the first. Both have the same level, so the first has no old branch.
NESTED = {"HISTORY_GRACE": "HISTORY_BLOCKS"}
# The recorded entries reach these rules, but store the same rows in both branches. Do not add to this list.
WITHOUT_EFFECT_ON_ROWS = {
    # The new branch uses fields that the codec omits below the rule's level.
    "JWT_SCOPES_SPLIT", "PAUSED_PACES", "RELEASE_MANY_UPGRADED", "REPEATED_CAMPAIGNS", "TTL_IN_HISTORY", "UPCOMING_SHOWN",
    # The new branch changes an error response, which is not stored.
    "RATE_DELAY_CAPPED", "RETRY_GRANT_ENDED"}


def test_every_rule_has_a_file_and_every_file_has_a_rule():
    files = {path.stem for path in RULES.iterdir()}
    missed = sorted(LEVELS.keys() - NESTED.keys() - files)
    assert not missed, f"no recorded entries reach {', '.join(missed)}; see tests/released/README.md#pin-a-rule"
    assert not files - LEVELS.keys()
    assert all(LEVELS[inner] == LEVELS[outer] for inner, outer in NESTED.items())


@pytest.mark.parametrize("rule", sorted(path.stem for path in RULES.iterdir()))
def test_entries_below_a_rule_store_the_released_rows_and_depend_on_it(rule):
    lives = entries.stored(RULES / f"{rule}.xz")
    assert not entries.differences(REPLAY, lives), f"the entries that pin {rule} no longer store the released rows"
    if rule in WITHOUT_EFFECT_ON_ROWS:
        assert any(map(Rule(rule, REPLAY).places, lives)), f"the recorded entries do not reach {rule}"
    else:
        assert entries.differences(REPLAY, lives, FORCED_RULE=rule), f"the recorded entries store the same rows if {rule} holds"
