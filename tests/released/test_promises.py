"""The runners of a release's own tests notice a changed result, and ignore only what is not promised."""

import os
import sys

import pytest

from tests.released import promises, scripts, server

# Version 0.6 documented that the oldest task goes first here. Since 0.7, the groups take turns by default.
OLDEST_FIRST = """> queue.put queue=q group_concurrency=0
1 created {}
> queue.enqueue queue=q group=a
2 created {"id":"1"}
> queue.enqueue queue=q group=a
3 created {"id":"2"}
> queue.enqueue queue=q group=b
4 created {"id":"3"}
> queue.claim queue=q max=3
5 ok {"tasks":[{"id":"1"},{"id":"2"},{"id":"3"}]}
lease L500000 lives 30000
"""


@pytest.mark.parametrize("level, failed", [(6, []), (7, ["> queue.claim queue=q max=3"])])
def test_a_script_notices_the_change_of_order_in_version_0_7(tmp_path, level, failed):
    (tmp_path / "script").write_text(f"> level {level}\n{OLDEST_FIRST}")
    assert [each.splitlines()[0] for each in scripts.failures(tmp_path / "script", os.environ["TEST_SCRIPT_RUN"])] == failed


def test_a_runner_that_fails_without_results_is_noticed(tmp_path):
    (tmp_path / "script").write_text(OLDEST_FIRST)
    assert scripts.failures(tmp_path / "script", "false")


@pytest.mark.parametrize("expected, actual, accepted", [
    ("1 held (old words)", '1 held {} (new {words})', True),
    ("1 held (words)", "1 ok (words)", False),
    ("refused: old words", "refused: new words", True),
    ("refused: words", "1 ok", False),
    ("3 rows", "4 rows", True),
    ('1 ok {"a":1,"b":"<absent>"}', '1 ok {"b":2,"a":1}', True),
    ('1 ok {"a":1}', '1 ok {"a":"<absent>"}', False),
    ('1 ok {"payload":{"title":"a b"}}', '1 ok {"payload":{"title":"a c"}}', False),
    ("1 ok", "1 ok\nlease L1 over", False)])
def test_the_comparison_of_script_output(expected, actual, accepted):
    assert (not scripts.differences(f"> command\n{expected}\n", f"> command\n{actual}\n")) == accepted


@pytest.mark.parametrize("condition, accepted", [
    ("('é', [{'a': 1, 'new': 2}]) == ('é', [{'a':\n1}])", True),
    ("{'a': 1, 'other': 2} == {'a': 1}", False),
    ("{'a': 1} == {'a': 1, 'new': 2}", False),
    ("{'a': 2, 'new': 2} == {'a': 1}", False),
    ("{'payload': {'new': 2}} == {'payload': {}}", False),
    ("[1, 2] == [2, 1]", False),
    ("[1, 2] == [1]", False),
    ("body == {'detail': 'old words'} and body['detail'] == 'old words' and 'old words' in error", True),
    ("'--flag' in error", False),
    ("'new words' not in error", False),
    ("'old words' in warning", False),
    ("'old words' in out", False)])
def test_the_comparisons_in_an_assertion(monkeypatch, condition, accepted):
    monkeypatch.setitem(sys.modules, "promises", promises)
    monkeypatch.setattr(promises, "ADDED_FIELDS", {"new"})
    names = {"body": {"detail": "new words"}, "error": "new words", "out": "new words", "warning": ""}
    source = f"try: assert {condition}\nexcept AssertionError: failed = True"
    exec(promises.relaxed(source.encode()), names)
    assert ("failed" not in names) == accepted


def test_only_the_fields_that_an_old_schema_has_gained_count_as_added():
    old = {"lock": {"allOf": [{"properties": {"a": {}}}]}}
    new = {"lock": {"allOf": [{"properties": {"a": {}, "b": {}}}]}, "other": {"properties": {"c": {}}}}
    assert server.added_fields(old, new) == {"b"}
