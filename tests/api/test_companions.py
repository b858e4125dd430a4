"""A setting takes effect, or the request fails. tests/unit/api/test_mistakes.c tries every field alone."""

from typing import Any

import pytest

HOURLY = {"queue": "q", "every": "1h"}
BERLIN = {"time_zone": "Europe/Berlin"}


def rejected(response: Any) -> str:
    """Returns the field that has no effect."""
    assert response[2].get("code") == "senseless", response
    return str(response[2]["field"])


@pytest.mark.parametrize("kind, base, setting, default, companion", [
    ("schedules", HOURLY, BERLIN, "UTC", {"every": None, "cron": "@daily"}),
    ("schedules", HOURLY, {"misfire_max": 5}, 100, {"misfire": "all"}),
    ("queues", {}, {"rate_burst": 5}, 1, {"key_rate": 1}),
    ("queues", {}, {"rate_per": "1m"}, "1s", {"rate": 1}),
    ("queues", {}, {"group_order": "oldest"}, "turns", {"group_concurrency": 0}),
    ("groups", {}, {"phi": 60}, 80, {"detector": "phi"}),
    ("groups", {}, {"eject_max": 50}, 30, {"eject": 50}),
    ("groups", {"guard": 0}, {"guard_min": 5}, 3, {"guard": 10})])
def test_a_setting_needs_its_companion(client: Any, name: str, kind: str, base: dict, setting: dict, default: object,
                                       companion: dict) -> None:
    path, (field,) = f"/v1/{kind}/{name}", setting
    assert rejected(client.request("PUT", path, base | setting)) == field
    assert client.request("GET", path)[0] == client.request("PATCH", path, setting)[0] == 404
    assert client.request("PUT", path, base | {field: default})[0] == 201
    assert rejected(client.request("PUT", path, base | setting)) == rejected(client.request("PATCH", path, setting)) == field
    assert client.request("PATCH", path, companion)[0] == client.request("PATCH", path, setting)[0] == 200


@pytest.mark.parametrize("kind, settings, off", [
    ("queues", {"rate": 5, "rate_burst": 5}, "rate"), ("groups", {"guard_min": 5}, "guard")])
def test_a_limit_can_be_turned_off_and_its_options_declared_unchanged(
        client: Any, name: str, kind: str, settings: dict, off: str) -> None:
    path, option = f"/v1/{kind}/{name}", list(settings)[-1]
    client.request("PUT", path, settings)
    for method, body in [("PATCH", {off: 0}), ("PATCH", {"ttl": "1m"}), ("PATCH", {option: 5}), ("PUT", settings | {off: 0})]:
        assert client.request(method, path, body)[0] == 200
    assert client.request("PUT", path, client.request("GET", path)[2])[0] == 200
    assert rejected(client.request("PATCH", path, {option: 6})) == option


def test_an_interval_cannot_silently_replace_a_pattern_with_a_time_zone(client: Any, name: str) -> None:
    path = f"/v1/schedules/{name}"
    client.request("PUT", path, HOURLY)
    assert client.request("PATCH", path, {"cron": "@daily"} | BERLIN)[0] == 200
    for method, body in ("PATCH", {"every": "1h"}), ("PUT", HOURLY | BERLIN):
        assert rejected(client.request(method, path, body)) == "time_zone"
    assert client.request("PATCH", path, {"every": "1h", "time_zone": None})[0] == 200


@pytest.mark.parametrize("times", [
    {"every": "1h", "end": "2020-01-01T00:00:00Z"},
    {"cron": "0 0 1 1 *", "start": "2090-02-01T00:00:00Z", "end": "2090-12-01T00:00:00Z"}])
def test_a_schedule_cannot_end_before_its_first_run(client: Any, name: str, times: dict) -> None:
    path = f"/v1/schedules/{name}"
    assert rejected(client.request("PUT", path, {"queue": "q"} | times)) == "end"
    assert client.request("PUT", path, {"queue": "q"} | times | {"end": None})[0] == 201
    assert rejected(client.request("PATCH", path, {"end": times["end"]})) == "end"


def test_a_schedule_that_has_ended_can_be_declared(client: Any, name: str) -> None:
    ended = HOURLY | {"start": "2020-01-01T00:00:00Z", "end": "2020-02-01T00:00:00Z"}
    assert [client.request("PUT", f"/v1/schedules/{name}", ended)[0] for _ in range(2)] == [201, 200]


@pytest.mark.parametrize("operation, field", [
    ({"op": "queue.redrive", "queue": "q", "id": "1", "group": "g"}, "group"),
    ({"op": "queue.cancel", "queue": "q", "id": "1", "if_unclaimed": True, "grace": "1m"}, "grace"),
    ({"op": "queue.put", "queue": "new", "rate_burst": 5}, "rate_burst"),
    ({"op": "group.leave", "group": "g", "id": "m", "force": True, "token": 1}, "token"),
    ({"op": "group.broadcast", "group": "g", "name": "n", "count": 1, "percent": 50}, "percent")])
def test_a_nested_option_needs_its_companion(client: Any, operation: dict, field: str) -> None:
    assert rejected(client.request("POST", "/v1/txn", {"then": [operation]})) == f"then[0].{field}"
    assert rejected(client.request("POST", "/v1/leases", {"on_expire": [operation]})) == f"on_expire[0].{field}"
    assert client.request("POST", "/v1/batch", {"requests": [operation]})[2]["responses"][0]["body"]["field"] == field


def test_an_action_is_not_compared_with_the_current_settings(client: Any, name: str) -> None:
    actions = [{"op": "schedule.patch", "schedule": name, "end": "2090-01-01T00:00:00Z"} | BERLIN]
    assert client.request("POST", "/v1/leases", {"on_expire": actions})[0] == 201


def test_a_computed_list_of_dependencies_may_be_empty(client: Any, name: str) -> None:
    """Go's library omits a nil slice."""
    for task in {"after": [], "on_dep_fail": "run"}, {"on_dep_fail": "run"}:
        assert client.request("POST", f"/v1/queues/{name}/tasks", task)[0] == 201


def test_the_pace_of_shard_moves_may_be_set_before_the_shards(client: Any, name: str) -> None:
    assert client.request("PUT", f"/v1/groups/{name}?rebalance=0s&move_limit=1")[0] == 201
    assert client.request("PATCH", f"/v1/groups/{name}?shards=2")[0] == 200
