"""Breakers, rate limits, counters, latches and run-once work over HTTP. tests/script/simple covers their rules in detail."""

from datetime import datetime

from tests.support.node import until


def call(client, method, path, body=None, status=200):
    got, _, response = client.request(method, f"/v1/{path}", body)
    assert got == status, response
    return response


def test_a_breaker_is_held_open_and_keeps_its_settings(client, name):
    path = f"breakers/{name}"
    call(client, "PUT", f"{path}?percent=10&open_for=1ms")
    held = call(client, "PATCH", f"{path}?turn=held_open")
    assert (held["state"], held["held"], held["percent"]) == ("open", True, 10)
    assert call(client, "PUT", path, held)["held"], "sending back what GET shows must not release it"
    assert call(client, "POST", f"{path}/ask", status=503)["code"] == "breaker_open"
    assert f'coordd_breaker_state{{breaker="{name}",state="open"}} 1' in str(client.request("GET", "/metrics")[2])
    closed = call(client, "PATCH", path, {"turn": "closed", "percent": None})
    assert (closed["state"], closed["held"], closed["percent"], closed["open_for_ms"]) == ("closed", False, 50, 1)


def test_a_breaker_opens_after_consecutive_failures(client, name):
    call(client, "PATCH", f"breakers/{name}?consecutive=2")
    assert [call(client, "POST", f"breakers/{name}/report?failed=1")["state"] for _ in range(2)] == ["closed", "open"]


def test_a_large_monthly_rate_limit_is_used_up_and_reset(client, name):
    take = f"limits/{name}/take?rate=1000000000000&per=30d&cost=1000000000000"
    assert call(client, "POST", take)["left"] == 0
    assert call(client, "POST", take, status=429)["retry_after_ms"] > 29 * 86400_000
    assert call(client, "POST", f"limits/{name}/reset")["left"] == 10**12
    call(client, "POST", take)


def test_a_counter_expires(client, name):
    assert call(client, "POST", f"counters/{name}/add?ttl=50ms")["expires"]
    until(lambda: call(client, "GET", f"counters/{name}")["revision"] == 0, "the counter has expired")


def test_a_long_poll_ends_when_a_latch_expires(client, name):
    revision = call(client, "PUT", f"latches/{name}?count=0&ttl=50ms")["revision"]
    latch = call(client, "GET", f"latches/{name}?since={revision}&wait=1m")
    assert (latch["open"], latch["revision"]) == (False, 0)


def test_once_reopens_at_the_end_of_its_period(client, name):
    period_s = 3000 * 86400
    begin = f"once/{name}/begin?period={period_s}s"
    token = call(client, "POST", begin, status=201)["token"]
    call(client, "POST", f"once/{name}/complete?token={token}")
    reopens = call(client, "POST", begin, status=409)["reopens"]
    assert datetime.fromisoformat(reopens.replace("Z", "+00:00")).timestamp() % period_s == 0
    assert "window" in call(client, "POST", f"{begin}&window=1h", status=422)["detail"]
