"""coordd apply and coordd export --settings."""

import json
import os
import subprocess
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from tests.clients.relay import LOSE, PASS, Relay, Request, first, response, success
from tests.support.access import ADMIN, ask, make_token
from tests.support.node import Node, binary, until

OWNER = ("--owner", "shop")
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
        self.relay_url = ""
        self.token = ADMIN if "--admin-token-file" in flags else ""

    def run(self, *arguments: str, data: bytes = b"") -> tuple[int, str, str]:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("COORD")}
        if self.token:
            environment["COORDD_ACCESS_TOKEN"] = self.token
        endpoint = self.relay_url or f"http://127.0.0.1:{self.node.port}"
        done = subprocess.run([binary(), *arguments, "--endpoints", endpoint], input=data,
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


def test_an_export_omits_what_an_empty_cluster_would_reject(site: Site, tmp_path: Path) -> None:
    site.call("PUT", "queues/q", {"group_concurrency": 0, "group_order": "oldest", "max_attempts": 7})
    site.call("PATCH", "queues/q", {"group_concurrency": 1})
    site.call("PUT", "schedules/ended", {"queue": "q", "every": "1s"})
    end = datetime.fromisoformat(site.call("GET", "schedules/ended")["next"]) + timedelta(seconds=1)
    site.call("PATCH", "schedules/ended", {"end": end.isoformat()})
    until(lambda: not site.call("GET", "schedules/ended")["next"] and datetime.now(end.tzinfo) > end, "the schedule has ended")
    code, exported, messages = site.run("export", "--settings")
    assert code == 0 and json.loads(exported)["queues"] == {"q": {"max_attempts": 7}}
    assert "omits group_order of the queue q" in messages and "omits the schedule ended" in messages
    other = Site(tmp_path / "other")
    with other.node:
        other.apply(exported)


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
        for encoding, end in (("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-8", "\r")):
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
            ("groups:", "group:", 19, "unknown section"), ("groups:", "---\ngroup:", 20, "unknown section"),
            ("{team: shop}", "team:\xa0shop", 18, "no-break"), ("x-retries", "```yaml\nx-retries", 1, "Markdown"),
            ("!!str", "!env", 17, "tags"), ("may: [read]", "can: [read]", 26, "can"),
            ("time_zone: europe/berlin", "every: 1h", 12, "one of cron and every"), ("path: /*", "path: /*/x", 24, "path")):
        for options in ((), ("--diff",)):
            message = site.apply(FILE.replace(old, new), *options, status=2)
            assert f"-:{line}: " in message and cause in message, message
    assert "-:2: the line is not UTF-8" in site.apply("queues:\n  café: {}".encode("latin-1"), status=2)
    assert "-:3: " in site.apply('{"queues": {\n"a": {},\n"b": {"rate": -1}}}', status=2)
    assert "-:2: " in site.apply('{"queues": {\n"a": {},}}', status=2)
    assert ":1: the file needs a JSON value" in site.apply('// shop\n{"queues": {}}', status=2)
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


def test_an_owner_prunes_only_its_own_objects(site: Site) -> None:
    site.apply(FILE, *OWNER, "--diff", status=1)
    assert site.call("GET", "kv")["keys"] == []
    site.apply(FILE, *OWNER)
    site.apply("queues: {shop-team: {}}", "--owner", "team")
    site.call("PUT", "schedules/shop-program", {"queue": "shop-implicit", "every": "1h"})
    site.call("POST", "schedules/shop-program/run")
    assert site.apply(FILE, *OWNER, "--prune", "*") == "0 changed, 6 unchanged\n"
    site.call("DELETE", "quotas/shop-keys")
    site.apply('queues: {"shop-é/a?b": {}}', *OWNER, "--prune", "shop-")
    assert site.apply('queues: {"shop-é/a?b": {}}', *OWNER, "--prune", "shop-", "--diff") == ""
    assert [name for section in json.loads(site.export()).values() for name in section] == \
        ["010", "shop-implicit", "shop-team", "shop-é/a?b", "shop-program"]
    assert [entry["key"] for entry in site.call("GET", "kv")["keys"]] == \
        [f"_coordd/apply/queues/{name}" for name in ("010", "shop-team", "shop-é/a?b")]


def test_an_object_has_one_owner(site: Site) -> None:
    text, key = "queues:\n  new: {}\n  mail: {}", "kv/_coordd/apply/queues/mail"
    site.apply("queues: {mail: {}}", "--owner", "team")
    assert "-:3: queue mail belongs to the owner team" in site.apply(text, *OWNER, status=1)
    site.apply(text, *OWNER, "--diff", status=2)
    for record in ([], {"format": 2, "owner": "shop", "settings": []}, {"format": 1, "owner": "shop", "settings": [1]}):
        site.call("PUT", key, record)
        assert "not an ownership record" in site.apply(text, *OWNER, status=1)
    for name in ("", "a\nb", "a" * 256):
        site.apply(text, "--owner", name, status=2)
    assert list(json.loads(site.export())["queues"]) == ["mail"]
    site.call("DELETE", key)
    assert "adopted by the owner shop" in site.apply(text, *OWNER)
    site.apply(text, "--owner", "team", status=1)


