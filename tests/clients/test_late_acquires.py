"""A frozen node can execute an acquire after another node has reported that the lock is held."""

import pytest

from tests.clients.driver import LONG, eventually
from tests.clients.relay import HANG, PASS, first, response


def deliver(t, relay, number=0):
    late = relay.matching("/acquire")[number]
    t.cluster["n1"].request(late.method, late.target, late.body, {"Idempotency-Key": late.headers["idempotency-key"]})


def lease_options(client, in_session):
    return {"session": client.hold("session", ttl=LONG).id} if in_session else {"ttl": LONG}


@pytest.mark.parametrize("in_session", [False, True])
@pytest.mark.parametrize("cancelled", [False, True])
def test_a_call_that_has_failed_is_not_granted_later(everyone, in_session, cancelled):
    @everyone
    def _(t):
        holder = t.c.hold(name=t.name, ttl=LONG)
        relay = t.relay(first(HANG if cancelled else response(504, "outcome_unknown"), "/acquire"))
        c = t.client([relay.url])
        call = c.send("lock", name=t.name, wait=100 if cancelled else 0, **lease_options(c, in_session))
        if cancelled:
            eventually(lambda: relay.matching("/acquire"), "the acquire is on its way")
            call.cancel()
            eventually(lambda: any(request.executed for request in relay.matching("/txn")), "its key is used up")
        else:
            call.error("held")
        holder.finish().result()
        deliver(t, relay)
        assert not t.holders()


@pytest.mark.parametrize("in_session", [False, True])
def test_a_grant_just_after_the_rejection_reaches_its_caller(everyone, in_session):
    @everyone
    def _(t):
        def rule(request):
            if "/txn" in request.target and not holder.seen("done"):
                holder.finish().result()
                deliver(t, relay)
            return freeze(request)

        holder, freeze = t.c.hold(name=t.name, ttl=LONG), first(response(504, "outcome_unknown"), "/acquire")
        relay = t.relay(rule)
        c = t.client([relay.url])
        held = c.hold(name=t.name, wait=0, **lease_options(c, in_session))
        assert [each["token"] for each in t.holders()] == [held.token]


def test_a_call_that_met_a_conflict_is_not_granted_later(everyone):
    @everyone
    def _(t):
        holder = t.c.hold(name=t.name, mode="semaphore", limit=2, ttl=LONG)
        relay = t.relay(first(response(504, "outcome_unknown"), "/acquire"))
        t.client([relay.url]).send("lock", name=t.name, wait=0, ttl=LONG).error("refused", "mode_conflict")
        holder.finish().result()
        deliver(t, relay)
        assert not t.holders(), t.name


def test_an_upgrade_that_has_failed_is_not_granted_later(everyone):
    @everyone
    def _(t):
        other, relay = t.c.hold(name=t.name, mode="shared", ttl=LONG), t.relay()
        c = t.client([relay.url])
        held = c.hold(name=t.name, mode="shared", **lease_options(c, in_session=True))
        relay.rule = first(response(504, "outcome_unknown"), "/acquire")
        held.tell("upgrade", wait=0).error("held")
        held.finish().result()
        other.finish().result()
        deliver(t, relay, 1)
        assert not t.holders(), t.name


def test_an_upgrade_with_an_unknown_outcome_leaves_nothing_in_its_session(everyone):
    @everyone
    def _(t):
        relay = t.relay()
        c = t.client([relay.url])
        session = c.hold("session", ttl=LONG)
        held = c.hold(name=t.name, mode="shared", session=session.id)
        faults = [response(507, "disk_full"), response(504, "outcome_unknown")]
        relay.rule = lambda request: faults.pop() if faults and "/acquire" in request.target else PASS
        held.tell("upgrade", wait=0).error("unknown")
        held.finish().end()
        again = c.send("lock", name=t.name, session=session.id).finish()  # It waits for the cleanup.
        if again.end()["event"] == "error":  # A library may give up the session instead.
            session.error("lost")
        else:
            deliver(t, relay, 1)
            assert not t.holders(), t.name
