"""What one client may take: beyond it, it is told when to come back, and what keeps others alive is served."""

import json
import re
import signal
import socket
import time

import pytest

from conftest import Raw
from tests.support.admin import admin_token_flags
from tests.support.node import until


def refused_by(client, limit, token=None):
    text = client.request("GET", "/metrics", bearer(token) if token else []).reply().body.decode()
    return int(re.search(rf'^coordd_http_refused_total{{limit="{limit}"}} (\d+)$', text, re.M).group(1))


def problem_of(reply, limit, detail):
    problem = json.loads(reply.body)
    assert (reply.status, problem["code"], problem["retryable"]) == (429, "too_many_requests", True), reply.body
    assert problem["limit"] == limit and detail in problem["detail"]
    return int(reply.headers["retry-after"])


def exhaust(client, path="/v1/locks/a"):
    """The first answer that says no."""
    while True:
        reply = client.request("GET", path).reply()
        if reply.status == 429:
            return reply
        assert reply.status in (200, 404), reply.body


def test_requests_a_second_have_a_limit(own_node):
    node = own_node("--client-requests-per-second", "1", "--api-threads", "2")
    with Raw(node.port) as client, Raw(node.port) as other:
        grant = json.loads(client.request("POST", "/v1/locks/a/acquire?ttl=10m").reply().body)
        assert problem_of(exhaust(client), 1, "requests per second") == 1
        for path in ("/v1/locks/b", "/version", "/nothing"):
            exhaust(other, path)
        for _ in range(10):
            for path in ("/livez", "/readyz", "/healthz", "/metrics", "/v1/cluster"):
                assert other.request("GET", path).reply().status == 200, path
            assert other.request("POST", f"/v1/locks/a/renew?token={grant['token']}").reply().status == 200
        time.sleep(int(exhaust(client).headers["retry-after"]))
        assert client.request("GET", "/v1/locks/a").reply().status == 200, "it came back when it was told"
        assert refused_by(other, "client_requests_per_second") >= 4
    until(lambda: re.search(r"client_requests_per_second=[1-9].* client=loopback", node.log_text()), "the log tells of it")


def test_commands_that_renew_a_grant_are_exempt(own_node):
    node = own_node("--client-bytes-per-second", "10000")
    token = node.request("POST", "/v1/locks/a/acquire?ttl=5m")[2]["token"]
    node.request("POST", "/v1/queues/q/tasks", {"payload": 1})
    task = node.request("POST", "/v1/queues/q/claim?ttl=5m")[2]["tasks"][0]
    assert node.request("PUT", "/v1/kv/a", b"x" * 900_000)[0] == 201
    assert node.request("POST", f"/v1/locks/a/extend?token={token}&ttl=10m")[0] == 200
    assert node.request("POST", f"/v1/queues/q/tasks/{task['id']}/progress", {"token": task["token"], "progress": 1})[0] == 200
    assert node.request("POST", "/v1/locks/b/acquire")[0] == 429


def test_bytes_a_second_have_a_limit(own_node):
    node = own_node("--client-bytes-per-second", "10000")
    with Raw(node.port) as client:
        assert client.request("PUT", "/v1/kv/a", body=b"x" * 900_000).reply().status == 201
        assert 50 <= problem_of(client.request("GET", "/v1/kv/a").reply(), 10_000, "bytes per second") <= 89
        assert client.request("GET", "/metrics").reply().status == 200
        assert refused_by(client, "client_bytes_per_second") == 1


def test_answers_count_as_well(own_node, tmp_path):
    """And SIGHUP is enough to change a limit."""
    settings = tmp_path / "settings"
    settings.write_text("")
    node = own_node("--config", str(settings))
    with Raw(node.port) as client:
        assert client.request("PUT", "/v1/kv/a", body=b"x" * 900_000).reply().status == 201
        settings.write_text("client-bytes-per-second = 10000\n")
        node.signal(signal.SIGHUP)
        until(lambda: "SIGHUP: reloaded" in node.log_text() and "need_a_restart=none" in node.log_text(), "it is read")
        assert client.request("GET", "/v1/kv/a").reply().status == 200
        assert 50 <= problem_of(client.request("GET", "/v1/kv/a").reply(), 10_000, "bytes per second") <= 89


