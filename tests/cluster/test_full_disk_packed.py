"""Deleting frees a disk that packed values or long keys have filled."""

import random

import pytest

from tests.cluster.conftest import SLOW
from tests.support.full_disk import check_recovers, delete_concurrently, fill, one_node

pytestmark = [pytest.mark.campaign, pytest.mark.skipif(SLOW, reason="much to write")]


@pytest.mark.parametrize("key_size, value_size", [(40, 5000), (600, 10), (4000, 10), (4000, 5000)])
def test_scattered_deletes_free_the_disk(tmp_path, key_size, value_size):
    draw = random.Random(1)

    def request(client, _):
        puts = [{"op": "kv.put", "key": "k/" + draw.randbytes(key_size // 2).hex(),
                 "value": draw.randbytes(value_size // 2).hex()} for _ in range(16)]
        return client.request("POST", "/v1/txn", {"then": puts})

    with one_node(tmp_path) as node:
        fill(node, request)
        delete_concurrently([node])
        check_recovers(node)