@pytest.mark.parametrize(("path", "body"), [("queues/q", {"concurrency": 3}),
                                            ("kv/_coordd/apply/queues/q", {"format": 1, "owner": "team", "settings": []})])
def test_an_owner_does_not_overwrite_a_concurrent_change(site: Site, path: str, body: Any) -> None:
    def interfere(request: Request) -> str:
        if request.target == "/v1/txn" and len(relay.matching("/txn")) == 2:  # The first one is the rehearsal.
            site.call("PUT", path, body)
        return PASS

    site.call("PUT", "queues/q", {})
    with Relay(site.node.port, interfere) as relay:
        site.relay_url = relay.url
        assert "another client has just changed" in site.apply("queues: {q: {max_attempts: 7}}", *OWNER, status=1)
        assert "max_attempts" not in site.export()


def test_an_owner_resets_only_the_settings_that_it_applied(site: Site) -> None:
    bare = "queues: {shop-mail: {%s}}\ngroups: {shop-web: {%s}}\npolicies: {shop-read: {}}\n" \
           "schedules: {shop-nightly: {queue: shop-reports, every: 1h}}"
    site.apply(FILE)
    expected = json.loads(site.export())
    assert "keeps its backoff" in site.apply(bare % ("max_attempts: 7", "panic: 9"), *OWNER)
    site.apply(bare % ("max_attempts: 7, dedup: off", "panic: 9"), *OWNER)
    site.apply(bare % ("", ""), *OWNER)
    site.apply(bare % ("", ""), *OWNER, "--diff")
    queue, schedule = expected["queues"]["shop-mail"], expected["schedules"]["shop-nightly"]
    del queue["max_attempts"], queue["dedup"], schedule["cron"], schedule["time_zone"], expected["groups"]["shop-web"]["panic"]
    schedule["every"] = "1h"
    assert json.loads(site.export()) == expected


@pytest.mark.parametrize(("section", "state", "verb"),
                         [("queues", "paused", "pause"), ("queues", "draining", "drain"), ("schedules", "paused", "pause")])
def test_an_owner_ends_only_its_own_pause(site: Site, section: str, state: str, verb: str) -> None:
    body: dict[str, Any] = {"queue": "q", "every": "1h"} if section == "schedules" else {}
    plain, paused, running = (json.dumps({section: {"a": body | more}}) for more in ({}, {state: True}, {state: False}))
    site.apply(paused, *OWNER)
    assert f"{state}: true -> false" in site.apply(plain, *OWNER, "--diff", status=1)
    assert "stays" not in site.apply(plain, *OWNER)
    assert not site.call("GET", f"{section}/a")[state]
    site.apply(running, *OWNER)
    site.call("POST", f"{section}/a/{verb}")
    for options in (OWNER, (), ("--diff",)):
        assert f"a stays {state}" in site.apply(plain, *options)
    assert site.call("GET", f"{section}/a")[state]


def test_an_owner_can_need_several_transactions(site: Site) -> None:
    text = "queues:\n" + "".join(f"  q{i}: {{}}\n" for i in range(1010))
    assert "-:1012: queue last: " in site.apply(text + "  last: {dead_letter: last}", *OWNER, status=2)
    site.apply(text, *OWNER)
    quotas = "quotas: {a: {paths: [/kv/%s], max_bytes: 9}, b: {paths: [/kv/%s], max_bytes: 9}}"
    site.apply(quotas % ("x", "y"), *OWNER)
    assert site.apply(quotas % ("y", "x"), *OWNER, "--prune", "*").endswith("1012 changed, 0 unchanged\n")
    assert site.call("GET", "queues")["queues"] == []


