"""A request whose log entry is much larger than its body cannot stop a node or block its writes."""

import json

import pytest

from tests.cluster.conftest import works

LIMIT = 2 * 1024 * 1024
# A log entry holds the zone's whole list of clock changes, and this zone has a long one.
SCHEDULE = {"op": "schedule.put", "schedule": "a", "queue": "q", "cron": "@daily", "time_zone": "Asia/Gaza"}


def transaction(leases):
    return {"then": [{"op": "lease.create", "ttl": "1h", "on_expire": [SCHEDULE] * 128}] * leases}


@pytest.mark.parametrize("leases", [52, 120], ids=["above a log entry", "above a frame between nodes"])
def test_an_oversized_command_is_rejected_by_every_node(shared, leases):
    body = json.dumps(transaction(leases), separators=(",", ":"))
    assert len(body) < 1.5 * 1024 * 1024, "the body itself must be within its limit"
    for name in shared.running():
        status, _, problem = shared[name].request("POST", "/v1/txn", body)
        assert (status, problem["code"], problem["retryable"]) == (413, "body_too_large", False), problem
        assert problem["limit"] == LIMIT and "log entry" in problem["detail"]
    assert len(shared.running()) == 3
    works(shared)


def test_a_large_command_below_the_limit_is_replicated(shared):
    status, _, response = shared[shared.followers()[0]].request("POST", "/v1/txn", transaction(16))
    assert status == 200, response
    works(shared)
