"""The runner must reject a patch that is stale or malformed, and must notice a bug that its test does not catch."""

import os
import subprocess
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
HEAD = "The bug.\n\nCaught-by: script kv/kv_put.script\n\n"
FILE = "--- a/tests/script/run.c\n+++ b/tests/script/run.c\n"
HUNK = "@@ -1,1 +1,1 @@\n-    return wrong ? 1 : 0;\n+    return {};\n"
FAILS, PASSES = FILE + HUNK.format(1), FILE + HUNK.format(0)


def run(tmp_path, command, text):
    patch = tmp_path / "bug.patch"
    patch.write_bytes(text.encode())
    done = subprocess.run([HERE / "run.py", command, patch, "--build", os.environ["TEST_BUILD"]],
                          capture_output=True, text=True, check=False)
    assert not done.stderr
    return done.returncode, done.stdout


@pytest.mark.parametrize("text", [
    HEAD + FAILS,
    "\ufeff" + (HEAD + FAILS).replace("\n", " \r\n"),
    HEAD + "diff --git a/tests/script/run.c b/tests/script/run.c\nindex 1234567..89abcde 100644\n" + FAILS,
    HEAD + FAILS.replace("0;", "0; /* a comment that has been deleted since */"),
])
def test_a_valid_patch_is_accepted(tmp_path, text):
    assert run(tmp_path, "check", text) == (0, "Known bugs: 1 ok, 0 failed.\n")


@pytest.mark.parametrize("text, complaint", [
    (HEAD + FAILS.replace("wrong", "renamed"), "no longer applies"),
    (HEAD + FILE + "@@ -1,1 +1,0 @@\n-}\n", "give it more context"),
    (HEAD + FILE + "@@ -1,0 +1,1 @@\n+int added;\n", "only adds lines"),
    (HEAD + FAILS.replace("run.c", "moved.c"), "does not exist"),
    (HEAD + FILE, "does not change"),
    (HEAD, "not followed by a unified diff"),
    ("The bug.\n\n" + FAILS, "no Caught-by line"),
    ("Caught-by: sim 1\n\n" + FAILS, "must begin with sentences"),
    ("The bug.\n\nCaught-by: sim many\n\n" + FAILS, "is invalid"),
    ("The bug.\n\nCaught-by: unit test_base no_such_case\n\n" + FAILS, "has the case no_such_case"),
    ("The bug.\n\nCaught-by: script kv/missing.script\n\n" + FAILS, "missing.script does not exist"),
    ("The bug.\n\nCaught-by: sim 1\nTier: full\n\n" + FAILS, "only unit tests and scripts"),
    ("The bug.\n\nCaught-by: pytest api.kv test_missing\n\n" + FAILS, "has the case test_missing"),
    (HEAD + FAILS.replace("run.c", "README.md"), "would not see a change"),
])
def test_an_invalid_patch_is_rejected(tmp_path, text, complaint):
    status, output = run(tmp_path, "check", text)
    assert status == 1 and complaint in output


@pytest.mark.parametrize("diff, expected, message", [
    (FAILS, 0, "caught by script kv/kv_put.script"),
    (PASSES, 1, "passes with the bug"),
    (FILE + HUNK.format("undeclared()"), 1, "implicit declaration"),
])
def test_only_a_failing_test_catches_a_bug(tmp_path, diff, expected, message):
    status, output = run(tmp_path, "test", HEAD + diff)
    assert status == expected and message in output


@pytest.mark.parametrize("holds, expected, message", [(False, 0, "caught by"), (True, 1, "passes with the bug")])
def test_a_pytest_case_runs_in_the_patched_sources(tmp_path, holds, expected, message):
    status, output = run(tmp_path, "test", f"""The bug.

Caught-by: pytest api.conditions test_a_fence_and_a_key_together

--- a/tests/api/test_conditions.py
+++ b/tests/api/test_conditions.py
@@ -1,1 +1,2 @@
 def test_a_fence_and_a_key_together(client, name, key):
+    assert {holds}
""")
    assert status == expected and message in output, output
