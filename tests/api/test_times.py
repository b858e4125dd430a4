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


def test_every_number_that_looks_like_seconds_is_rejected(own_node, document):
    api, node = Api(document), own_node()
    with node.client() as client:
        for operation, method, path, where, name in places(api, is_duration):
            values = ((11, True), (0, False)) if name == "wait" else ((1100, True), (10000, False), ("1100ms", False))
            for value, rejected in values:
                answer = give(client, method, path, where, name, value)[2]
                text = f"{name} needs a unit; write {value}s for seconds, or {value}ms for milliseconds"
                assert (is_refused(answer, name) and text in answer["detail"]) == rejected, (operation, where, name, answer)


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
