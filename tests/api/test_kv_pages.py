"""A node skips the empty pages of a list. A page without keys can still have prefixes or a count."""


def pages(node, query):
    page = {"cursor": "", "more": True}
    while page["more"]:
        status, _, page = node.request("GET", f"/v1/kv?{query}" + (f"&cursor={page['cursor']}" if page["cursor"] else ""))
        assert status == 200, page
        yield page


def test_a_page_of_prefixes_is_returned(node, name):
    folders = [f"{name}/{letter}/" for letter in "abcde"]
    for folder in folders:
        assert node.request("PUT", f"/v1/kv/{folder}key", "v")[0] == 201
    listed = [each["prefix"] for page in pages(node, f"prefix={name}/&separator=/&limit=2") for each in page["prefixes"]]
    assert listed == folders


def test_the_counts_of_all_pages_add_up(own_node):
    node, batches = own_node(), 391  # One page counts 50,000 keys.
    with node.client() as writer:
        for batch in range(batches):
            puts = [{"op": "kv.put", "key": f"{batch}-{number}", "value": ""} for number in range(128)]
            assert writer.request("POST", "/v1/txn", {"then": puts})[0] == 200
    assert sum(page["count"] for page in pages(node, "count_only=true&separator=/")) == batches * 128
