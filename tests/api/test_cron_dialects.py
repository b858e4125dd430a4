"""Cron patterns that users copy from AWS and Quartz."""

import pytest


def put(client, cron):
    return client.request("PUT", "/v1/schedules/dialect", {"queue": "dialect", "cron": cron, "paused": True})


@pytest.mark.parametrize("cron,words", [
    ("15 10 ? * MON-FRI *", "AWS"),
    ("0 12 * * ? 2027", "AWS"),
    ("cron(0 12 * * ? *)", "AWS"),
    ("0 12 * * * 2027", "starts with the second"),
    ("0 15 10 ? * MON-FRI 2027", "year"),
])
def test_a_year_field_is_named_as_the_cause(client, cron, words):
    status, _, problem = put(client, cron)
    assert status == 400 and words in problem["detail"]


@pytest.mark.parametrize("cron,is_ambiguous", [
    ("0 0 9 ? * 2-6", True),
    ("15 10 ? * 2", True),
    ("0 9 * * 6L", True),
    ("0 9 * * 2#1", True),
    ("0 0 9 ? * MON-FRI", False),
    ("0 9 ? * mon#1", False),
    ("0 9 ? * */2", False),
    ("0 9 1 * ?", False),
    ("0 9 * * 1-5", False),
    ("@weekly", False),
    ("0 0 9 ? * 2-6 *", False),
])
def test_weekday_numbers_in_quartz_syntax_are_rejected(client, cron, is_ambiguous):
    status, _, body = put(client, cron)
    assert (status == 400 and "mon-fri" in body["detail"]) if is_ambiguous else status in (200, 201)


def test_whole_steps_and_years_are_accepted(client):
    for cron in "0 */24 * * *", "*/60 * * * *", "0 15 10 ? * MON-FRI *":
        assert put(client, cron)[2]["cron"] == cron