def test_an_owned_object_keeps_valid_permissions(tmp_path: Path) -> None:
    (tmp_path / "admin").write_text(ADMIN)
    site = Site(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin"))
    text, paths = "schedules: {s: {queue: q, every: 1h}}\nqueues: {q: {dead_letter: dead}}", ("schedules/s", "queues/q")
    rules = [(path, "read use manage") for path in ("/schedules/*", "/queues/*")]
    records = [(f"/kv/_coordd/apply/{path}", "read use") for path in paths]
    with site.node:
        site.token = make_token(site.node, "plain", *rules)
        assert "--owner needs read and use" in site.apply(text, *OWNER, status=4)
        site.token = make_token(site.node, "pipeline", *rules, *records)
        site.apply(text)
        site.token = make_token(site.node, "developer", *rules, *records)
        site.apply(text, *OWNER)
        assert site.apply(text, *OWNER, "--prune", "*") == "0 changed, 2 unchanged\n"
        assert all(site.call("GET", path)["rights"] == [{"identity": "pipeline", "valid": True}] for path in paths)
        ask(site.node, ADMIN, "DELETE", "/v1/auth/tokens/pipeline")
        assert site.apply(text, *OWNER, "--diff", status=1).count("has lost access") == 2
        site.apply(text, *OWNER)
        assert all(site.call("GET", path)["rights"] == [{"identity": "developer", "valid": True}] for path in paths)
        site.token = ADMIN
        for options in (("--diff",), ()):
            assert site.apply(text, *options).count("permissions of admin instead of developer") == 2
        assert site.apply(text) == "0 changed, 2 unchanged\n"


def test_an_owner_does_not_revive_a_foreign_dead_letter(tmp_path: Path) -> None:
    (tmp_path / "admin").write_text(ADMIN)
    site = Site(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin"))
    with site.node:
        site.apply("queues: {q: {}}", *OWNER)
        site.token = make_token(site.node, "former", ("/queues/*", "read use manage"))
        site.call("PUT", "queues/q", {"dead_letter": "copies"})
        site.token = ADMIN
        site.call("DELETE", "auth/tokens/former")
        site.apply("queues: {q: {}}", *OWNER)
        assert site.call("GET", "queues/q")["rights"] == [{"identity": None, "valid": False}]


def test_without_an_owner_an_unchanged_schedule_is_set_again(site: Site) -> None:
    site.apply(FILE)
    with Relay(site.node.port) as relay:
        site.relay_url = relay.url
        site.apply(FILE)
        assert any(b"schedule.put" in request.body for request in relay.matching("/txn"))


def test_files_directories_and_documents_form_one_set(site: Site, tmp_path: Path) -> None:
    top = tmp_path / "settings"
    (top / "more").mkdir(parents=True)
    rest = "queues: {e: {}}"
    assert "nothing was pruned" in site.apply(rest, str(top), "--prune", "*", status=2)
    for name, text in (("a.yaml", '{"queues": {"a": {}}}\n---\n---\nqueues: {b: {}}'), ("c.json", '{"queues": {"c": {}}}'),
                       ("more/d.yml", "queues: {d: {}}"), ("README.md", "["), (".hidden.yaml", "[")):
        (top / name).write_text(text)
    for text, cause in (("queues: {b: {}}", f"z.yaml:1: queue b is also declared in {top}/a.yaml:4"),
                        ("\nqueues: {z: {dead_letter: z}}", "z.yaml:2: queue z: "), ("", "z.yaml is empty")):
        (top / "z.yaml").write_text(text)
        assert cause in site.apply(rest, str(top), "--prune", "*", status=2)
    assert "missing.yaml" in site.apply(rest, str(top / "missing.yaml"), status=2)
    assert site.apply(rest, str(top)) == "".join(f"+ queue {name}\n" for name in "eabcd") + "5 changed, 0 unchanged\n"
    (top / "0").symlink_to(".")
    assert "loop of symbolic links" in site.apply(rest, str(top), status=2)


def test_the_limit_on_schedules_is_checked_first(site: Site) -> None:
    body = {"queue": "q", "every": "1d"}

    def schedules(count: int) -> str:
        return json.dumps({"schedules": {f"new{i}": body for i in range(count)}})

    assert "10001 schedules" in site.apply(schedules(10001), status=1)
    for batch in range(49):
        site.call("POST", "txn", {"then": [{"op": "schedule.put", "schedule": f"old{batch}-{i}", **body} for i in range(200)]})
    assert "10001 schedules" in site.apply(schedules(201), status=1)
    assert site.call("GET", "schedules?prefix=new")["schedules"] == []
    site.apply(schedules(201), "--prune", "old0-199")


@pytest.mark.skipif(bool(os.environ.get("TEST_SANITIZE")), reason="a sanitizer needs more memory than the limit allows")
@pytest.mark.parametrize("limit", ["--as", "--data"])
def test_only_an_oversized_file_is_rejected(site: Site, tmp_path: Path, limit: str) -> None:
    path = tmp_path / "large"
    for text, fits in (("#" * 20_000_000 + "\nqueues: {q: {}}", True), ("x-a: [" + "0," * 1_000_000 + "0]", True),
                       ('{"x-a": [' + "0," * 5_000_000 + "0]}", False),
                       ("x-a: " + "[" * 30 + '"' + "a" * 9_000_000 + '"' + "]" * 30, False),
                       (json.dumps({"queues": {f"q{i}": {} for i in range(1_000_000)}}), False)):
        path.write_text(text)
        done = subprocess.run(["prlimit", f"{limit}={256 << 20}", binary(), "apply", str(path), "--endpoints",
                               f"http://127.0.0.1:{site.node.port}"], capture_output=True, text=True, timeout=120, check=False)
        assert (done.returncode, "available memory" in done.stderr) == ((0, False) if fits else (2, True)), done.stderr


def many_objects(count: int) -> str:
    """Returns a file with that many objects of each kind."""
    names = [f"é/{number}" for number in range(count)]
    return json.dumps({
        "queues": {name: {"max_attempts": 100 + number} for number, name in enumerate(names)},
        "schedules": {name: {"queue": "q", "every": "1d", "payload": 10 ** 30 + number} for number, name in enumerate(names)},
        "groups": {name: {} for name in names},
        "quotas": {f"q{number}": {"paths": [f"/kv/{number}/*"], "max_bytes": 9} for number in range(count)},
        "policies": {f"p{number}": {"rules": [{"path": f"/kv/{number}", "may": ["read"]}]} for number in range(count)}})


@pytest.mark.parametrize("options", [OWNER, ()])
def test_requests_are_shared_by_many_objects(site: Site, options: tuple[str, ...]) -> None:
    text = many_objects(80)
    with Relay(site.node.port) as relay:
        site.relay_url = relay.url
        for file, summary in ((text, "400 changed, 0"), (text, "0 changed, 400"), (many_objects(1), "395 changed, 5")):
            relay.requests.clear()
            assert site.apply(file, *options, "--prune", "*").endswith(summary + " unchanged\n")
            assert len(relay.requests) < 40
            relay.requests.clear()
            assert json.loads(site.export()) == json.loads(file)
            assert len(relay.requests) < 20


@pytest.mark.parametrize("failure", [LOSE, response(503, "overloaded", retryable=True), success({"responses": []}),
                                     success({"responses": [{"status": 503, "body": {"code": "overloaded"}}] * 8}),
                                     success({"responses": [{"status": 404, "body": {"code": "route_not_found"}}] * 8}),
                                     success({"responses": [200] * 8})], ids=range(6))
def test_the_reads_of_a_failed_batch_are_repeated(site: Site, failure: str | bytes) -> None:
    text = many_objects(20)
    site.apply(text)
    with Relay(site.node.port, first(failure, "/batch")) as relay:
        site.relay_url = relay.url
        assert json.loads(site.export()) == json.loads(text)
        assert len(json.loads(relay.matching("/batch")[0].body)["requests"]) == 8 and len(relay.requests) < 20


def test_a_rate_limit_only_delays_the_reads(tmp_path: Path) -> None:
    site = Site(tmp_path / "node", "--client-requests-per-second", "100")
    text = json.dumps({"queues": {f"q{number}": {} for number in range(300)}})
    with site.node:
        site.apply(text)
        assert json.loads(site.export())["queues"] == json.loads(text)["queues"]


def test_one_denied_read_among_many_changes_nothing(tmp_path: Path) -> None:
    (tmp_path / "admin").write_text(ADMIN)
    site = Site(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin"))
    text = json.dumps({"queues": {name: {} for name in ("a1", "a2", "a3", "b1", "a4")}})
    with site.node:
        queues, records = ("/queues/a*", "read manage"), ("/kv/_coordd/apply/queues/a*", "read use")
        site.token = make_token(site.node, "team", queues, records)
        assert "/queues/b1" in site.apply(text, status=4)
        message = site.apply(text, *OWNER, status=4)
        assert "--owner needs read and use" in message and "/kv/_coordd/apply/queues/b1" in message
        assert site.call("GET", "queues")["queues"] == []


def test_an_ownership_record_is_read_before_its_object(site: Site) -> None:
    """Otherwise a concurrent apply could leave a current record beside an outdated object, which no condition detects."""
    with Relay(site.node.port) as relay:
        site.relay_url = relay.url
        site.apply("queues: {a: {}, b: {}, c: {}, d: {}}", *OWNER)
        batches = [{item["op"] for item in json.loads(request.body)["requests"]} for request in relay.matching("/batch")]
        assert batches == [{"kv.get"}, {"queue.get"}]


def test_a_doubtful_value_is_reported_once(site: Site) -> None:
    text = "queues:\n  a: {}\n  b:\n    max_attempts: 3\n    retain_done: 600\n  c: {retain_done: 700}"
    for options in ((), OWNER, ("--diff",)):
        message = site.apply(text, *options, status=2)
        assert message.count("600s") == 1 and "-:5: queue b: retain_done needs a unit" in message, message
        assert message.count("700s") == 1 and "-:6: warning: queue c: retain_done needs a unit" in message, message
    assert site.apply(text + "\n  d: {dedupe: 1}", status=2).count("600s") == 1
    site.apply(text.replace("00", "00ms"))
    for options in ((), ("--diff",)):
        assert site.apply(text, *options).count("-:5: warning: queue b: retain_done needs a unit") == 1
