"""The commands that a new user guesses either work or name the right one."""

import re

from tests.support.client import ended


def table(client, *arguments):
    code, out, error = ended(client(*arguments))
    assert code == 0, error
    return [line.split() for line in out.splitlines()]


def test_tables(node, client):
    node.request("PUT", "/v1/groups/a%2Fb/members/m?address=host:1&ttl=1h")
    assert table(client, "members", "a/b")[1][:7] == ["m", "alive", "host:1", "-", "pass", "yes", "no"]
    assert len(table(client, "members", "a/b", "--state", "failed")) == 1
    for name in "daily", "other":
        node.request("PUT", f"/v1/schedules/{name}?queue=s&every=24h")
    assert len(table(client, "schedules")) == 3
    assert [row[:6] for row in table(client, "schedules", "da")[1:]] == [["daily", "s", "-", "1d", "UTC", "no"]]
    table(client, "enqueue", "q", "\x1b" + "é" * 100)
    assert table(client, "tasks", "q")[1][8] == "\\x1b" + "é" * 36 + "..."
    assert table(client, "tasks", "q", "--state", "dead", "--json") == []
    assert ended(client("tasks", "none"))[:2] == ended(client("members", "none"))[:2] == (1, "")


def test_leader(node, client):
    assert ended(client("leader", "db"))[:2] == (1, "")
    node.request("POST", "/v1/elections/db/campaign?candidate=a&value=host:1&ttl=1h")
    node.request("POST", "/v1/elections/bare/campaign?candidate=a&ttl=1h")
    assert ended(client("leader", "db")) == (0, "host:1\n", "")
    assert ended(client("leader", "bare")) == (0, "\n", "")


def test_a_noun_and_a_verb_call_the_operation(node, client):
    [[task]] = table(client, "queue", "enqueue", "mail", "payload=a", "--field", "id")
    assert node.request("GET", f"/v1/queues/mail/tasks/{task}")[2]["payload"] == "a"
    table(client, "queue", "pause", "mail")
    assert node.request("GET", "/v1/queues/mail")[2]["paused"]
    expected = table(client, "call", "queue.list_tasks", "mail")
    assert table(client, "queue", "list-tasks", "mail") == table(client, "queue.list_tasks", "mail") == expected
    assert ["queue", "pause", "QUEUE"] in [row[:3] for row in table(client, "help", "queue")]


def test_a_command_keeps_its_meaning(client):
    assert table(client, "lock", "acquire", "--", "sh", "-c", '"$COORDD" locks')[1][0] == "acquire"
    assert ended(client("lock", "acquire", "--", "sh", "-c", "exit 125")) == (125, "", "")
    code, _, error = ended(client("lock", "release", "job"))
    assert code == 125 and "coordd call lock.release" in error


def test_an_unknown_word_gets_the_nearest_names(client):
    for guess, suggestion in [("lcok", "lock NAME"), ("enque", "enqueue QUEUE"), ("push", "enqueue QUEUE"), ("server", "serve"),
                              ("unlock a", "call lock.release"), ("queue puase q", "queue pause"), ("task add", "queue enqueue"),
                              ("pause q", "queue pause QUEUE"), ("leases", "lease list"), ("queue", "queue pause")]:
        code, out, error = ended(client(*guess.split()))
        assert (code, out) == (2, "") and f"\n  {suggestion} " in error and "backup" not in error, guess
    for guess in "\x1b[2Jxyz", "x" * 5000, ".":
        code, _, error = ended(client(guess))
        assert code == 2 and "Similar" not in error and "\x1b" not in error


def test_the_help_groups_the_commands(client):
    section = ended(client("help"))[1].partition("\nTask queues:\n")[2].partition("\n\n")[0]
    assert re.findall(r"(?m)^  (\w+)", section) == ["enqueue", "work", "tasks", "queues", "schedules"]
