"""The Kubernetes comparison reports a failed request in its table, and stops at any other failure."""

import subprocess
from types import SimpleNamespace

import pytest

from tests.bench.compare import kubernetes


def peak_rate(monkeypatch, script):
    monkeypatch.setattr(kubernetes, "generator", lambda *_: ["sh", "-c", f"echo ready; cat; {script}"])
    monkeypatch.setattr(kubernetes, "wait_idle", lambda _: None)
    return kubernetes.peak_rate(None, SimpleNamespace(pids=[]), 100)


@pytest.mark.parametrize("script, cell", [("echo 100 0.5", "200"), ("echo 'a request failed: timeout' >&2; exit 1", "failed")])
def test_the_table_shows_the_outcome(monkeypatch, script, cell):
    assert kubernetes.cell(peak_rate(monkeypatch, script)) == cell


@pytest.mark.parametrize("script", ["echo 'an event is missing' >&2; exit 1", "kill -9 $$"])
def test_a_wrong_result_or_a_crash_stops_the_comparison(monkeypatch, script):
    with pytest.raises(subprocess.CalledProcessError):
        peak_rate(monkeypatch, script)
