"""coordd sandbox: the starting time, the waits that drain skips, and the end of a fixture's sandbox."""

import subprocess

import pytest

from tests.support.node import binary, until
from tests.support.sandbox import Sandbox

QUEUE = "/v1/queues/a"


@pytest.fixture
def box(tmp_path):
    with Sandbox(tmp_path) as sandbox:
        sandbox.control("reset?time=2020-01-03T00:00:00Z")
        yield sandbox


def drain(box):
    """Returns whether the queues are empty, whether the clock has moved, and the hour."""
    state = box.control("drain?queues=absent,a,b")
    assert state["time"].startswith("2020-01-03T")
    return state["empty"], state["advanced"], int(state["time"][11:13])


def enqueue_two(box, settings):
    box.ok("PUT", f"{QUEUE}?dedup=off&backoff=1h&backoff_max=1h&backoff_jitter=0&{settings}")
    for _ in range(2):
        box.ok("POST", f"{QUEUE}/tasks", {"payload": 1, "group": "g", "key": "k"})


def attempt(box, outcome):
    task, = box.ok("POST", f"{QUEUE}/claim?ttl=1h")["tasks"]
    box.ok("POST", f"{QUEUE}/tasks/{task['id']}/{outcome}?token={task['token']}")


@pytest.mark.parametrize("friday, monday", [("1980-01-04", "1980-01-07"), ("2199-01-04", "2199-01-07")])
def test_a_schedule_follows_the_starting_time_through_an_outage(box, friday, monday):
    assert box.control(f"reset?time={friday}T18:00:00%2B01:00")["time"].startswith(f"{friday}T17:0")
    box.ok("PUT", "/v1/schedules/s", {"cron": "0 9 * * 1-5", "queue": "a"})
    box.control("outage?for=1h")
    box.control("advance?by=2d")
    assert box.ok("GET", "/v1/schedules/s")["next"].startswith(f"{monday}T09:00")
    box.control("advance?by=1d")
    assert box.ok("GET", QUEUE)["ready"] == 1
    assert "2025" < box.control("reset")["time"] < "2199"


@pytest.mark.parametrize("time", ["soon", "2020-01-03T00:00:00", "1970-01-01T00:00:00Z", "9999-01-01T00:00:00Z"])
def test_a_bad_starting_time_deletes_nothing(box, time):
    box.ok("PUT", QUEUE)
    status, _, problem = box.request("POST", f"/v1/sandbox/reset?time={time}")
    assert status == 400 and "time must be" in problem["detail"]
    box.ok("GET", QUEUE)


@pytest.mark.parametrize("rate", ["rate", "group_rate", "key_rate"])
def test_a_rate_limit_is_skipped_when_nothing_else_can_run(box, rate):
    enqueue_two(box, f"{rate}=1&rate_per=1h")
    assert drain(box) == (False, False, 0)
    attempt(box, "complete")
    box.ok("POST", "/v1/queues/b/tasks", {"payload": 1})
    assert drain(box) == (False, False, 0)
    box.ok("POST", "/v1/queues/b/pause")
    assert drain(box) == (False, True, 1)
    attempt(box, "complete")
    assert drain(box) == (True, False, 1)


def test_a_backoff_is_skipped_only_if_it_holds_up_a_ready_task(box):
    enqueue_two(box, "group_concurrency=1&group_on_fail=block")
    attempt(box, "fail")
    assert drain(box) == (False, True, 1)
    attempt(box, "complete")
    attempt(box, "fail")
    assert drain(box) == (True, False, 1)


def test_an_abandoned_claim_expires(box):
    box.ok("POST", f"{QUEUE}/tasks", {"payload": 1})
    box.ok("POST", f"{QUEUE}/claim?ttl=1h")
    assert drain(box) == (False, False, 0)
    until(lambda: drain(box)[1], "the clock moves", pause_s=0.02)
    assert box.ok("GET", QUEUE)["claimed"] == 0


def test_a_drain_does_not_end_an_outage(box):
    box.control("outage?for=1h")
    assert box.code("POST", "/v1/sandbox/drain?queues=a") == (503, "no_leader")


def test_the_sandbox_of_a_fixture_ends_with_its_input(tmp_path):
    (directory := tmp_path / "fixture").mkdir()
    subprocess.run([binary(), "sandbox", "--listen", "127.0.0.1:0"], input=b"", check=True, timeout=60,
                   env={"COORDD_SANDBOX_FIXTURE": "1", "TMPDIR": str(directory)})
    assert not directory.exists()
