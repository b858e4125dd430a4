"""coordd apply and coordd export --settings."""

import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.access import ADMIN, ask, make_token
from tests.support.node import Node, binary

FILE = """\
x-retries: &retries {max_attempts: 3, backoff: 90s}
queues:
  shop-mail:
    <<: *retries
    max_attempts: 5
    dedup: off
    backoff_factor: 1.5
    retain_done: 1h
    dead_letter: shop-dead
  010: {}
schedules:
  shop-nightly:
    queue: shop-reports
    cron: "30 2 * * mon"
    time_zone: europe/berlin
    start: 2100-01-01T00:00:00Z
    payload: {id: 12345678901234567890123, country: "no", text: é😀, zip: !!str 10115}
    headers: {team: shop}
groups:
  shop-web: {suspect: 5s, leader: true, panic: 0}
quotas:
  shop-keys: {paths: [/kv/shop/*], max_bytes: 0}
policies:
  shop-read:
    rules:
      - {path: /*, may: [read]}
"""


class Site:
    def __init__(self, directory: Path, *flags: str) -> None:
        self.node = Node(directory, *flags)
        self.token = ADMIN if "--admin-token-file" in flags else ""

    def run(self, *arguments: str, data: bytes = b"") -> tuple[int, str, str]:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("COORD")}
        if self.token:
            environment["COORDD_ACCESS_TOKEN"] = self.token
        done = subprocess.run([binary(), *arguments, "--endpoints", f"http://127.0.0.1:{self.node.port}"], input=data,
                              env=environment, capture_output=True, timeout=120, check=False)
        return done.returncode, done.stdout.decode(), done.stderr.decode()

    def apply(self, text: str | bytes, *options: str, status: int = 0) -> str:
        code, out, error = self.run("apply", "-", *options, data=text.encode() if isinstance(text, str) else text)
        assert code == status, out + error
        return out + error

    def export(self, *prefix: str) -> str:
        code, out, error = self.run("export", "--settings", *prefix)
        assert code == 0, error
        return out

    def call(self, method: str, path: str, body: Any = None) -> Any:
        status, _, result = ask(self.node, self.token, method, "/v1/" + path, body)
        assert status < 300, result
        return result


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    running = Site(tmp_path / "node")
    with running.node:
        yield running


def test_an_export_reproduces_the_settings(site: Site, tmp_path: Path) -> None:
    empty = site.export()
    preview = site.apply(FILE, "--diff", status=1)
    assert "# due Mon 2100-01-04 02:30:00 Europe/Berlin" in preview and site.export() == empty
    assert site.apply(FILE) == preview + "6 changed, 0 unchanged\n"
    assert site.apply(FILE) == "0 changed, 6 unchanged\n"
    exported = site.export()
    assert json.loads(exported)["queues"] == {"010": {}, "shop-mail": {
        "max_attempts": 5, "backoff": "90s", "dedup": "off", "backoff_factor": 1.5, "retain_done": "1h",
        "dead_letter": "shop-dead"}}
    schedule = site.call("GET", "schedules/shop-nightly")
    assert schedule["payload"] == {"id": 12345678901234567890123, "country": "no", "text": "é😀", "zip": "10115"}
    assert schedule["upcoming"] == [f"2100-{day}T01:30:00.000Z" for day in ("01-04", "01-11", "01-18", "01-25", "02-01")]
    assert list(json.loads(site.export("shop-"))["queues"]) == ["shop-mail"]
    other = Site(tmp_path / "other")
    with other.node:
        other.apply(exported)
        assert other.export() == exported and other.apply(FILE, "--diff") == ""


def test_a_diff_names_each_changed_setting(site: Site) -> None:
    site.apply(FILE)
    edited = FILE.replace("    max_attempts: 5\n", "").replace("    retain_done: 1h\n", "")
    assert site.apply(edited, "--diff", status=1) == \
        '~ queue shop-mail\n    max_attempts: 5 -> 3\n    retain_done: "1h" -> "1h" (default)\n'
    assert "payload: " in site.apply(FILE.replace("890123", "890124"), "--diff", status=1)
    site.apply(edited)
    site.apply(edited, "--diff")


def test_the_way_a_file_was_saved_makes_no_difference(site: Site) -> None:
    site.apply(FILE)
    for text in (f"---\n{FILE}---\n", json.dumps(json.loads(site.export()), indent="\t", sort_keys=True)):
        for encoding, end in (("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-16-be", "\n"), ("utf-8", "\r")):
            assert site.apply(text.replace("\n", end).encode(encoding)) == "0 changed, 6 unchanged\n"


