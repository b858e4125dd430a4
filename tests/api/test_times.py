"""Durations, times and time zones as people and programs write them, in every place where one can stand; the time zones of
the machine against Python's zoneinfo, and what an update of tzdata does to schedules that stand."""

import random
import shutil
from datetime import datetime, timedelta, timezone
from pathlib import Path
from urllib.parse import quote
from zoneinfo import ZoneInfo, available_timezones

import pytest

from tests.support.document import Api, resolve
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


def is_duration(schema):
    return any(choice.get("pattern") == "^[0-9Pp]" for choice in schema.get("oneOf", ()))


def is_time(schema):
    return any(choice.get("format") == "date-time" for choice in schema.get("oneOf", ()))


def give(client, method, path, where, name, value):
    """Sends only that argument, which the node parses before it looks for missing ones.

    A hold request succeeds if the previous holder's lease has expired. Its stream never ends, so it is closed unread."""
    if where == "query":
        client.send(method, f"{path}?{name}={quote(str(value))}")
    else:
        client.send(method, path, {name: value})
    response = client.connection.getresponse()
    if response.status == 200 and path.endswith("/hold"):
        client.close()
        return response.status, response.headers, None
    return read_response(response)


def is_refused(answer, name):
    return isinstance(answer, dict) and answer.get("field") == name and "must be from" not in answer["detail"]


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


def test_every_number_alone_is_warned_of(own_node, document):
    api, node = Api(document), own_node()
    with node.client() as client:
        for operation, method, path, where, name in places(api, is_duration):
            values = ((11, True), (0, False)) if name == "wait" else ((1100, True), (10000, False), ("1100ms", False))
            for value, warned in values:
                headers = give(client, method, path, where, name, value)[1]
                warning = headers["Coord-Warning"] or ""
                text = f"{name}: {value} was read as {value} ms; write {value}s for seconds"
                assert (text in warning) == warned, (operation, where, name)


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


def test_the_warning_stands_where_people_look(client, name):
    lock = f"/v1/locks/{name}/acquire"
    text = "ttl: 600 was read as 600 ms; write 600s for seconds"
    status, headers, answer = client.request("POST", f"{lock}?ttl=600&owner=a")
    assert status == 201 and answer["warning"] == text == headers["Coord-Warning"]
    answer = client.request("POST", f"/v1/locks/{name}-b/acquire", {"ttl": 700, "wait": 5})[2]
    assert answer["warning"] == "; ".join(f"{field} was read as {n} ms; write {n}s for seconds"
                                          for field, n in (("ttl: 700", 700), ("wait: 5", 5)))
    status, headers, answer = client.request("POST", f"{lock}?ttl=600", headers={"Accept": "text/plain"})
    assert status in (201, 423) and headers["Coord-Warning"] == text
    refusal = problem(client.request("POST", f"{lock}?ttl=30"), 400, "bad_field")
    assert refusal["warning"] == "ttl: 30 was read as 30 ms; write 30s for seconds"
    answer = client.request("POST", "/v1/txn", {"then": [{"op": "lock.acquire", "name": f"{name}-c", "ttl": 900}]})[2]
    assert answer["warning"].startswith("then[0].ttl: 900 was read")
    answer = client.request("POST", f"/v1/queues/{name}/tasks", {"payload": 1, "not_before": 3600})[2]
    assert answer["warning"].startswith("not_before: 3600 was read as a time in 1970")
    assert "warning" not in client.request("POST", f"/v1/queues/{name}/tasks", {"payload": 1, "not_before": 1800000000})[2]
    for query in ("ttl=20000", "ttl=600ms", "ttl=1s&wait=0"):
        status, headers, answer = client.request("POST", f"/v1/locks/{name}-d/acquire?{query}")
        assert "warning" not in answer and headers["Coord-Warning"] is None


def test_times_come_back(client, name):
    """Any instant, as datetime writes it for any clock."""
    rng = random.Random(5)
    for _ in range(100):
        instant = datetime(2001, 9, 10, tzinfo=timezone.utc) + timedelta(milliseconds=rng.randrange(10 ** 13))
        local = instant.astimezone(timezone(timedelta(minutes=rng.randrange(-14 * 60, 14 * 60))))
        forms = [local.isoformat(), str(local), instant.strftime("%Y%m%dT%H%M%S.%fZ"), round(instant.timestamp(), 3),
                 round(instant.timestamp() * 1000)]
        for form in forms:
            status, _, view = client.request("PUT", f"/v1/schedules/{name}", {"queue": "q", "every": "1h", "end": form})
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
