"""Elections are as good as locks: held by a connection, asked to yield, preempted, and what a term fences."""

from tests.support.node import until
from tests.support.statuses import problem
from tests.support.stream import Stream


def look(client, name):
    return client.request("GET", f"/v1/elections/{name}")[2]


def test_a_connection_leads_as_long_as_it_is_open(node, client, name):
    one = Stream(node.port, f"/v1/elections/{name}/hold?candidate=one&value=1", method="POST")
    first = one.event()
    token = first["data"]["token"]
    assert (first["type"], first["path"], first["data"]["candidate"]) == ("held", f"/elections/{name}", "one")
    two = Stream(node.port, f"/v1/elections/{name}/hold?candidate=two&wait=5m&value=2", method="POST")
    until(lambda: [(c["candidate"], c["value"]) for c in look(client, name)["candidates"]] == [("two", "2")], "two waits")
    assert client.request("POST", f"/v1/elections/{name}/yield?owner=me&reason=r")[0] == 200
    asked = one.event()
    assert (asked["type"], asked["data"]) == ("yield", {"token": token, "owner": "me", "reason": "r"})
    one.close()
    until(lambda: look(client, name)["next_grant_in_ms"], "the election waits for its former leader")
    problem(client.request("POST", f"/v1/elections/{name}/campaign?candidate=three"), 423, "election_held")
    client.request("POST", f"/v1/elections/{name}/resign?token={token}")
    held = two.event()
    assert held["type"] == "held" and held["data"]["token"] > token
    ended = look(client, name)["history"][0]
    assert (ended["token"], ended["reason"]) == (token, "client_gone")
    options = "candidate=three&priority=1&preempt=true&assume_dead=true"
    assert client.request("POST", f"/v1/elections/{name}/campaign?{options}")[0] == 201
    over = two.event()
    assert (over["type"], over["data"]["reason"], over["data"]["detail"]) == (
        "ended", "transferred", "preempted by three, whose priority is 1")
    two.close()


def test_a_term_fences_writes(client, name):
    """Also of an election whose name is as long as can be, and no lock that is called like it does."""
    election = name + "e" * (255 - len(name))
    token = client.request("POST", f"/v1/elections/{election}/campaign?candidate=a&ttl=10m")[2]["token"]
    mine = {"Coord-Fence": f"election/{election}:{token}"}
    guard = client.request("PUT", f"/v1/guards/{name}/?election={election}")
    assert (guard[0], guard[2]["lock"], guard[2]["election"]) == (201, None, election)
    assert client.request("PUT", f"/v1/guards/{name}/", guard[2])[0] == 200
    assert problem(client.request("PUT", f"/v1/kv/{name}/x", "1"), 428, "guarded")["election"] == election
    assert client.request("PUT", f"/v1/kv/{name}/x", "1", headers=mine)[0] == 201
    assert client.request("POST", f"/v1/elections/{election}/resign?token={token}")[0] == 200
    problem(client.request("PUT", f"/v1/kv/{name}/x", "2", headers=mine), 412, "fenced")


def test_a_lock_that_is_called_like_an_election_fences_for_itself_alone(client, name):
    token = client.request("POST", f"/v1/locks/election%2F{name}/acquire?ttl=10m")[2]["token"]
    mine = {"Coord-Fence": f"election/{name}:{token}"}
    assert client.request("PUT", f"/v1/guards/{name}/?election={name}")[0] == 201
    assert client.request("PUT", f"/v1/guards/{name}.of-the-lock/?lock=election%2F{name}")[0] == 201
    problem(client.request("PUT", f"/v1/kv/{name}/x", "1", headers=mine), 428, "guarded")
    assert client.request("PUT", f"/v1/kv/{name}.of-the-lock/x", "1", headers=mine)[0] == 201
    assert client.request("PUT", f"/v1/kv/free-{name}", "1", headers=mine)[0] == 201
    term = client.request("POST", f"/v1/elections/{name}/campaign?candidate=a&ttl=10m")[2]["token"]
    leads = {"Coord-Fence": f"election/{name}:{term}"}
    assert client.request("PUT", f"/v1/kv/{name}/x", "1", headers=leads)[0] == 201
    problem(client.request("PUT", f"/v1/kv/{name}.of-the-lock/x", "1", headers=leads), 428, "guarded")


def test_a_guard_is_by_a_lock_or_by_an_election(client, name):
    assert "lock is missing" in problem(client.request("PUT", f"/v1/guards/{name}/"), 400, "bad_field")["detail"]
    both = client.request("PUT", f"/v1/guards/{name}/?lock=a&election=b")
    assert "lock contradicts election" in problem(both, 422, "senseless")["detail"]
