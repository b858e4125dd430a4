"""Checks the Python library's retries and waits against the shared test vectors, and its parser of wrapped responses."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.support.python_library import coordd

retry, pauses, wire = coordd._retry, coordd._pauses, coordd._wire
LINES = [line for line in Path(__file__).with_name("retry_vectors.txt").read_text().splitlines() if line and line[0] != "#"]
STATELESS, *CASES = "\n".join(LINES).split("\ncase ")
INNER = b"HTTP/1.1 423 Locked\r\nCoord-Node: n1\r\nCoord-Echo: e1\r\nContent-Length: 3\r\n\r\n{}\n"
OUTER = b"HTTP/1.1 200 OK\r\nCoord-Node: n1\r\nCoord-Echo: e1\r\nCoord-Keepalive-Ms: 4500\r\nCoord-Sandbox: outer\r\n"


def response(status: str, headers: str = "", body: str = "") -> Any:
    parsed = wire.Response()
    parsed.feed(f"HTTP/1.1 {status} X\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode())
    return parsed


def verdict(outcome: Any) -> str:
    try:
        setback = retry.interpret(outcome)
    except (coordd.Held, coordd.Refused) as error:
        return type(error).__name__.lower()
    return ",".join(["retry", *(word for word in ("doubtful", "stay", "full") if getattr(setback, word))])


def extremes(pause: Any, *arguments: float) -> list[str]:
    return [str(round(1000 * pause(*arguments, draw))) for draw in (0, 1)]


@pytest.mark.parametrize("line", STATELESS.splitlines())
def test_verdicts_and_pauses(line: str) -> None:
    match line.split():
        case "failure", sent, expected:
            assert verdict(retry.Failure(OSError(), sent == "1")) == expected
        case "foreign", status, expected:
            assert verdict(response(status)) == expected
        case "problem", status, code, retryable, expected:
            body = json.dumps({"status": int(status), "code": code, "retryable": retryable == "1"})
            assert verdict(response(status, "Coord-Node: n1\r\n", body)) == expected
        case "backoff", failures, nodes, *bounds:
            assert extremes(pauses.backoff, int(failures), int(nodes)) == bounds
        case "stagger", lasted, left, *bounds:
            assert extremes(pauses.stagger, int(lasted) / 1000, int(left) / 1000) == bounds
        case "search", nodes, left, *bounds:
            assert extremes(pauses.search, int(nodes), int(left) / 1000) == bounds
        case _:
            pytest.fail("unknown command")


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.split()[0])
def test_keepalives(case: str) -> None:
    known = coordd._keepalives.Keepalives()
    for line in case.splitlines()[1:]:
        match line.split():
            case "response", echoed:
                known.responded(echoed == "1")
            case "silent", head, new, time:
                known.silent(head == "1", new == "1", int(time) / 1000)
            case "reuses", idle, time, expected:
                assert known.reuses(int(idle) / 1000, int(time) / 1000) == (expected == "1"), line
            case "allows", *times, expected:
                allowed = known.allows(*(int(each) / 1000 for each in times))
                assert ("probe" if allowed is None else str(round(1000 * allowed))) == expected, line
            case _:
                pytest.fail(f"unknown command: {line}")


def wrapped(framing: str, inner: bytes) -> list[bytes]:
    """Returns what the reads of a connection deliver, one byte at a time."""
    body = b"\n\n" + inner
    rest = {"chunked": b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%b\r\n0\r\n\r\n" % (len(body), body),
            "length": b"Content-Length: %d\r\n\r\n%b" % (len(body), body), "close": b"\r\n" + body}[framing]
    return [bytes([byte]) for byte in OUTER + rest] + [b""] * (framing == "close")


@pytest.mark.parametrize("framing", ["chunked", "length", "close"])
def test_only_the_inner_response_of_a_wait_counts(framing: str) -> None:
    parsed = wire.Response("e1")
    for data in wrapped(framing, INNER):
        assert not parsed.complete
        parsed.feed(data)
    assert (parsed.complete, parsed.status, parsed.body, parsed.interval) == (True, 423, b"{}\n", 4.5)
    assert parsed.echoed and not parsed.from_sandbox and parsed.reusable == (framing != "close")


@pytest.mark.parametrize("framing", ["chunked", "length", "close"])
@pytest.mark.parametrize("inner", [b"", INNER[:20], INNER[:-1], b"{}", INNER.replace(b"e1", b"e2"),
                                   INNER.replace(b"Content-Length: 3\r\n", b""), OUTER + b"Content-Length: 0\r\n\r\n"])
def test_the_outer_response_is_never_a_success(framing: str, inner: bytes) -> None:
    parsed = wire.Response("e1")
    with pytest.raises(ConnectionError):
        for data in wrapped(framing, inner):
            parsed.feed(data)