def test_so_many_connections_are_a_clients(own_node, tmp_path):
    """By who it is, not by where it comes from. What is served all the same is served."""
    node = own_node("--client-connections-max", "2", *admin_token_flags(tmp_path, "a" * 40))

    def ask(connection, token, method="GET", path="/v1/kv/a", body=b""):
        return connection.request(method, path, [f"Authorization: Bearer {token}"], body).reply()

    with Raw(node.port) as admin, Raw(node.port) as first, Raw(node.port) as second, Raw(node.port) as third:
        rules = b'{"rules":[{"path":"*","may":["read","use"]}]}'
        assert ask(admin, "a" * 40, "PUT", "/v1/auth/policies/all", rules).status == 200
        ann, bob = (json.loads(ask(admin, "a" * 40, "POST", f"/v1/auth/tokens?name={name}&policies=all").body)["token"]
                    for name in ("ann", "bob"))
        assert [ask(each, ann).status for each in (first, second, first)] == [404] * 3
        reply = ask(third, ann)
        assert problem_of(reply, 2, "too many connections") == 1
        assert third.closed()
        with Raw(node.port) as fourth:
            assert ask(fourth, bob).status == 404
            assert ask(fourth, ann, path="/readyz").status == 200
            assert ask(second, bob).status == 404, "it is another's from then on"
            assert ask(fourth, ann).status == 404
        until(lambda: refused_by(admin, "client_connections_max", "a" * 40) == 1, "it is counted")


def test_so_many_requests_of_a_client_wait(own_node):
    node = own_node("--client-waiting-max", "3")
    with Raw(node.port) as probe, Raw(node.port) as last:
        token = json.loads(probe.request("POST", "/v1/locks/a/acquire?ttl=10m").reply().body)["token"]
        crowd = [Raw(node.port).request("POST", "/v1/locks/a/acquire?wait=10m") for _ in range(2)]
        crowd.append(Raw(node.port).request("GET", "/v1/watch?prefix=/locks/"))
        assert crowd[2].reply().status == 200
        until(lambda: b"coordd_http_requests_waiting 2" in probe.request("GET", "/metrics").reply().body, "both wait")
        assert problem_of(last.request("POST", "/v1/locks/a/acquire?wait=10m").reply(), 3, "wait") == 1
        assert last.request("GET", "/v1/locks/a").reply().status == 200, "who does not wait is served"
        crowd[2].close()
        until(lambda: last.request("GET", "/v1/locks/a?since=1&wait=1ms").reply().status != 429, "a stream has ended")
        assert probe.request("POST", f"/v1/locks/a/release?token={token}").reply().status == 200
        assert refused_by(probe, "client_waiting_max") >= 1


def test_refusals_in_numbers_come_late_and_hold_up_nobody_else(own_node):
    node = own_node()
    bad = "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"
    with Raw(node.port) as client:
        crowd = [Raw(node.port) for _ in range(20)]

        def some_are_late():
            for each in crowd:
                each.send(bad * 200)
            return refused_by(client, "refusals_per_address")

        until(some_are_late, "there are too many")
        assert client.request("GET", "/version").reply().status == 200
        crowd.pop().close()
        with Raw(node.port) as leaving, Raw(node.port) as done:
            leaving.send(bad).close()
            done.send(bad).socket.shutdown(socket.SHUT_WR)
            assert done.reply().status == 404 and done.closed()
        assert [each.reply().status for each in crowd] == [404] * len(crowd)
    assert node.stop() == 0


def bearer(token):
    return [f"Authorization: Bearer {token}"]


