"""`once` in every client library."""

from typing import Any

import pytest

from tests.clients.driver import LONG, eventually
from tests.clients.relay import LOSE, PASS, WITHHOLD, first, response

PERIOD = 3000 * 86400


def state(t: Any) -> str:
    return str(t.api("GET", "once/{}")["state"])


def test_one_caller_runs_the_function(everyone: Any) -> None:
    def the_others_wait_and_skip_it(t: Any) -> None:
        options = {"name": t.name, "period": PERIOD, "ttl": LONG}
        run = t.c.hold("once", **options)
        t.c.send("once", **options, wait=0).error("held")
        waiter = t.c.send("once", **options)
        assert run.finish().result() is True
        assert waiter.result() is False and not waiter.seen("granted")
        assert {"state": "done", "token": run.token, "period_ms": PERIOD * 1000}.items() <= t.api("GET", "once/{}").items()

    def it_runs_again_in_the_next_period(t: Any) -> None:
        for _ in range(2):
            assert t.c.hold("once", name=t.name, period=0.01, ttl=LONG).finish().result() is True
            eventually(lambda: state(t) == "open", "the period ends")

    def lost_responses_are_repeated(t: Any) -> None:
        for word in "begin", "complete":
            c = t.client([t.relay(first(LOSE, "/" + word)).url])
            assert c.hold("once", name=t.name + word, ttl=LONG).finish().result() is True

    everyone(the_others_wait_and_skip_it, it_runs_again_in_the_next_period, lost_responses_are_repeated)


def test_a_run_that_does_not_complete(everyone: Any) -> None:
    def a_waiter_takes_over(t: Any) -> None:
        run = t.c.hold("once", name=t.name, ttl=LONG, fail=True)
        waiter = t.c.send("once", name=t.name, ttl=LONG)
        run.finish().error("other")
        assert waiter.next("granted")["token"] > run.token and waiter.finish().result() is True

    def at_most_once(t: Any) -> None:
        t.c.hold("once", name=t.name, ttl=LONG, fail=True, at_most_once=True).finish().error("other")
        eventually(lambda: state(t) == "lost", "the record is closed")
        assert t.c.do("once", name=t.name) is False

    def the_record_was_taken_away(t: Any) -> None:
        run = t.c.hold("once", name=t.name, ttl=LONG)
        t.api("POST", f"once/{{}}/fail?token={run.token}")
        run.finish().error("lost")

    def a_cancelled_begin_is_undone(t: Any) -> None:
        run = t.client([t.relay(first(WITHHOLD, "/begin")).url]).send("once", name=t.name, ttl=LONG, at_most_once=True)
        eventually(lambda: state(t) == "running", "the request is executed")
        run.cancel()
        eventually(lambda: state(t) == "open" or run.seen("granted"), "the record is open again")

    def a_failed_completion_is_an_error(t: Any) -> None:
        relay = t.relay(lambda request: response(403, "forbidden") if "/complete" in request.target else PASS)
        t.client([relay.url]).hold("once", name=t.name, ttl=LONG).finish().error("refused")

    everyone(a_waiter_takes_over, at_most_once, the_record_was_taken_away, a_cancelled_begin_is_undone,
             a_failed_completion_is_an_error)


@pytest.mark.timing
def test_a_run_is_renewed_until_its_lease_is_revoked(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        run = t.c.hold("once", name=t.name, ttl=2)
        t.c.send("once", name=t.name, wait=2.5).error("held")
        t.c.do("call", operation="lease.revoke", arguments={"id": t.api("GET", "once/{}")["lease"]})
        run.error("lost")
        assert state(t) == "open"
