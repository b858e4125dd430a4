"""Access control as clients meet it: tokens, what is left out of streams and lists, and what ends when a token does."""

import signal

import pytest
from tests.support.access import ADMIN, ask, bearer, make_token
from tests.support.stream import Stream

from tests.support.node import read_answer, until


def test_who_asks_decides(guarded):
    token = make_token(guarded, "ci", ("/locks/ci-*", "read use"))
    status, headers, problem = ask(guarded, None, "POST", "/v1/locks/ci-1/acquire")
    assert (status, problem["code"], headers["WWW-Authenticate"]) == (401, "unauthenticated", 'Bearer realm="coordd"')
    for credential, error in (("Bearer wrong", ', error="invalid_token"'), ("Basic YTpi", "")):
        status, headers, _ = ask(guarded, None, "GET", "/v1/auth/me", Authorization=credential)
        assert (status, headers["WWW-Authenticate"]) == (401, 'Bearer realm="coordd"' + error)
    assert ask(guarded, token, "POST", "/v1/locks/ci-1/acquire?ttl=1h")[0] == 201
    status, _, problem = ask(guarded, token, "POST", "/v1/locks/deploy/acquire")
    assert (status, problem["code"], problem["path"], problem["needs"]) == (403, "forbidden", "/locks/deploy", "use")
    assert ask(guarded, token, "GET", "/v1/snapshot")[0] == ask(guarded, token, "GET", "/v1/cluster")[0] == 403
    assert ask(guarded, ADMIN, "GET", "/v1/locks/ci-1")[2]["holders"][0]["by"] == "ci"
    assert guarded.request("GET", "/readyz")[0] == 200
    assert ADMIN not in guarded.log_text() and token not in guarded.log_text()
    assert "a secret file is readable by other users" in guarded.log_text()


def test_a_token_without_its_scheme_is_not_called_unknown(guarded):
    for method, path in ("GET", "/v1/auth/me"), ("PUT", "/v1/kv/a"):
        status, _, problem = ask(guarded, None, method, path, Authorization=ADMIN)
        assert status == 401 and "Bearer TOKEN" in problem["detail"]


def test_a_retry_makes_no_second_token(guarded):
    headers = bearer(ADMIN) | {"Idempotency-Key": "once"}
    first, again = (guarded.request("POST", "/v1/auth/tokens?name=a", headers=headers) for _ in range(2))
    assert first[2]["token"] and again[2]["token"] is None and again[1]["Idempotency-Replayed"] == "true"
    assert "rotate the token" in again[2]["warning"]


def test_a_retried_rotation_fails_because_it_cannot_return_the_secret(guarded):
    make_token(guarded, "app", ("/kv/", "read"))
    headers = bearer(ADMIN) | {"Idempotency-Key": "once"}
    first, again = (guarded.request("POST", "/v1/auth/tokens/app/rotate", headers=headers) for _ in range(2))
    assert (first[0], again[0], again[2]["code"]) == (200, 409, "secret_not_replayed")
    assert ask(guarded, first[2]["token"], "GET", "/v1/auth/me")[2]["identity"] == "app"


def test_a_fence_needs_a_right_on_its_lock_or_election(guarded):
    held = ask(guarded, ADMIN, "POST", "/v1/locks/payroll/acquire?ttl=1h")[2]["token"]
    term = ask(guarded, ADMIN, "POST", "/v1/elections/db/campaign?ttl=1h&candidate=a")[2]["token"]

    def statuses(name, *rules):
        token = make_token(guarded, name, ("/kv/", "use"), *rules)
        fences = [f"payroll:{held}", f"payroll:{held + 1}", f"election/db:{term}", f"election/db:{term + 1}"]
        return [ask(guarded, token, "PUT", f"/v1/kv/{name}/{number}", "x", **{"Coord-Fence": fence})[0]
                for number, fence in enumerate(fences)]

    assert statuses("stranger") == [403, 403, 403, 403]
    assert statuses("reader", ("/locks/payroll", "read")) == [201, 412, 403, 403]
    assert statuses("candidate", ("/elections/db", "use")) == [403, 403, 201, 412]
    # "election/db" can also name a lock, but a right on all locks must not reveal the election's token.
    assert statuses("locker", ("/locks/", "use")) == [201, 412, 412, 412]


def test_streams_show_what_may_be_read_and_end_with_the_token(guarded):
    token = make_token(guarded, "app", ("/kv/app", "read"))
    streams = [Stream(guarded.port, f"/v1/watch?prefix=/kv/{more}", headers=bearer(token)) for more in ("", "&initial=true")]
    refused = Stream(guarded.port, "/v1/watch?path=/kv/secret", headers=bearer(token))
    assert refused.refusal()[0] == 403
    assert all(stream.head()[0] == 200 for stream in streams)  # both have subscribed before the writes
    for key in ("secret", "app/a"):
        assert ask(guarded, ADMIN, "PUT", f"/v1/kv/{key}", "x")[0] == 201
    for stream in streams:
        assert stream.event()["path"] == "/kv/app/a"
    assert ask(guarded, ADMIN, "DELETE", "/v1/auth/tokens/app")[0] == 204
    for stream in streams:
        events, clean = stream.rest()
        assert clean and events[-1]["type"] == "end" and "may no longer read" in events[-1]["detail"]
        stream.close()
    refused.close()


