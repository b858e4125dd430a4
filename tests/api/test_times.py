"""Durations, times and time zones as people and programs write them, in every place where one can stand; the time zones of
the machine against Python's zoneinfo, and what an update of tzdata does to schedules that stand."""

import random
import shutil
from datetime import datetime, timedelta, timezone
from pathlib import Path
from urllib.parse import quote, urlencode
from zoneinfo import ZoneInfo, available_timezones

import pytest

from tests.support.document import Api, Maker, is_duration, is_time, resolve
from tests.support.node import read_response, until
from tests.support.statuses import problem

TZDATA = Path("/usr/share/zoneinfo")


def places(api, wanted):
    """(operation, method, path, where, name) of each parameter and member whose schema is such a one."""
    for operation, (method, path, _) in sorted(api.paths.items()):
        path = path.replace("{number}", "1").replace("{", "").replace("}", "")
        for where, found in (("query", api.parameters(operation)), ("body", api.members(operation))):
            for name, schema in found.items():
                if wanted(resolve(api.document, schema)):
                    yield operation, method, path, where, name


def give(client, method, path, where, name, value, others=None):
    """Sends only that argument and `others`. The node parses an argument before it looks for missing ones.

    A hold request succeeds if the previous holder's lease has expired. Its stream never ends, so it is closed unread."""
    arguments = {"query": {}, "body": {}}
    arguments["query" if method in ("GET", "DELETE") else "body"].update(others or {})
    arguments[where][name] = value
    client.send(method, f"{path}?{urlencode(arguments['query'], quote_via=quote)}", arguments["body"] or None)
    response = client.connection.getresponse()
    if response.status == 200 and path.endswith("/hold"):
        client.close()
        return response.status, response.headers, None
    return read_response(response)


def is_refused(answer, name):
    return (isinstance(answer, dict) and answer.get("field") == name and "must be from" not in answer["detail"]
            and answer["code"] != "senseless")


def test_every_duration_takes_all_forms(own_node, document):
    api, node = Api(document), own_node()
    found = list(places(api, is_duration))
    assert len({operation for operation, *_ in found}) > 15
    with node.client() as client:
        assert give(client, "POST", "/v1/locks/free/hold", "query", "wait", "0m0s")[0] == 200
        for operation, method, path, where, name in found:
            for value in ("0m0s", "PT0S", "0 s", "0:00:00") if name == "wait" else ("0m1s", "PT1S", "1 s", "0:00:01"):
                answer = give(client, method, path, where, name, value)[2]
                assert not is_refused(answer, name), (operation, where, name, value, answer)
            assert is_refused(give(client, method, path, where, name, "soon")[2], name), (operation, where, name)


def test_every_number_that_looks_like_seconds_is_rejected(own_node, document):
    api, node = Api(document), own_node()
    with node.client() as client:
        for operation, method, path, where, name in places(api, is_duration):
            maker = Maker(document, operation, {"lease": "L1"})
            required = {key: "revision:1" if key == "until" else maker.value(schema)
                        for key, schema in api.arguments(operation).items()
                        if key in api.paths[operation][2]["x-required"] and key != name}
            # The accepted values differ from the rejected one, because a stored setting may be declared unchanged.
            values = ((11, True), (0, False)) if name == "wait" else ((1100, True), (10000, False), ("1200ms", False))
            for value, rejected in values:
                answer = give(client, method, path, where, name, value, required)[2]
                text = f"{name} needs a unit; write {value}s for seconds, or {value}ms for milliseconds"
                assert (is_refused(answer, name) and text in answer["detail"]) == rejected, (operation, where, name, answer)


def test_the_documented_defaults_can_be_sent(client, document, name):
    arguments = Api(document).arguments("queue.put")
    defaults = {field: schema["x-default"] for field, schema in arguments.items() if "x-default" in schema}
    assert "backoff" in defaults and client.request("PUT", f"/v1/queues/{name}", defaults)[0] == 201


