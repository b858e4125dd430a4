"""The Python library delays a call or a claim only for a burst. The clock stands still in these tests."""

from typing import Any

import pytest

from tests.support.python_library import coordd


def test_only_a_burst_delays_the_next_request_of_a_worker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(coordd._report_pace, "now", lambda: 1.0)
    for added, gathers in (1, False), (3, False), (4, True):
        pace = coordd._report_pace.ReportPace()
        pace.started(0, added)
        assert bool(pace.gather_time(added)) == gathers


def test_a_lone_enqueue_does_not_wait_long_after_a_burst(monkeypatch: pytest.MonkeyPatch) -> None:
    def enqueue() -> None:
        call: Any = coordd._batches.Call("queue.enqueue", lambda _: b"{}", "write", 1, may_group=True)
        call.queue = b'"mail"'
        lane.note_enqueue()
        assert lane.accepts(call, in_burst=True)
        lane.add(call)

    time, lane = 1.0, coordd._batches.Lane(lambda _: None)
    monkeypatch.setattr(coordd._batches, "now", lambda: time)
    for _ in range(4):
        enqueue()
    assert lane.begin()
    for call in (calls := lane.take()):
        call.waiter = None
    lane.finish(calls, served=True)
    time += 1
    enqueue()
    assert not lane.gathers(time)
    enqueue()
    assert lane.gathers(time)