def test_a_wait_ends_with_the_token(guarded):
    token = make_token(guarded, "late", ("/locks/a", "read use"))
    held = ask(guarded, ADMIN, "POST", "/v1/locks/a/acquire?ttl=1h")[2]["token"]
    with guarded.client() as waits, guarded.client() as polls:
        waits.send("POST", "/v1/locks/a/acquire?wait=2m", headers=bearer(token))
        until(lambda: ask(guarded, ADMIN, "GET", "/v1/locks/a")[2]["waiter_count"] == 1, "it waits")
        revision = ask(guarded, ADMIN, "GET", "/v1/locks/a")[2]["revision"]
        polls.send("GET", f"/v1/locks/a?since={revision}&wait=2m", headers=bearer(token))
        assert ask(guarded, ADMIN, "DELETE", "/v1/auth/tokens/late")[0] == 204
        assert read_answer(polls.connection)[0] == 401
        assert ask(guarded, ADMIN, "POST", f"/v1/locks/a/release?token={held}")[0] == 200
        assert read_answer(waits.connection)[0] == 401


def test_renewals_are_ones_own(guarded):
    one, two = (make_token(guarded, name, ("/locks/*", "read use")) for name in ("one", "two"))
    lock = ask(guarded, one, "POST", "/v1/locks/a/acquire?ttl=1h")[2]
    for path in (f"/v1/locks/a/renew?token={lock['token']}", f"/v1/leases/{lock['lease']}/renew"):
        assert ask(guarded, two, "POST", path)[0] == 403 and ask(guarded, one, "POST", path)[0] == 200
    assert ask(guarded, two, "POST", f"/v1/leases/renew?ids={lock['lease']}")[2]["gone"]


@pytest.mark.parametrize("path, hold, end", [("/v1/locks/a", "owner=a", "release"), ("/v1/elections/a", "candidate=a", "resign")])
def test_what_a_connection_holds_is_ones_own(guarded, path, hold, end):
    one, two = (make_token(guarded, name, ("/locks/*", "read use"), ("/elections/*", "read use")) for name in ("one", "two"))
    stream = Stream(guarded.port, f"{path}/hold?{hold}", method="POST", headers=bearer(one))
    held = stream.event()["data"]
    shown = ask(guarded, two, "GET", path)[2]
    assert (shown.get("leader") or shown["holders"][0])["by"] == "one"
    assert ask(guarded, two, "POST", f"{path}/{end}?token={held['token']}")[0] == 403
    if end == "release":
        assert ask(guarded, two, "POST", f"/v1/locks/release?lease={held['lease']}&token={held['token']}")[0] == 403
    assert ask(guarded, one, "POST", f"{path}/{end}?token={held['token']}")[0] == 200
    stream.close()


def test_a_new_admin_token(guarded, tmp_path):
    token = make_token(guarded, "app", ("/kv/app", "read"))
    streams = [Stream(guarded.port, "/v1/watch?path=/kv/app", headers=bearer(each)) for each in (ADMIN, token)]
    assert all(stream.head()[0] == 200 for stream in streams)
    guarded.signal(signal.SIGHUP)
    until(lambda: "SIGHUP: reloaded" in guarded.log_text(), "the same token is no other")
    (tmp_path / "admin").write_text("another-admin-token")
    guarded.signal(signal.SIGHUP)
    events, clean = streams[0].rest()
    assert clean and events[-1]["type"] == "end"
    until(lambda: ask(guarded, "another-admin-token", "GET", "/v1/auth/me")[0] == 200, "it is taken")
    assert ask(guarded, ADMIN, "GET", "/v1/auth/me")[0] == 401
    assert ask(guarded, "another-admin-token", "PUT", "/v1/kv/app", "x")[0] == 201
    assert streams[1].event()["path"] == "/kv/app"  # it goes on
    for stream in streams:
        stream.close()


def test_a_replaced_admin_token_gets_nothing_by_waiting(guarded, tmp_path):
    new = "another-admin-token"
    with guarded.client() as claims, guarded.client() as polls:
        polls.send("GET", "/v1/wait?until=key:later:exists&wait=2m", headers=bearer(ADMIN))
        claims.send("POST", "/v1/queues/pay/claim?wait=2m", headers=bearer(ADMIN))
        until(lambda: ask(guarded, ADMIN, "GET", "/v1/queues/pay")[2].get("waiting_claims") == 1, "the claim waits")
        (tmp_path / "admin").write_text(new)
        guarded.signal(signal.SIGHUP)
        assert read_answer(polls.connection)[0] == 401
        until(lambda: ask(guarded, new, "PUT", "/v1/kv/later", "x")[0] < 300, "the new token is accepted")
        assert ask(guarded, new, "POST", "/v1/queues/pay/tasks?payload=1")[0] == 201
        assert read_answer(claims.connection)[0] == 401


