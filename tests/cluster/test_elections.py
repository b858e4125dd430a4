"""Terms of office on three nodes while Raft leaders die: places are kept, tokens rise, nobody leads twice at once."""

import pytest

from tests.support.election_clients import Candidate, Observer, check_terms, view
from tests.support.node import until


def test_candidates_keep_their_places_when_the_leader_dies(cluster):
    leader = cluster.wait_leader()
    first, second = cluster.followers()
    status, _, term = cluster[first].request("POST", "/v1/elections/e/campaign?candidate=c&ttl=10m")
    assert status == 201
    clients = []
    for number, node in enumerate([first, second, first, second]):
        client = cluster[node].client(timeout_s=60)
        client.send("POST", f"/v1/elections/e/campaign?ttl=10m&wait=10m&candidate=c{number}&priority={number // 2}")
        until(lambda: view(cluster, first, "e")["candidate_count"] == number + 1, "it waits")
        clients.append(client)
    cluster.kill9(leader)
    cluster.wait_leader(but=leader)
    cluster.wait_ready()
    queue = view(cluster, second, "e")["candidates"]
    assert [c["candidate"] for c in queue] == ["c2", "c3", "c0", "c1"]
    token = term["token"]
    for number in (2, 3, 0, 1):
        assert cluster[first].request("POST", f"/v1/elections/e/resign?token={token}")[0] == 200
        response = clients[number].connection.getresponse()
        body = response.read()
        assert response.status == 201, body
        assert int(response.getheader("Coord-Token")) > token
        token = int(response.getheader("Coord-Token"))
    for client in clients:
        client.close()
    history = view(cluster, first, "e")["history"]
    assert [t["candidate"] for t in history] == ["c0", "c3", "c2", "c"]


@pytest.mark.campaign
def test_nobody_leads_twice_at_once_while_nodes_die(cluster):
    terms = []
    candidates = [Candidate(cluster, number, terms) for number in range(6)]
    observer = Observer(cluster)
    observer.start()
    until(lambda: observer.since or observer.failure, "the observer has subscribed")

    def go_on(count):
        until(lambda: len(terms) >= count or any(c.failure for c in candidates), f"{count} terms", 120, 0.01)
        assert [c.failure for c in candidates] == [None] * len(candidates)

    for candidate in candidates:
        candidate.start()
    go_on(20)
    for whom in ("the leader", "the observer's"):
        victim = cluster.wait_leader() if whom == "the leader" else observer.node
        cluster.kill9(victim)
        go_on(len(terms) + 10)
        cluster.restart(victim)
        go_on(len(terms) + 20)
    check_terms(cluster, candidates, observer, terms)
