"""Settings of queues, groups and schedules: what GET shows can be PUT, and PATCH changes what it names."""

import pytest

KINDS = {
    "queues": ("max_attempts=3&rate=5&dead_letter=graveyard", {"retain_max": 7}, {"retain_max": 10000}),
    "groups": ("ttl=20s&leader=true&suspect=11s&eject=50&eject_max=40&guard_max=3m", {"rise": 3}, {"rise": 2}),
    "schedules": ("queue=q&cron=0+9+*+*+*&time_zone=Europe/Berlin&ttl=1h&overlap=allow&misfire=all&payload=x&jitter=0",
                  {"misfire_max": 7}, {"misfire_max": 100}),
}


def settings(shown):
    """Without what changes by itself, with each PUT, or is told of what was written."""
    return {name: value for name, value in (shown.get("config") or shown).items() if name not in ("revision", "warning")}


@pytest.fixture(params=KINDS)
def kind(request, client, name):
    path, (query, change, default) = f"/v1/{request.param}/{name}", KINDS[request.param]
    assert client.request("PUT", f"{path}?{query}")[0] == 201
    if request.param == "groups":
        client.request("PUT", f"{path}/members/m?ttl=10m")
    return path, change, default


def ask(client, method, path, body=None, headers=None, status=200):
    got, headers, answer = client.request(method, path, body, headers)
    assert got == status, answer
    return answer


def test_what_get_shows_can_be_put(client, kind):
    path, change, _ = kind
    shown = ask(client, "GET", path)
    assert settings(ask(client, "PUT", path, shown)) == settings(shown)
    if "config" in shown:
        assert settings(ask(client, "PUT", path, shown["config"])) == settings(shown)
    (shown.get("config") or shown).update(change)
    for method in "PUT", "PATCH":
        assert settings(ask(client, method, path, shown)) == settings(shown)


def test_a_patch_changes_what_it_names(client, kind):
    path, change, default = kind
    shown = settings(ask(client, "GET", path))
    (field, value), = change.items()
    assert settings(ask(client, "PATCH", f"{path}?{field}={value}")) == {**shown, **change}
    assert settings(ask(client, "PATCH", path, {})) == {**shown, **change}
    assert settings(ask(client, "PATCH", path, {field: None})) == {**shown, **default}
    assert ask(client, "PATCH", path + "-none", change, status=404)["code"].endswith("_not_found")
    assert ask(client, "PATCH", path, {"nonsense": 1}, status=400)["field"] == "nonsense"
    assert ask(client, "PATCH", path, {path.split("/")[2][:-1]: None}, status=400)["code"] == "bad_field"


def test_only_while_the_settings_are_those_that_were_read(client, kind):
    path, change, default = kind
    tag = client.request("GET", path)[1]["ETag"]
    if "queues" in path:  # work does not count
        ask(client, "POST", f"{path}/tasks", {}, status=201)
    ask(client, "PATCH", path, change, {"If-Match": tag})
    for method in "PATCH", "PUT":
        body = default if method == "PATCH" else ask(client, "GET", path)
        assert ask(client, method, path, body, {"If-Match": tag}, status=412)["code"] == "precondition_failed"
    assert settings(ask(client, "GET", path)).items() >= change.items()


@pytest.mark.parametrize("path, work", [("groups", ("PUT", "members/{}?ttl=10m")), ("queues", ("POST", "tasks?key={}"))])
def test_work_does_not_count_where_settings_were_never_given(client, name, path, work):
    method, what = work
    path = f"/v1/{path}/{name}"
    client.request(method, f"{path}/{what.format('a')}")
    tag = client.request("GET", path)[1]["ETag"]
    client.request(method, f"{path}/{what.format('b')}")
    change = {"ttl": "20s"} if "groups" in path else {"max_attempts": 3}
    ask(client, "PATCH", path, change, {"If-Match": tag})
    ask(client, "PATCH", path, change, {"If-Match": tag}, status=412)


def test_a_patch_in_a_transaction(client, name):
    ask(client, "PUT", f"/v1/queues/{name}?rate=5", status=201)
    then = [{"op": "queue.patch", "queue": name, "max_attempts": 4}, {"op": "queue.patch", "queue": name, "rate": None}]
    config = ask(client, "POST", "/v1/txn", {"then": then})["results"][1]["result"]["config"]
    assert (config["rate"], config["max_attempts"]) == (0, 4)


def test_a_queue_is_paused_and_drained_as_the_document_says(client, name):
    path = f"/v1/queues/{name}"
    shown = ask(client, "PUT", path, status=201)
    for state in ({"paused": True}, {"draining": True}, {"paused": False, "draining": False}):
        shown.update(state)
        answer = ask(client, "PUT", path, shown)
        assert answer.items() >= state.items()
    client.request("POST", f"{path}/pause")
    assert ask(client, "PUT", f"{path}?rate=1")["paused"] is True, "who does not say so does not resume it"