def test_every_time_takes_all_forms(own_node, document):
    api, node = Api(document), own_node()
    found = list(places(api, is_time))
    assert {name for *_, name in found} >= {"not_before", "start", "end"}
    with node.client() as client:
        for operation, method, path, where, name in found:
            for value in ("2031-12-24T08:00:00Z", "2031-12-24 09:00+01:00", 1924329600, 1924329600000):
                answer = give(client, method, path, where, name, value)[2]
                assert not is_refused(answer, name), (operation, where, name, value, answer)
            for value in ("2031-12-24", "2031-12-24T08:00:00", "tomorrow"):
                assert is_refused(give(client, method, path, where, name, value)[2], name), (operation, where, name, value)


def test_a_probable_mistake_changes_nothing(client, name):
    def rejected(path, body, field):
        return problem(client.request("POST", path, body), 400, "bad_field")["field"] == field

    lock, tasks = f"/v1/locks/{name}/acquire", f"/v1/queues/{name}/tasks"
    assert rejected(f"{lock}?ttl=600", None, "ttl") and rejected(lock, {"wait": 5}, "wait")
    assert "write 30s" in problem(client.request("POST", f"{lock}?ttl=30"), 400, "bad_field")["detail"]
    assert rejected("/v1/txn", {"then": [{"op": "lock.acquire", "name": name, "ttl": 900}]}, "then[0].ttl")
    assert rejected("/v1/leases", {"on_expire": [{"op": "queue.enqueue", "queue": name, "delay": 60}]}, "on_expire[0].delay")
    assert rejected(tasks, {"payload": 1, "not_before": 3600}, "not_before")
    assert rejected(tasks, [{"payload": 1}, {"payload": 2, "delay": 60}], "tasks[1].delay")
    assert client.request("GET", f"/v1/queues/{name}")[0] == 404
    assert client.request("POST", f"{lock}?ttl=30000&wait=0")[0] == 201
    assert client.request("POST", f"/v1/locks/{name}-b/acquire?ttl=600ms")[0] == 201
    assert client.request("POST", tasks, {"payload": 1, "not_before": 1800000000})[0] == 201


def test_times_come_back(client, name):
    """Any instant, as datetime writes it for any clock."""
    rng = random.Random(5)
    for _ in range(100):
        instant = datetime(2001, 9, 10, tzinfo=timezone.utc) + timedelta(milliseconds=rng.randrange(10 ** 13))
        local = instant.astimezone(timezone(timedelta(minutes=rng.randrange(-14 * 60, 14 * 60))))
        forms = [local.isoformat(), str(local), instant.strftime("%Y%m%dT%H%M%S.%fZ"), round(instant.timestamp(), 3),
                 round(instant.timestamp() * 1000)]
        for form in forms:
            settings = {"queue": "q", "every": "1h", "start": form, "end": form}
            status, _, view = client.request("PUT", f"/v1/schedules/{name}", settings)
            assert status in (200, 201) and datetime.fromisoformat(view["end"].replace("Z", "+00:00")) == instant, (form, view)


# --- time zones ---


def next_at(zone, after, hour, minute):
    """The first such time of the day from then on; None when a change of the clock is near."""
    day = datetime.fromtimestamp(after, zone).date()
    for number in range(3):
        local = datetime(day.year, day.month, day.day, hour, minute, tzinfo=zone) + timedelta(number)
        instant = local.timestamp()
        if len({(local + timedelta(hours=h)).utcoffset() for h in range(-26, 27, 2)}) > 1:
            return None
        if instant >= after:
            return instant
    raise AssertionError((zone, after))


