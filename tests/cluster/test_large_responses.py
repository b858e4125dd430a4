"""A follower responds to a request even if it needs a large message from the leader to do so."""

from tests.cluster.conftest import works


def transaction(node, operations):
    status, _, response = node.request("POST", "/v1/txn", {"then": operations})
    assert status == 200, response
    return response["results"]


def test_a_list_of_large_members_is_read_through_a_follower(shared):
    """Only the leader can list members. These 450 take more than one frame between nodes."""
    follower = shared[shared.followers()[0]]
    member = {"op": "group.join", "group": "large", "ttl": "1h", "meta": "m" * 4000, "tags": [f"{tag:0255}" for tag in range(32)]}
    ids = [f"{number:03}" for number in range(450)]
    for first in range(0, len(ids), 90):
        transaction(follower, [member | {"id": each} for each in ids[first:first + 90]])
    path = "/v1/groups/large/members?limit=1000"
    first_page = follower.request("GET", path)[2]
    second_page = follower.request("GET", f"{path}&cursor={first_page['cursor']}")[2]
    assert [each["id"] for each in first_page["members"] + second_page["members"]] == ids
    assert second_page["cursor"] is None
    works(shared)


def test_a_response_that_names_very_many_leases_reaches_the_client_of_a_follower(shared):
    """The follower asks the leader for the remaining time of every lease in the response."""
    follower = shared[shared.followers()[0]]
    for _ in range(140):
        assert follower.request("POST", "/v1/locks/crowded/acquire?mode=shared&ttl=1h")[0] == 201
    results = transaction(follower, [{"op": "lock.get", "name": "crowded"}] * 128)
    remaining = [holder["expires_in_ms"] for result in results for holder in result["result"]["holders"]]
    assert len(remaining) == 140 * 128 and min(remaining) > 0