def test_an_answer_with_a_warning_can_be_put(client, name):
    path = f"/v1/queues/{name}"
    shown = ask(client, "PUT", path, ask(client, "PUT", f"{path}?aging=5s", status=201))
    assert "not checked" in shown["warning"]
    again = ask(client, "PUT", path, shown)
    assert settings(again) == {name: value for name, value in settings(shown).items() if name != "warning"}
    assert ask(client, "PUT", path, {"warning": "x"}, status=400)["field"] == "warning"


def test_members_that_are_called_like_settings_are_none(client, name):
    """`suspect` and `leader` of a group are how many are silent, and who leads."""
    path = f"/v1/groups/{name}"
    ask(client, "PUT", f"{path}?suspect=9s", status=201)
    client.request("PUT", f"{path}/members/m?ttl=10m")
    shown = ask(client, "GET", path)
    assert ask(client, "PATCH", path, {"revision": shown["revision"], "suspect": 0, "leader": None})["config"] == shown["config"]
    assert ask(client, "PATCH", path, {"leader": "m"}, status=400)["field"] == "leader"
    assert ask(client, "PATCH", path, {"alive": 7}, status=400)["field"] == "alive"


def test_a_schedule_goes_from_cron_to_every_and_back(client, name):
    path = f"/v1/schedules/{name}"
    ask(client, "PUT", f"{path}?queue=q&cron=@daily&payload=x", status=201)
    for query, times in (("every=1h", (None, 3600000)), ("cron=@hourly", ("@hourly", None))):
        answer = ask(client, "PATCH", f"{path}?{query}")
        assert (answer["cron"], answer["every_ms"], answer["payload"]) == (*times, "x")
    assert ask(client, "PATCH", path, {"cron": None}, status=422)["code"] == "senseless"


def another(schema, now):
    """A value that a setting may have and has not; durations and times as numbers."""
    choices = [each for each in schema.get("oneOf", [schema]) if each.get("type") != "null"]
    schema = choices[0]
    if schema.get("format") == "date-time":
        return 4_000_000_000
    number = next((one for one in choices if one.get("type") in ("integer", "number")), None)
    if number:
        return next(n for n in (number["minimum"] + 20000, number["maximum"]) if n != now and n <= number["maximum"])
    if "additionalProperties" in schema:
        return {"name": "other"}
    if "enum" in schema:
        return next(word for word in schema["enum"] if word != now)
    return {"cron": "@weekly", "time-zone": "Asia/Tokyo"}.get(schema.get("format")) or (
        not now if schema.get("type") == "boolean" else "other")


@pytest.mark.parametrize("kind, query", [("queue", "backoff_max=20d&rate=1&group_concurrency=0"),
                                         ("group", "detector=phi&eject=1&shards=1"),
                                         ("schedule", "queue=q&every=7h&misfire=all")])
def test_each_setting_changes_alone_and_goes_back(client, name, kind, query):
    document = client.request("GET", "/v1/openapi.json")[2]
    body = document["components"]["requestBodies"][f"{kind}_patch_request"]
    path = f"/v1/{kind}s/{name}"
    properties = body["content"]["application/json"]["schema"]["properties"]
    ask(client, "PUT", f"{path}?{query}", status=201)
    before = settings(ask(client, "GET", path))
    follows = {"next", "upcoming", "time_zone_rule"}  # of a schedule: made of the others
    for field, schema in properties.items():
        if field in ("if_match", "paused", "draining"):
            continue
        assert "x-default" not in schema and "x-default" not in schema.get("oneOf", [{}])[0], field
        old = next((before[shown] for shown in (field, field + "_ms", field + "_percent") if shown in before), None)
        if field == "time_zone":  # It needs `cron`.
            assert ask(client, "PATCH", path, {field: another(schema, old)}, status=422)["field"] == field
            continue
        after = settings(ask(client, "PATCH", path, {field: another(schema, old)}))
        changed = {key for key in after if after[key] != before.get(key)} - follows
        assert len(changed) == 1 or (field, changed) == ("cron", {"cron", "every_ms"}), (field, changed)
        if field in ("queue", "cron", "every"):
            ask(client, "PUT", f"{path}?{query}")
        elif f"&{field}=" in f"&{query}":
            ask(client, "PATCH", f"{path}?{query}")
        else:
            ask(client, "PATCH", path, {field: None})
        again = settings(ask(client, "GET", path))
        assert {key for key in again if again[key] != before[key]} <= follows, field


def test_a_member_is_put_as_get_shows_it(client, name):
    """With its token it goes on; what it does not say of itself is passed over."""
    path = f"/v1/groups/{name}/members/m"
    token = ask(client, "PUT", f"{path}?ttl=5m&weight=3&tags=blue&address=h:1", status=201)["token"]
    shown = ask(client, "GET", path)
    assert ask(client, "PUT", path, {**shown, "weight": 5})["token"] == token
    again = ask(client, "GET", path)
    assert {key for key in again if again[key] != shown[key]} <= {"weight", "expires_in_ms", "as_of"} and again["weight"] == 5
    assert ask(client, "PUT", path, {"state": "alive"}, status=400)["field"] == "state"
