"""coordd call shows everything that a page holds, and says when more follows."""

from tests.support.client import ended


def test_folders_counts_and_further_pages_are_shown(node, client):
    for key in "app/blue/1", "app/blue/2", "app/top":
        assert node.request("PUT", f"/v1/kv/{key}", "v")[0] == 201
    shown = ended(client("call", "kv.list", "prefix=app/", "separator=/"))[1].split()
    assert "app/blue/" in shown and "app/top" in shown
    assert ended(client("call", "kv.list", "count_only=true"))[1].split() == ["count", "3"]
    assert "cursor=app/blue/1" in ended(client("call", "kv.list", "limit=1", "--field", "keys"))[2]
    assert ended(client("call", "kv.list", "--field", "keys"))[2] == ""


def test_a_member_is_found_after_a_page_of_others(node, client):
    assert node.request("PUT", "/v1/groups/g", {"max_members": 20000})[0] == 201
    for batch in range(101):
        joins = [{"op": "group.join", "group": "g", "id": f"a{batch}-{number}", "ttl": "1h"} for number in range(100)]
        assert node.request("POST", "/v1/txn", {"then": joins})[0] == 200
    assert node.request("PUT", "/v1/groups/g/members/z", {"ttl": "1h", "tags": ["rare"]})[0] == 201
    assert ended(client("call", "group.members", "g", "tag=rare", "--field", "members.0.id"))[1] == "z\n"
