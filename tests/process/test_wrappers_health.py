"""The health checks of the wrappers, and how members and leaders end."""

import http.server
import signal
import threading
import time

import pytest

from tests.clients.relay import PASS, Relay
from tests.support.access import ADMIN, make_token
from tests.support.client import alive, ended, lines, pids
from tests.support.node import Node, until
from tests.support.wrappers import UNTIL_GO, get

MEMBER = "/v1/groups/web/members/a"


def expect(node, **fields):
    until(lambda: fields.items() <= get(node, MEMBER).items(), f"the member has {fields}", pause_s=0.05)


@pytest.fixture
def quick(node):
    """Members send heartbeats often, but do not expire."""
    assert node.request("PUT", "/v1/groups/web?ttl=5m&suspect=1s")[0] < 300


class Health(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.headers = self.headers
        self.send_response_only(self.server.status)
        self.end_headers()


@pytest.mark.parametrize("kind", ["http", "tcp"])
def test_a_member_without_a_command_checks_a_service(node, client, quick, kind):
    with http.server.HTTPServer(("127.0.0.1", 0), Health) as service:
        service.status, service.headers = 204, {}
        threading.Thread(target=service.serve_forever, args=[0.05], daemon=True).start()
        address = f"127.0.0.1:{service.server_port}"
        wrapper = client("member", "web", "a", f"--check-{kind}", address if kind == "tcp" else f"http://{address}/health",
                         "--check-timeout", "1m", environment={"COORDD_ACCESS_TOKEN": ADMIN})
        expect(node, health="pass")
        assert "Authorization" not in service.headers
        if kind == "http":
            service.status = 503
            assert "HTTP status 503" in wrapper.stderr.readline()
        service.shutdown()
    expect(node, health="fail")
    wrapper.terminate()
    assert ended(wrapper)[0] == 0 and get(node, MEMBER)["state"] == "left"


def test_heartbeats_continue_during_a_slow_check_and_do_not_repeat_its_result(node, client, quick, tmp_path):
    targets = []
    with Relay(node.port, lambda request: targets.append(request.target) or PASS) as relay:
        check = f"[ -e ran ] || exec touch ran; {UNTIL_GO}"
        wrapper = client("member", "web", "a", "--check", check, "--check-timeout", "5m", "--endpoints", relay.url)
        pids(tmp_path, 1)
        count = len(targets)
        until(lambda: len(targets) >= count + 3, "more heartbeats")
        assert "health=" not in targets[-1] and get(node, MEMBER)["health"] == "fail" and len(lines(tmp_path / "pids")) == 1
        (tmp_path / "go").touch()
        expect(node, health="pass")
        wrapper.terminate()
        assert ended(wrapper) == (0, "", "")


def test_only_an_unrequested_and_unsuccessful_end_is_a_failure(node, client, tmp_path):
    cases = [("exit 0", None, "left"), ("exit 3", None, "failed"), ("kill -KILL $$", None, "failed"),
             (f"trap 'exit 3' TERM; {UNTIL_GO}", signal.SIGTERM, "left"), (UNTIL_GO, signal.SIGKILL, "failed"),
             (f"trap 'exit 0' TERM; {UNTIL_GO}", signal.SIGKILL, "failed"),
             (f"trap 'exit 3' HUP; {UNTIL_GO}", signal.SIGHUP, "failed")]
    for script, number, state in cases:
        (tmp_path / "pids").write_text("")
        wrapper = client("member", "web", "a", "--ttl", "5m", "--", "sh", "-c", script)
        if number:
            pids(tmp_path, 1)
            wrapper.send_signal(number)
        ended(wrapper)
        assert get(node, MEMBER)["state"] == state, script


def test_a_drain_survives_a_rejoin_and_a_replaced_member_exits(node, client, quick):
    wrapper = client("member", "web", "a")
    expect(node, state="alive")
    token = get(node, MEMBER)["token"]
    node.request("POST", f"{MEMBER}/drain")
    node.request("POST", f"{MEMBER}/fail")
    until(lambda: get(node, MEMBER)["token"] > token, "the member has rejoined", pause_s=0.05)
    expect(node, state="draining")
    node.request("PUT", MEMBER)
    assert ended(wrapper)[0] == 120


def test_drain_for_delays_sigterm_but_not_sigint(node, client, tmp_path):
    for delay in "1h", "500ms":
        (tmp_path / "pids").write_text("")
        wrapper = client("member", "web", "a", "--ttl", "5m", "--drain-for", delay, "--", "sh", "-c", UNTIL_GO,
                         preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        command, = pids(tmp_path, 1)
        start = time.monotonic()
        wrapper.terminate()
        if delay == "1h":
            expect(node, state="draining")
            assert alive(command)
            wrapper.send_signal(signal.SIGINT)
        assert ended(wrapper)[0] == (-signal.SIGINT if delay == "1h" else 143) and get(node, MEMBER)["state"] == "left"
    assert time.monotonic() - start >= 0.5


@pytest.mark.timing
def test_an_unhealthy_holder_stops_its_command_and_then_releases(node, client, tmp_path):
    """The lock's check never passes. The election's check passes at its third and fifth run."""
    script = """trap 'sleep 0.1; "$COORDD" call $0.check a token=$COORD_TOKEN && touch $0.held; exit' TERM; sleep 1000 & wait"""
    checks = {"lock": "echo >>lock; sleep 1000", "election": "echo >>election; wc -l <election | grep -q '[35]'"}
    wrappers = {kind: client(kind[:5], "a", "--ttl", "2s", "--check", check, "--", "sh", "-c", script, kind)
                for kind, check in checks.items()}
    for kind, runs, reason in ("lock", 3, "released"), ("election", 7, "resigned"):
        code, _, said = ended(wrappers[kind])
        assert code == 120 and "the health check failed" in said and len(lines(tmp_path / kind)) == runs, said
        assert (tmp_path / f"{kind}.held").exists() and get(node, f"/v1/{kind}s/a")["history"][0]["reason"] == reason


@pytest.mark.timing
def test_a_leader_yields_on_request_once_a_candidate_waits(node, client, tmp_path):
    old = client("elect", "db", "--ttl", "3s", "--", "sh", "-c", UNTIL_GO)
    command, = pids(tmp_path, 1)
    node.request("POST", "/v1/elections/db/yield?reason=maintenance")
    assert "until another candidate" in old.stderr.readline() and alive(command)
    assert ended(client("elect", "db", "--", "sh", "-c", f"! kill -0 {command}"))[0] == 0
    code, _, said = ended(old)
    assert code == 120 and "maintenance" in said


def test_mistakes_are_reported(client):
    for option in ("--check-http=localhost", "--check-http=http://", "--check-tcp=localhost", "--check-timeout=1s",
                   "--check-timeout=0s --check=true", "--drain-for=soon", "--"):
        code, _, said = ended(client("member", "web", "a", *option.split()))
        assert code == 125 and option.partition("=")[0] in said
    for address, warns in ("http://10.0.0.1:80", True), ("[::1]:80", False), ("unix:/run/a", False), ("0.0.0.0:80", True):
        code, _, said = ended(client("member", "web", "a", "--address", address, "--", "true"))
        assert code == 0 and ("warning: --address" in said) == warns
    for value, warns in ("http://a", True), ("fd00::1", True), ("[::]:80", True), ("a:80", False), ('{"url": "http://a"}', False):
        code, _, said = ended(client("elect", "db", "--value", value, "--", "true"))
        assert code == 0 and ("warning: --value" in said) == warns
    assert "separate several queues with spaces" in ended(client("work", "hi,lo", "--wait", "0s", "--", "true"))[2]


def test_a_read_only_token_is_told_the_permission_that_it_lacks(tmp_path, run):
    (tmp_path / "admin").write_text(ADMIN)
    with Node(tmp_path, "--admin-token-file", str(tmp_path / "admin")) as node:
        environment = {"COORDD_ACCESS_TOKEN": make_token(node, "reader", ("/*", "read"))}
        for command, kind in ("elect", "elections"), ("lock", "locks"), ("once", "once"), ("work", "queues"):
            code, said = run(command, "a/b", "--endpoints", f"127.0.0.1:{node.port}", "--", "true", environment=environment)
            assert code == 125 and f"use on /{kind}/a/b" in said and "/leases" not in said


def test_a_command_inherits_spread(client):
    assert ended(client("lock", "a", "--spread", "--", "printenv", "COORDD_SPREAD")) == (0, "true\n", "")


def test_a_service_starts_while_the_cluster_is_down(node, client, tmp_path):
    assert ended(client("member", "web", "a", "--join-later", "--weight=x", "--", "true"))[0] == 125
    node.request("PUT", "/v1/groups/web/members/taken?ttl=1h")
    node.kill9()
    wrappers = {name: client("member", "web", name, "--join-later", "--on-conflict=reject", "--", "sh", "-c", UNTIL_GO)
                for name in ("a", "taken", "stopped")}
    pids(tmp_path, 3)
    wrappers["stopped"].terminate()
    assert ended(wrappers["stopped"])[0] == 143
    node.start()
    assert ended(wrappers["taken"])[0] == 120
    assert any("joined the group" in line for line in wrappers["a"].stderr)
    (tmp_path / "go").touch()
    assert ended(wrappers["a"])[0] == 0 and get(node, MEMBER)["state"] == "left"
