"""The comparisons write each of their results into the benchmark page."""

import os
import re
import shutil
import threading
import time

import pytest

from tests.bench.compare import compare, figures, servers
from tests.bench.secured import run as secured


@pytest.fixture
def page(tmp_path, monkeypatch):
    page, write = tmp_path / "benchmarks.md", figures.write
    shutil.copy(figures.README, page)
    shutil.copy(compare.TOP / "README.md", tmp_path)
    monkeypatch.setattr(secured, "TOP", tmp_path)
    monkeypatch.setattr(figures, "README", page)
    monkeypatch.setattr(figures, "write", lambda part, text, target=page: write(part, text, target))
    return page


def test_every_workload_reaches_one_table(page):
    result = {"rate": 777_000, "p50_ms": 1, "p99_ms": 2, "cpu_us": 3}
    compare.show({"where": "Measured here."} | {work: dict.fromkeys(compare.SYSTEMS, result) for work in compare.WORK})
    assert re.findall(r"(?m)^\| (.*?) \| 777,000 ", page.read_text()) == list(compare.WORK)


def test_the_secured_results_are_the_headline(page, tmp_path):
    secured.publish("Measured here.", {row: dict.fromkeys(secured.COLUMNS, 777_000) for row in secured.ROWS})
    assert "Measured here." in page.read_text()
    assert "777,000" in (tmp_path / "README.md").read_text() and "777,000" in (tmp_path / "compare.svg").read_text()


def test_cpu_time_includes_threads_that_have_ended():
    def work():
        while time.thread_time() < 0.05:
            pass

    before = servers.cpu_s([os.getpid()])
    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
    assert servers.cpu_s([os.getpid()]) - before >= 0.05