@pytest.mark.timing
def test_on_expire_ends_with_an_admin_token_that_a_restart_replaces(guarded, tmp_path):
    def put_on_expire(token, key, ttl):
        put = {"op": "kv.put", "key": key, "value": ""}
        return ask(guarded, token, "POST", "/v1/leases", {"ttl": ttl, "on_expire": [put]})[2]["lease"]

    new = "another-admin-token"
    lease = put_on_expire(ADMIN, "planted", "3s")
    (tmp_path / "admin").write_text(new)
    assert guarded.stop() == 0
    guarded.start()
    shown = ask(guarded, new, "GET", f"/v1/leases/{lease}")[2]
    assert (shown["by"], shown["on_expire"]) == ("admin", [{"op": "kv.put", "path": "/kv/planted"}])
    put_on_expire(new, "cleaned", "500ms")
    assert ask(guarded, new, "GET", "/v1/wait?until=key:cleaned:exists&wait=1m")[0] == 200
    until(lambda: ask(guarded, new, "GET", f"/v1/leases/{lease}")[0] == 410, "the old lease expires")
    assert ask(guarded, new, "GET", "/v1/kv/planted")[0] == 404


def test_rotation_keeps_streams_holds_and_long_polls(guarded):
    old = make_token(guarded, "app", ("/locks/a", "read use"), ("/kv/app", "read"))
    hold = Stream(guarded.port, "/v1/locks/a/hold?owner=a", method="POST", headers=bearer(old))
    held = hold.event()["data"]
    watch = Stream(guarded.port, "/v1/watch?path=/kv/app", headers=bearer(old))
    assert watch.head()[0] == 200
    status, _, rotated = ask(guarded, ADMIN, "POST", "/v1/auth/tokens/app/rotate")
    assert status == 200 and rotated["grace_ends"]
    with guarded.client() as polls:
        polls.send("GET", "/v1/wait?until=key:app:exists&wait=2m", headers=bearer(old))
        until(lambda: "\ncoordd_requests_kept 1\n" in ask(guarded, ADMIN, "GET", "/metrics")[2], "the long poll waits")
        assert ask(guarded, rotated["token"], "GET", "/v1/auth/me")[2]["identity"] == "app"
        new = ask(guarded, ADMIN, "POST", "/v1/auth/tokens/app/rotate?grace=500ms")[2]["token"]
        until(lambda: ask(guarded, old, "GET", "/v1/auth/me")[0] == 401, "the grace period ends")
        assert ask(guarded, ADMIN, "PUT", "/v1/kv/app", "x")[0] == 201
        assert read_answer(polls.connection)[0] == 200
    assert watch.event()["path"] == "/kv/app"
    assert ask(guarded, new, "POST", f"/v1/locks/a/release?token={held['token']}")[0] == 200
    assert hold.event()["type"] == "released"
    assert ask(guarded, ADMIN, "DELETE", "/v1/auth/tokens/app")[0] == 204
    assert watch.rest()[0][-1]["type"] == "end"
    hold.close()
    watch.close()


def test_what_is_managed_is_noted(guarded):
    trace = "0af7651916cd43dd8448eb211c80319c"
    headers = {"traceparent": f"00-{trace}-b7ad6b7169203331-01", "Coord-Reason": "a drill"}
    status, answered, _ = ask(guarded, ADMIN, "DELETE", "/v1/kv?prefix=old/", **headers)
    assert status == 200 and answered["Coord-Request-Id"] == trace
    event = ask(guarded, ADMIN, "GET", "/v1/events?kind=action")[2]["events"][0]
    assert (event["operation"], event["path"], event["by"], event["address"], event["reason"], event["request"]) == (
        "kv.delete_prefix", "/kv/old/*", "admin", "127.0.0.1", "a drill", trace)
    assert f"request={trace}" in guarded.log_text()
    assert ask(guarded, ADMIN, "GET", "/v1/snapshot")[0] == 200

    def newest():
        return ask(guarded, ADMIN, "GET", "/v1/events?kind=action")[2]["events"][0]["operation"] == "backup.get"

    until(newest, "a backup is noted")


def test_it_stays_on_until_it_is_turned_off(own_node, tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    node = own_node("--admin-token-file", str(tmp_path / "admin"))
    assert node.stop() == 0
    node.flags = []
    node.start()
    assert node.request("GET", "/v1/locks")[0] == 401
    assert node.stop() == 0
    node.flags = ["--admin-token-file", str(tmp_path / "admin")]
    node.start()
    assert ask(node, ADMIN, "DELETE", "/v1/auth")[0] == 204
    assert node.request("GET", "/v1/locks")[0] == 200
