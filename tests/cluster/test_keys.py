"""Keys on three nodes have one order of changes, which every response must match. test_faults.py adds the faults."""

import dataclasses

import pytest

from tests.support.checker import Wrong
from tests.support.key_clients import Load
from tests.support.keys import Call, judge
from tests.support.node import until
from tests.support.stream import Stream


def test_on_a_good_day(cluster):
    with Load(cluster) as load:
        load.goes_on(300)
    assert load.history.count("unknown") < load.history.count("written") / 5  # none, but where the machine stands still
    assert min(load.history.count(result) for result in ("refused", "unchanged", "seen")) > 0


def test_the_keys_of_a_lease_go_together_after_a_failover(cluster):
    leader = cluster.wait_leader()
    first, second = cluster.followers()

    def attached():
        """Attaches all keys in one transaction. If the lease has already expired, nothing is written."""
        status, _, made = cluster[first].request("POST", "/v1/leases?ttl=2s")
        assert status == 201
        puts = [{"op": "kv.put", "key": f"hosts/{tail}", "value": "1", "lease": made["lease"]} for tail in "cab"]
        return cluster[second].request("POST", "/v1/txn", {"then": puts})[0] == 200

    until(attached, "the keys are attached to a lease")
    cluster.kill9(leader)

    def gone():
        status, _, answer = cluster.ask(first, "GET", "/v1/kv?prefix=hosts/&count_only=true")
        return status == 200 and answer["count"] == 0

    until(gone, "they are gone")
    with Stream(cluster.ports[second], "/v1/watch?prefix=/kv/hosts/&since=0") as stream:
        told = [stream.event() for _ in range(6)]
    assert [event["type"] for event in told] == ["put"] * 3 + ["deleted"] * 3
    assert [event["path"] for event in told[3:]] == [f"/kv/hosts/{tail}" for tail in "abc"]
    assert {event["data"]["reason"] for event in told[3:]} == {"expired"}
    assert len({event["revision"] for event in told[3:]}) == 1


# --- the judge ---

PUT_1 = Call("put", ("a",), 1, None, 0, 1, "written", 10)
PUT_2 = Call("put", ("a",), 2, 10, 2, 3, "written", 20)
GET_2 = Call("get", ("a",), None, None, 4, 5, "seen", 20, 2)
EVENTS = [(10, "a", 1), (20, "a", 2)]


def changed(call, **facts):
    return dataclasses.replace(call, **facts)


def test_the_judge_lets_right_histories_pass():
    judge([PUT_1, PUT_2, GET_2], EVENTS)
    judge([changed(PUT_1, result="unknown", place=0, returned=float("inf")), PUT_2, GET_2], EVENTS)
    judge([PUT_1, PUT_2, changed(GET_2, invoked=1.5, place=10, seen=1)], EVENTS)
    judge([PUT_1, PUT_2, Call("delete", ("a",), None, None, 6, 7, "written", 30),
           Call("get", ("a",), None, None, 8, 9, "seen", 35, None),
           Call("put", ("a",), 3, 0, 8, 9, "written", 40)], EVENTS + [(30, "a", None), (40, "a", 3)])


@pytest.mark.parametrize("calls, events", [
    ([PUT_1, PUT_2], EVENTS[:1]),  # lost
    ([PUT_1, changed(PUT_2, result="not_applied", place=0)], EVENTS),  # done all the same
    ([PUT_1, PUT_2], EVENTS + [(30, "a", 2)]),  # twice
    ([PUT_1, PUT_2], EVENTS + [(30, "a", 7)]),  # by nobody
    ([PUT_1, PUT_2], EVENTS + [(30, "a", None)]),  # deleted by nobody
    ([PUT_1, changed(PUT_2, expects=9)], EVENTS),  # another revision was before it
    ([PUT_1, changed(PUT_2, expects=0)], EVENTS),  # the key was there
    ([PUT_1, changed(PUT_2, result="refused")], EVENTS[:1]),  # the condition held
    ([PUT_1, PUT_2, changed(GET_2, place=10, seen=1)], EVENTS),  # an old value
    ([PUT_1, PUT_2, changed(GET_2, seen=1)], EVENTS),  # another value
    ([PUT_1, PUT_2, changed(GET_2, place=25, seen=None)], EVENTS),  # not there
    ([changed(PUT_1, invoked=4, returned=5), changed(PUT_2, expects=None, place=20)], EVENTS),  # places against time
    ([PUT_1, PUT_2, Call("delete", ("a",), None, None, 6, 7, "unchanged", 30)], EVENTS),  # it was there
])
def test_the_judge_finds_what_is_wrong(calls, events):
    with pytest.raises(Wrong):
        judge(calls, events)
