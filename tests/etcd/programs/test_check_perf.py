"""`etcdctl check perf` writes 150 keys per second for a minute, judges the latencies, and deletes the keys."""

import re
import shutil

import pytest

from tests.etcd.client import prefix_range
from tests.etcd.programs.program import Program, run

pytestmark = pytest.mark.skipif(not shutil.which("etcdctl"), reason="etcdctl is not installed")

PERF_KEYS = prefix_range(b"/etcdctl-check-perf/")


def test_check_perf_passes(store):
    output = run("etcdctl", "--endpoints", ",".join(store.urls), "check", "perf")
    print(*re.findall(r"(?m)(?:PASS|FAIL).*$", output), sep="\n")
    assert output.split()[-1] == "PASS"
    assert store.call("Range", **PERF_KEYS).count == 0


def test_check_perf_finishes_although_the_leader_is_killed(store, tmp_path):
    """The verdict may be FAIL, because one slow or failed request is enough for that."""
    with Program(tmp_path / "perf.log", "etcdctl", "--endpoints", ",".join(store.urls), "check", "perf") as program:
        def wait_for_more_keys():
            count = store.call("Range", **PERF_KEYS, count_only=True).count
            program.until(lambda: store.call("Range", **PERF_KEYS, count_only=True).count > count + 1000, "the load continues")

        wait_for_more_keys()
        store.kill_leader("n1")
        wait_for_more_keys()
        store.recover()
        program.process.wait(180)
        print(*re.findall(r"(?m)(?:PASS|FAIL).*$", program.output()), sep="\n")
        assert "Throughput" in program.output() and store.call("Range", **PERF_KEYS).count == 0