@pytest.fixture
def guarded(own_node, tmp_path):
    """A node with access control, and three tokens that may do everything with locks."""
    (tmp_path / "admin").write_text("admin-secret-of-this-test")
    node = own_node("--admin-token-file", str(tmp_path / "admin"), "--client-requests-per-second", "1")
    admin = bearer("admin-secret-of-this-test")
    with Raw(node.port) as client:
        rules = json.dumps({"rules": [{"path": "/locks", "may": ["read", "use"]}]}).encode()
        assert client.request("PUT", "/v1/auth/policies/locks", admin, rules).reply().status < 300
        tokens = [client.request("POST", f"/v1/auth/tokens?name=t{i}&policies=locks", admin).reply() for i in range(3)]
    return node, admin, [bearer(json.loads(each.body)["token"]) for each in tokens]


def test_each_identity_has_limits_of_its_own(guarded):
    node, admin, (one, other, _) = guarded
    with Raw(node.port) as client:
        until(lambda: client.request("GET", "/v1/locks/a", one).reply().status == 429, "one has had too much")
        assert client.request("GET", "/v1/locks/a", other).reply().status == 200, "from the same address"
        for _ in range(10):
            assert client.request("GET", "/v1/locks/a", admin).reply().status == 200, "who may do everything"


def test_guesses_come_late_and_good_tokens_at_once(guarded):
    node, _, tokens = guarded
    with Raw(node.port) as client:
        crowd = [Raw(node.port) for _ in range(10)]

        def some_are_late():
            for number, each in enumerate(crowd):
                for guess in range(50):
                    each.request("GET", "/v1/locks/a", bearer(f"guess-{number}-{guess}"))
            return refused_by(client, "refusals_per_address", "admin-secret-of-this-test")

        until(some_are_late, "there are too many")
        for token in tokens:
            assert client.request("GET", "/v1/locks/a", token).reply().status == 200, "it was never seen before"
        reply = crowd[0].reply()
        assert (reply.status, json.loads(reply.body)["code"]) == (401, "unauthenticated")


def test_who_closes_its_side_is_not_refused_earlier(own_node):
    node = own_node()
    with Raw(node.port) as client:

        def seconds_of_late_ones():
            bad = "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"
            Raw(node.port).send(bad * 500)
            before, start = refused_by(client, "refusals_per_address"), time.monotonic()
            crowd = [Raw(node.port).send(bad) for _ in range(100)]
            for each in crowd:
                each.socket.shutdown(socket.SHUT_WR)
            assert {each.reply().status for each in crowd} == {404}
            late = refused_by(client, "refusals_per_address") > before + 10
            return time.monotonic() - start if late else None

        assert until(seconds_of_late_ones, "there are too many") > 0.9


def test_a_late_refusal_shows_nothing_of_others(own_node, tmp_path):
    """Its call is over by then, and others have the memory."""
    (tmp_path / "admin").write_text("admin-secret-of-this-test")
    node = own_node("--admin-token-file", str(tmp_path / "admin"))
    with Raw(node.port) as client:

        def late_guesses():
            Raw(node.port).send("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n" * 500)
            before = refused_by(client, "refusals_per_address", "admin-secret-of-this-test")
            guesses = [Raw(node.port).request("POST", "/v1/locks/a/break", bearer("guess")) for _ in range(100)]
            if refused_by(client, "refusals_per_address", "admin-secret-of-this-test") > before + 50:
                return guesses
            for each in guesses:  # otherwise the attempts would use up the file descriptors
                each.close()
            return None

        guesses = until(late_guesses, "there are too many")
        admin, long = bearer("admin-secret-of-this-test"), "x" * 200
        for _ in range(150):
            Raw(node.port).request("POST", f"/v1/locks/{long}/acquire?owner={long}&wait=10m", admin)
        until(lambda: b"coordd_http_requests_waiting 149" in client.request("GET", "/metrics", admin).reply().body, "they wait")
        for each in guesses:
            assert re.fullmatch("[0-9a-f]{32}", each.reply().headers["coord-request-id"])
