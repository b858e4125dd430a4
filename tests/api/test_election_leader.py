"""GET /v1/elections/NAME/leader returns the leader's value alone."""

import pytest

from conftest import Raw


@pytest.mark.parametrize("value, body", [('10.0.0.1:5432 "é"\n', '10.0.0.1:5432 "é"\n'.encode()),
                                         ({"port": 5432}, b'{"port": 5432}'), (None, b"")])
def test_the_value_is_returned_as_text(node, client, name, value, body):
    term = client.request("POST", f"/v1/elections/{name}/campaign", {"candidate": "a", "value": value})[2]
    with Raw(node.port) as raw:
        raw.request("GET", f"/v1/elections/{name}/leader")
        reply = raw.reply()
    assert (reply.status, reply.body) == (200, body)
    assert reply.headers["content-type"] == "text/plain; charset=utf-8"
    assert reply.headers["coord-token"] == str(term["token"])


def test_404_without_a_leader(client, name):
    token = client.request("POST", f"/v1/elections/{name}/campaign?candidate=a&value=v")[2]["token"]
    client.request("POST", f"/v1/elections/{name}/resign?token={token}")
    for election in (name, name + "-unused"):
        status, _, error = client.request("GET", f"/v1/elections/{election}/leader")
        assert (status, error["code"]) == (404, "leader_not_found")