def test_an_error_names_its_line_and_changes_nothing(site: Site) -> None:
    empty = site.export()
    for old, new, line, cause in (
            ("attempts: 5", "attempts: 010", 5, "010 is ambiguous"), ('"no"', "no", 17, "no is ambiguous"),
            ("dedup: off", "dedupe: 1", 6, "dedupe"), ("dedup: off", "max_attempts: 1", 6, "also in line 5"),
            ("    dedup", "\tdedup", 6, "instead of tabs"), ("    dedup", "\xa0\xa0dedup", 6, "no-break"),
            ('"30 2 * * mon"', "*/5 * * * *", 14, "in quotes"), ("* * mon", "30 2 *", 14, "cron"),
            ("*retries", "*other", 4, "anchor"), ("010: {}", "010: &a {x: *a}", 10, "anchor"),
            ("010: {}", "010:", 10, "write {}"), ("010: {}", "010: " + "[" * 99, 10, "nested"),
            ("groups:", "group:", 19, "unknown section"), ("groups:", "---\ngroups:", 20, "second YAML document"),
            ("{team: shop}", "team:\xa0shop", 18, "no-break"), ("x-retries", "```yaml\nx-retries", 1, "Markdown"),
            ("!!str", "!env", 17, "tags"), ("may: [read]", "can: [read]", 26, "can"),
            ("headers: {team: shop}", "every: 1h", 12, "one of cron and every"), ("path: /*", "path: /*/x", 24, "path")):
        for options in ((), ("--diff",)):
            message = site.apply(FILE.replace(old, new), *options, status=2)
            assert f"-:{line}: " in message and cause in message, message
    assert "-:2: the line is not UTF-8" in site.apply("queues:\n  café: {}".encode("latin-1"), status=2)
    assert "-:3: " in site.apply('{"queues": {\n"a": {},\n"b": {"rate": -1}}}', status=2)
    assert "-:2: " in site.apply('{"queues": {\n"a": {},}}', status=2)
    assert "comment" in site.apply('// shop\n{"queues": {}}', status=2)
    doubling = "".join(f"x-{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(40))
    assert "aliases expand" in site.apply("x-0: &a0 text\n" + doubling, status=2)
    assert site.export() == empty


def test_a_file_can_need_several_transactions(site: Site) -> None:
    text = "queues:\n" + "".join(f"  q{i}: {{}}\n" for i in range(320))
    assert "-:322: queue last: " in site.apply(text + "  last: {dead_letter: last}", status=2)
    assert site.call("GET", "queues")["queues"] == []
    site.apply(text)
    assert site.apply("queues: {q0: {}}", "--prune", "*").endswith("319 changed, 1 unchanged\n")
    assert list(json.loads(site.export())["queues"]) == ["q0"]


def test_quotas_can_swap_their_paths(site: Site) -> None:
    text = "quotas: {a: {paths: [/kv/%s], max_bytes: 9}, b: {paths: [/kv/%s], max_bytes: 9}}"
    site.apply(text % ("x", "y"))
    site.apply(text % ("y", "x"))
    assert [quota["paths"] for quota in site.call("GET", "quotas")["quotas"]] == [["/kv/y"], ["/kv/x"]]


def test_an_operators_pause_survives(site: Site) -> None:
    site.apply(FILE)
    paths = ("queues/shop-mail", "schedules/shop-nightly")
    for path in paths:
        site.call("POST", path + "/pause")
    site.apply(FILE, "--diff")
    assert "2 changed" in site.apply(FILE.replace("mon", "tue").replace("90s", "80s"))
    assert all(site.call("GET", path)["paused"] for path in paths)
    site.apply(FILE.replace("dedup: off", "paused: false").replace("headers: {team: shop}", "paused: false"))
    assert not any(site.call("GET", path)["paused"] for path in paths)


def test_pruning_spares_what_is_in_use(site: Site) -> None:
    site.apply(FILE)
    site.call("POST", "schedules/shop-nightly/run")
    site.call("PUT", "groups/shop-web/members/a?ttl=1h")
    site.call("POST", "queues/shop-mail/pause")
    before = site.export()
    assert "0 changed" in site.apply(FILE, "--prune", "shop-")
    for empty in ("", "# nothing\n", "{}", "queues:\nschedules: {}"):
        assert "nothing was pruned" in site.apply(empty, "--prune", "*", "--force", status=2)
    smaller = "queues: {shop-new: {}}\nschedules:\ngroups:\nquotas:"
    site.apply(smaller, "--prune", "", status=2)
    message = site.apply(smaller, "--prune", "shop-", status=1)
    assert all(cause in message for cause in ("has tasks", "has live members", "is paused"))
    site.apply(smaller, "--prune", "shop-", "--force", "--diff", status=1)
    assert site.export() == before
    site.apply(smaller, "--prune", "shop-", "--force")
    assert [name for section in json.loads(site.export()).values() for name in section] == ["010", "shop-new", "shop-read"]


def test_a_cluster_at_the_previous_level_keeps_its_behavior(tmp_path: Path) -> None:
    site = Site(tmp_path, "--max-level", "7")
    with site.node:
        site.apply(FILE)
        site.apply(site.export(), "--diff")
        site.call("POST", "schedules/shop-nightly/pause")
        assert "paused: true -> false" in site.apply(FILE)
        site.apply(FILE, "--diff")


def test_the_callers_permissions_apply(tmp_path: Path) -> None:
    (tmp_path / "admin").write_text(ADMIN)
    site = Site(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin"))
    text = "schedules: {s: {queue: q, every: 1h}}"
    with site.node:
        site.token = make_token(site.node, "reviewer", ("/schedules/*", "read"))
        assert "has not checked" in site.apply(text, "--diff", status=1)
        site.apply(text, status=4)
        assert json.loads(site.export())["schedules"] == {}
        for name in ("first", "second"):
            site.token = make_token(site.node, name, ("/schedules/*", "read manage"), ("/queues/q", "use"))
            assert "warning" not in site.apply(text)
            assert site.call("GET", "schedules/s")["by"] == name
        site.token = ADMIN
        site.token = site.call("POST", "auth/tokens", {"name": "brief", "policies": ["first"], "ttl": "1h"})["token"]
        assert "stops working" in site.apply(text)