@pytest.mark.parametrize("step", [10, pytest.param(1, marks=pytest.mark.campaign)])
def test_all_zones_are_those_of_the_machine(own_node, name, tmp_path, step):
    """Whose tzdata is newer than what is built in."""
    zones = tmp_path / "zoneinfo"
    zones.mkdir()
    for path in TZDATA.iterdir():
        if path.name != "tzdata.zi":
            (zones / path.name).symlink_to(path)
    (zones / "tzdata.zi").write_text("# version 2098a\n")
    client = own_node(environment={"TZDIR": str(zones)})
    rng, tried = random.Random(6), 0
    # A start must lie in the future.
    first = int(datetime(datetime.now(timezone.utc).year + 2, 1, 1, tzinfo=timezone.utc).timestamp())
    for zone in sorted(available_timezones() - {"Factory", "localtime"})[::step]:
        for _ in range(3):
            after, hour, minute = first + rng.randrange(8 * 365 * 86400), rng.randrange(24), rng.randrange(60)
            expected = next_at(ZoneInfo(zone), after, hour, minute)
            written = rng.choice((zone, zone.lower()))
            config = {"queue": "q", "cron": f"{minute} {hour} * * *", "time_zone": written, "start": after}
            status, _, view = client.request("PUT", f"/v1/schedules/{name}", config)
            assert status in (200, 201) and view["time_zone"] == zone, view
            if expected:
                tried += 1
                shown = datetime.fromisoformat(view["next"].replace("Z", "+00:00")).timestamp()
                assert shown == expected, (zone, config, view)
    assert tried > 1000 // step


@pytest.mark.parametrize("written, shown, hour", [
    ("UTC+1", "UTC+1", 2), ("utc-3", "UTC-3", 6), ("GMT+2", "UTC+2", 1), ("+01:00", "UTC+1", 2), ("Etc/GMT+1", "Etc/GMT+1", 4)])
def test_offsets_are_as_people_mean_them(client, name, written, shown, hour):
    for query in (written, quote(written)):
        view = client.request("PUT", f"/v1/schedules/{name}?queue=q&cron=0%203%20*%20*%20*&time_zone={query}")[2]
        assert view["time_zone"] == shown.replace("Etc/GMT+1", view["time_zone"]) and f"T{hour:02}:00" in view["next"], view


@pytest.mark.campaign
def test_an_update_of_tzdata_reaches_schedules_that_stand(own_node, tmp_path):
    zones = tmp_path / "zoneinfo"
    shutil.copytree(TZDATA / "Asia", zones / "Asia")
    shutil.copy(TZDATA / "Asia" / "Tokyo", zones / "Moved")
    (zones / "tzdata.zi").write_text("# version 2098a\n")
    node = own_node(environment={"TZDIR": str(zones)})
    body = {"queue": "q", "cron": "0 3 * * *", "time_zone": "moved"}
    view = node.request("PUT", "/v1/schedules/s", body)[2]
    assert view["time_zone"] == "Moved" and "T18:00" in view["next"] and view["time_zone_rule"] == "JST-9"
    shutil.copy(TZDATA / "Asia" / "Dubai", zones / "Moved.new")
    (zones / "Moved.new").rename(zones / "Moved")
    (zones / "tzdata.zi").write_text("# version 2098b\n")
    view = until(lambda: [v for v in [node.request("GET", "/v1/schedules/s")[2]] if v["time_zone_rule"] != "JST-9"],
                 "the schedule follows", 60, 0.2)[0]
    assert view["time_zone_rule"] == "<+04>-4" and "T23:00" in view["next"]


def test_without_tzdata_there_are_zones(own_node, tmp_path):
    node = own_node(environment={"TZDIR": str(tmp_path / "none")})
    view = node.request("PUT", "/v1/schedules/s?queue=q&cron=@daily&time_zone=europe/berlin")[2]
    assert view["time_zone_rule"] == "CET-1CEST,M3.5.0,M10.5.0/3"
    refusal = problem(node.request("PUT", "/v1/schedules/t?queue=q&cron=@daily&time_zone=Asia/Gaza"), 400, "bad_field")
    assert "install tzdata" in refusal["detail"]
