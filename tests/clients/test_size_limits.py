"""Every client library behind a proxy that limits the size of requests, and with errors that are too long for a node."""

from typing import Any

import pytest

from tests.clients.driver import LONG, eventually
from tests.clients.relay import LOSE, PASS, response

TOO_LARGE = b"HTTP/1.1 413 Request Entity Too Large\r\nContent-Length: 6\r\n\r\n<html>"
ARGS = {"text": "x" * 1000, "at": "2026-01-02T03:04:05.678Z", "id": "0f8fad5b-d9cb-469f-a165-70867728950e"}


def limited(t: Any, size: int = 4096, rejection: bytes = TOO_LARGE) -> Any:
    return t.relay(lambda request: rejection if len(request.body) > size else PASS)


def stored_error(t: Any, urls: list[str], message: str) -> str:
    id = t.api("POST", "queues/{}/tasks", {"payload": {"do": "fail", "message": message}, "max_attempts": 1})["id"]
    t.client(urls).send("work", queue=t.name, ttl=LONG)
    return str(eventually(lambda: t.task(id)["error"], f"{t.name} reports the error"))


def test_a_413_is_not_an_outage(everyone: Any) -> None:
    def a_single_request_fails_immediately(t: Any) -> None:
        relay = limited(t)
        t.client([relay.url]).send("put", key=t.name, value="x" * 5000).error("refused", "body_too_large")
        assert len(relay.requests) == 1

    def an_earlier_attempt_stays_unknown(t: Any) -> None:
        actions = [LOSE]
        relay = t.relay(lambda _: actions.pop() if actions else TOO_LARGE)
        t.client([relay.url]).send("put", key=t.name, value="x").error("unknown")

    def many_tasks_are_split(t: Any) -> None:
        c, arguments = t.client([limited(t).url]), [ARGS | {"count": str(number)} for number in range(13)]
        ids = c.do("submit", name=t.name, queue=t.name, arguments=arguments)
        assert ids == sorted(ids, key=int) and [t.task(id)["payload"]["args"]["count"] for id in ids] == list(range(13))
        c.send("submit", name=t.name, queue=t.name, arguments=[arguments[0] | {"text": "x" * 5000}] * 2).error("refused")
        assert t.api("GET", "queues/{}")["ready"] == 13

    def reports_are_split(t: Any) -> None:
        t.api("POST", "queues/{}/tasks", [{"payload": {"do": "complete", "size": 3000}}] * 8)
        t.client([limited(t).url]).send("work", queue=t.name, concurrency=8, ttl=LONG)
        eventually(lambda: t.api("GET", "queues/{}")["done"] == 8, f"{t.name} reports all results")

    everyone(a_single_request_fails_immediately, an_earlier_attempt_stays_unknown, many_tasks_are_split, reports_are_split)


@pytest.mark.timing
def test_renewals_are_split(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        locks = t.client([limited(t, 200).url]).hold("lock_many", prefix=t.name + "-", count=40, ttl=3)
        t.c.send("lock", name=t.name + "-39", wait=3.2).error("held")
        locks.finish().result()


def test_an_error_keeps_its_lines(everyone: Any) -> None:
    def whole(t: Any) -> None:
        message = "a line\n\t" * 500 + "the end"
        assert message in stored_error(t, t.urls, message), t.name

    def truncated(t: Any) -> None:
        error = stored_error(t, t.urls, "start\x01" + "ä\n" * 9000)
        assert "start ä\n" in error and 1024 < len(error.encode()) <= 16384, t.name

    everyone(whole, truncated)


@pytest.mark.parametrize("rejection", [TOO_LARGE, response(400, "bad_field")], ids=["too_large", "invalid"])
def test_a_rejected_error_is_shortened(everyone: Any, rejection: bytes) -> None:
    @everyone
    def _(t: Any) -> None:
        error = stored_error(t, [limited(t, 2000, rejection).url], "start " + "x" * 5000)
        assert "start x" in error and len(error.encode()) <= 1024, t.name
