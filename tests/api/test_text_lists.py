"""A list that is given as text means what its author meant, or is rejected."""

import json
from urllib.parse import quote, urlencode

import pytest

from tests.support.node import Node

FORMS = {
    "query": lambda client, path, field, text: client.request("POST", f"{path}?{field}={quote(text)}"),
    "form": lambda client, path, field, text: client.request("POST", path, urlencode({field: text})),
}
each_form = pytest.mark.parametrize("post", FORMS.values(), ids=FORMS)


@pytest.fixture
def client(tmp_path):
    with Node(tmp_path) as node, node.client() as connection:
        yield connection


@each_form
def test_blanks_around_a_comma_do_not_hide_a_held_lock(client, post):
    assert client.request("POST", "/v1/locks/db/acquire?ttl=1h")[0] == 201
    for names in ("cache, db", "db ,cache", "a , db\t,\u00a0b", "db, "):
        status, _, problem = post(client, "/v1/locks/acquire", "names", names)
        assert (status, problem.get("name")) == (423, "db"), (names, problem)


@each_form
def test_other_blanks_and_brackets_belong_to_the_name(client, post):
    for text, names in [("a b,c d", ["a b", "c d"]), (" e ", [" e "]), ("[f]", ["[f]"]),
                        ("[::1]:80,[::2]", ["[::1]:80", "[::2]"])]:
        status, _, grant = post(client, "/v1/locks/acquire", "names", text)
        assert status == 201 and sorted(lock["name"] for lock in grant["locks"]) == names, grant


def test_the_items_of_a_json_array_are_taken_as_written(client):
    status, _, grant = client.request("POST", "/v1/locks/acquire", {"names": [" a", "b, c"]})
    assert status == 201 and [lock["name"] for lock in grant["locks"]] == [" a", "b, c"]


@each_form
def test_all_leases_of_a_list_are_renewed(client, post):
    leases = [client.request("POST", "/v1/leases?ttl=1h")[2]["lease"] for _ in range(2)]
    renewal = post(client, "/v1/leases/renew", "ids", ", ".join(leases))[2]
    assert len(renewal["renewed"]) == 2 and not renewal["gone"], renewal


@each_form
def test_an_array_written_as_text_is_rejected(client, post):
    for path, field in [("/v1/locks/acquire", "names"), ("/v1/leases/renew", "ids")]:
        for text in (json.dumps(["x", "db"]), json.dumps(["db"]), "['x', 'db']", "[x,db]", ' [ "a[0]","b" ] '):
            status, _, problem = post(client, path, field, text)
            assert status == 400 and problem["field"] == field and "commas" in problem["detail"], (text, problem)
    assert client.request("GET", "/v1/locks")[2]["locks"] == []
