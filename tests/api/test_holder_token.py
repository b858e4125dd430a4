"""An error that shows the fencing token of a holder states whose token it is."""

import pytest

NOTE = "The token in this error belongs to the latest holder; do not use it"


@pytest.mark.parametrize("first, second, code", [
    ("POST locks/{}/acquire", "POST locks/{}/acquire", "lock_held"),
    ("POST locks/{}/acquire", "POST locks/{}/acquire?wait=1ms", "lock_held"),
    ("POST locks/{}/acquire", "POST locks/acquire?names={}", "lock_held"),
    ("POST locks/{}/acquire", "POST locks/{}/acquire?mode=semaphore&limit=2", "mode_conflict"),
    ("POST locks/{}/acquire", "POST locks/{}/renew?token=1", "stale_token"),
    ("POST elections/{}/campaign?candidate=a", "POST elections/{}/campaign?candidate=b", "election_held"),
    ("POST elections/{}/campaign?candidate=a", "POST elections/{}/renew?token=1", "not_leader"),
    ("POST once/{}/begin", "POST once/{}/begin", "once_held"),
    ("POST once/{}/begin", "POST once/{}/complete?token=1", "stale_token"),
    ("PUT groups/{}/members/m", "PUT groups/{}/members/m?on_conflict=reject", "member_alive"),
    ("PUT groups/{}/members/m", "POST groups/{}/members/m/heartbeat?token=1", "member_fenced")])
def test_the_detail_names_the_holder(client, name, first, second, code):
    def send(request):
        method, path = request.format(name).split()
        return client.request(method, "/v1/" + path)

    token = send(first)[2]["token"]
    _, headers, error = send(second)
    assert (error["code"], error["token"]) == (code, token)
    assert error["detail"].endswith(". " + NOTE) and "coord-token" not in headers


def test_an_error_without_a_token_has_no_note(client, name):
    error = client.request("POST", f"/v1/locks/{name}/renew?token=1")[2]
    assert error["code"] == "stale_token" and NOTE not in error["detail"]
