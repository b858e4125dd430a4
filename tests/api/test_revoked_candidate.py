"""A candidate whose credential has ended has no influence on the leader."""

from tests.support.access import ADMIN, ask, bearer, make_token
from tests.support.node import until


def test_a_revoked_candidate_no_longer_asks_the_leader_to_yield(guarded):
    token = ask(guarded, ADMIN, "POST", "/v1/elections/e/campaign?candidate=low&ttl=1h")[2]["token"]

    def challenger():
        return ask(guarded, ADMIN, "POST", f"/v1/elections/e/renew?token={token}")[2].get("outranked_by")

    credential = bearer(make_token(guarded, "team", ("/elections/e", "read use")))
    with guarded.client() as waiter:
        waiter.send("POST", "/v1/elections/e/campaign?candidate=high&priority=5&ask_to_yield=true&wait=10m", headers=credential)
        until(lambda: challenger() == "high", "the leader is asked to yield")
        assert ask(guarded, ADMIN, "DELETE", "/v1/auth/tokens/team")[0] < 300
        assert not challenger()
