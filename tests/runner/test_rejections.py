"""The client of the cluster tests retries through a failover, but hides no rejection that a test has not declared."""

import re

CASES = """
import threading, pytest
from tests.support.node import Client, Patient

STATUS = {"overloaded": 503, "storage_full": 507, "outcome_unknown": 504, "no_leader": 503}

@pytest.fixture(params=STATUS)
def put(request, monkeypatch):
    responses = iter([(STATUS[request.param], {}, {"code": request.param}), (201, {}, {})])
    monkeypatch.setattr(Client, "request", lambda *_: next(responses))
    return lambda: Patient(0).request("PUT", "/v1/kv/a")

@pytest.mark.expects("overloaded", "storage_full")
def test_declared(put):
    assert put()[0] in (201, 507)

def test_plain(put):
    put()

def test_thread(put):
    thread = threading.Thread(target=put)
    thread.start()
    thread.join()
"""


def test_only_undeclared_rejections_fail(project):
    project.add_conftest()
    project.append("tests/test_cases.py", CASES)
    _, output = project.run("/usr/bin/python3 -B -m pytest -rA tests/test_cases.py")
    assert set(re.findall(r"^PASSED \S+::test_(\S+)", output, re.M)) == {
        "declared[overloaded]", "declared[storage_full]", "declared[no_leader]", "plain[no_leader]", "thread[no_leader]"}, output
    assert " 7 failed, 5 passed" in output
