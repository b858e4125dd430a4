"""The count of a Range comes from the count index, so a page does not read the keys after it."""

import pytest

from tests.etcd.client import prefix_range
from tests.support.etcd_keys import keys_of, put, put_all, read, successful_calls
from tests.support.node import until

KEYS = [b"a/%05d" % number for number in range(21000)]  # One part inspects at most 20,000 keys.
ALL = prefix_range(b"a/")


def range_and_parts(node, client, **fields):
    before = successful_calls(node)
    return client.call("Range", **ALL, **fields), successful_calls(node) - before


@pytest.fixture(scope="module", autouse=True)
def indexed(node):
    with node.grpc() as client:
        put_all(client, [(key, b"") for key in [b"a", *KEYS, b"a0"]])
        for key in KEYS[:3]:
            client.put(key, bytes(1 << 20))
        until(lambda: range_and_parts(node, client, count_only=True)[1] == 1, "a count takes one part")


@pytest.mark.parametrize("fields, keys, parts", [
    ({"count_only": True, "sort_target": "MOD"}, [], 1), ({"limit": 1}, KEYS[:1], 1),
    ({"limit": 2, "sort_order": "DESCEND"}, KEYS[:-3:-1], 1), ({"limit": 5}, KEYS[:5], 2),
    ({"limit": 1, "min_mod_revision": 1}, KEYS[:1], 2)])
def test_a_page_reads_only_its_keys(node, client, fields, keys, parts):
    got, used = range_and_parts(node, client, **fields)
    assert (keys_of(got), got.count, got.more, used) == (keys, len(KEYS), bool(keys), parts)


def test_counts_see_their_transaction_and_their_revision(client):
    done = client.call("Txn", success=[put(b"a/new")] + [read(**ALL, count_only=True)] * 10)
    assert {each.response_range.count for each in done.responses[1:]} == {len(KEYS) + 1}
    client.call("DeleteRange", key=b"a/new")
    assert client.call("Range", **ALL, limit=1, revision=done.header.revision).count == len(KEYS) + 1
    assert client.call("Range", **ALL, limit=1).count == len(KEYS)
