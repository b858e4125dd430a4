"""The generated files of the client libraries match the OpenAPI specification of this build."""

import importlib
import subprocess
import sys

import pytest

from tests.support.node import TOP, binary


def check(*options):
    command = [sys.executable, "-B", str(TOP / "api/clients/generator/generate.py"), binary(), "--check", *options]
    return subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)


def test_the_generated_files_are_current():
    done = check()
    assert done.returncode == 0, f"{done.stdout}{done.stderr}\nRun: ninja -C build regenerate"


def test_a_stale_file_is_reported_and_left_alone(tmp_path):
    stale = tmp_path / "python/coordd/types.py"
    stale.parent.mkdir(parents=True)
    stale.write_text("old\n")
    done = check("--output", str(tmp_path))
    assert done.returncode == 1 and "python/coordd/types.py is stale" in done.stdout and stale.read_text() == "old\n"


def test_a_java_record_that_gains_a_field_keeps_its_released_constructor(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(TOP / "api/clients/generator")
    emit_java, model = importlib.import_module("emit_java"), importlib.import_module("model")
    api = emit_java.last_release()
    assert "{ this(" not in "".join(emit_java.emit(api).values())
    api.records["GroupMemberCalls"] += (model.Field("added", model.Type("integer"), True),)
    assert ("GroupMemberCalls(long picked, long ok, long failed, long slow) { this(picked, ok, failed, slow, 0); }"
            in "".join(emit_java.emit(api).values()))
