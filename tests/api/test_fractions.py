"""Fractional loads of group members, and a fractional backoff factor."""

from datetime import datetime

import pytest


@pytest.mark.parametrize("name,light,heavy", [
    ("small", {"load": 0.35}, {"load": 0.4}),
    ("mixed", {"load": 0.99}, {"load": 1}),
    ("capacity", {"inflight": 0.5, "capacity": 2.5}, {"inflight": 0.25, "capacity": 1}),
])
def test_picks_compare_fractional_loads(client, name, light, heavy):
    group = f"/v1/groups/fraction-{name}"
    for member, report in (("light", light), ("heavy", heavy)):
        path = f"{group}/members/{member}"
        token = client.request("PUT", f"{path}?ttl=5m")[2]["token"]
        assert client.request("POST", f"{path}/heartbeat", {"token": token, **report})[0] == 200
        shown = client.request("GET", path)[2]
        assert {key: shown[key] for key in report} == report
    assert client.request("GET", f"{group}/pick?policy=least_loaded")[2]["id"] == "light"
    assert {client.request("GET", f"{group}/pick")[2]["id"] for _ in range(10)} == {"light"}
    assert client.request("PUT", path, shown)[0] == 200, "a member can send back what GET returned"


def test_a_backoff_factor_may_be_a_fraction(client):
    queue = "/v1/queues/fraction"
    shown = client.request("PUT", f"{queue}?backoff=1h&backoff_max=1d&backoff_jitter=0&backoff_factor=1.5")[2]
    assert client.request("PUT", queue, shown)[2]["config"]["backoff_factor"] == 1.5
    journal = client.request("GET", "/v1/events?limit=1000")[2]["events"]
    assert {event["arguments"]["backoff_factor"] for event in journal if event["path"] == "/queues/fraction"} == {1.5}
    task = f"{queue}/tasks/" + client.request("POST", f"{queue}/tasks", {})[2]["id"]
    for minutes in (60, 90, 135):
        token = client.request("POST", f"{queue}/claim")[2]["token"]
        client.request("POST", f"{task}/fail?token={token}")
        waiting = client.request("GET", task)[2]
        delay = datetime.fromisoformat(waiting["not_before"]) - datetime.fromisoformat(waiting["since"])
        assert round(delay.total_seconds() / 60) == minutes
        client.request("POST", f"{queue}/redrive?state=scheduled")
    status, _, problem = client.request("PATCH", f"{queue}?backoff_factor=0.5")
    assert status == 400 and "from 1 to 10" in problem["detail"]
