"""The command line and the settings show what a user would otherwise have to look up."""

import re

from tests.support.client import ended
from tests.support.node import Node, until


def test_help_takes_a_command(client):
    assert ended(client("help", "lock")) == ended(client("lock", "--help"))
    assert ended(client("help", "lcok"))[0] == 2
    common = re.findall(r"(?m)^  --(\S+)", ended(client("help", "serve"))[1].partition("Less common")[0])
    assert len(common) == 10 and "initial-cluster" in common


def test_the_case_of_a_choice_is_ignored(tmp_path):
    (tmp_path / "settings").write_text("ui = False\nlog-level = INFO\n")
    with Node(tmp_path / "node", "--config", str(tmp_path / "settings")) as node:
        assert node.request("GET", "/ui/")[0] == 404


def test_a_range_is_shown_in_the_units_of_the_option(client):
    assert "--ttl must be from 500ms to 366d" in ended(client("put", "k", "v", "--ttl", "30ms"))[2]
    for ttl in "30ms", "48h":
        code, _, error = ended(client("lock", "job", "--ttl", ttl, "--", "true"))
        assert code == 125 and "--ttl must be from 500ms to 1d" in error


def test_groups_counts_the_eligible_members(node, client):
    def counts():
        heading, row = (line.split() for line in ended(client("groups"))[1].splitlines())
        return row[heading.index("ALIVE")], row[heading.index("ELIGIBLE")]

    for request in "PUT ?probation=500ms", "PUT /members/a?ttl=5m", "PUT /members/b?ttl=5m", "POST /members/a/drain", \
            "POST /members/b/fail", "PUT /members/b?ttl=5m":
        method, path = request.split()
        assert node.request(method, f"/v1/groups/g{path}")[0] < 300
    until(lambda: counts() == ("2", "1"), "the probation has ended", pause_s=0.1)


def test_a_crontab_line_is_recognized(node):
    for line, cause in ("0 3 * * * /bin/backup", "ends with a command"), ("0 3 * * * backup --all", "a command"), \
            ("CRON_TZ=UTC 0 3 * * *", "set time_zone"), ("0 9 * * * America/New_York", "set time_zone"), \
            ("0 0 9 * * * UTC", "set time_zone"), ("@daily Europe/Berlin", "set time_zone"), ("@every 10s", "set every"):
        status, _, answer = node.request("PUT", "/v1/schedules/s", {"queue": "q", "cron": line})
        assert status == 400 and cause in answer["detail"]
