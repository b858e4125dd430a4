"""Chunked request bodies must follow RFC 9112 exactly, so that a proxy and the node agree on where each request ends."""

import json
import socket

import pytest

CHUNKED = ["Transfer-Encoding: chunked"]
MALFORMED = {
    "bare LF after the size": b"2\nhi\r\n0\r\n\r\n",
    "bare LF after an extension": b"2;x\nhi\r\n0\r\n\r\n",
    "bare LF after the data": b"2\r\nhi\n0\r\n\r\n",
    "letters after the size": b"2xyz\r\nhi\r\n0\r\n\r\n",
    "two sizes": b"2 3\r\nhi\r\n0\r\n\r\n",
    "two CRs after the data": b"2\r\nhi\r\r\n0\r\n\r\n",
    "bare CR in an extension": b"2;x\ry\r\nhi\r\n0\r\n\r\n",
    "unterminated quoted string": b'2;a="\r\nhi\r\n0\r\n\r\n',
    "extension without a name": b"2;=a\r\nhi\r\n0\r\n\r\n",
    "bare LF after the last chunk": b"2\r\nhi\r\n0\n\r\n",
    "bare LF after a trailer": b"2\r\nhi\r\n0\r\nA: b\n\r\n",
    "bare LF at the end": b"2\r\nhi\r\n0\r\n\n",
    "a request as a trailer": b"2\r\nhi\r\n0\r\nGET /livez HTTP/1.1\r\n\r\n",
    "incomplete": b"ffff\n",
}
VALID = {
    "plain": b"1\r\nh\r\n01\r\ni\r\n0\r\n\r\n",
    "extensions": b'2 ;a = b; c="d \\"e;" ;f\r\nhi\r\n0;last\r\n\r\n',
    "padded size": b"2  \r\nhi\r\n0\r\n\r\n",
    "trailers": b"2\r\nhi\r\n0\r\nChecksum: 1\r\nOther:\r\n\r\n",
}


def put(key, body, *headers):
    lines = [f"PUT /v1/kv/{key} HTTP/1.1", "Host: localhost", *headers]
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


def assert_rejected(connection, client, key):
    reply = connection.reply()
    assert reply.status == 400, reply.body
    problem = json.loads(reply.body)
    assert problem["code"] == "bad_request" and "chunk" in problem["detail"]
    assert reply.headers["connection"] == "close" and not connection.pending and connection.closed()
    assert client.request("GET", f"/v1/kv/{key}")[0] == 404


@pytest.mark.parametrize("body", MALFORMED.values(), ids=MALFORMED)
def test_a_malformed_body_is_rejected(raw, client, name, body):
    connection = raw().send(put(name, body, *CHUNKED) + put(f"{name}-next", b"hi", "Content-Length: 2"))
    assert_rejected(connection, client, name)
    assert client.request("GET", f"/v1/kv/{name}-next")[0] == 404


@pytest.mark.parametrize("body", VALID.values(), ids=VALID)
def test_a_valid_body_is_accepted_byte_by_byte(raw, client, name, body):
    connection = raw()
    connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for byte in put(name, body, *CHUNKED):
        connection.send(bytes([byte]))
    assert connection.reply().status == 201
    assert connection.request("GET", f"/v1/kv/{name}", ["Accept: text/plain"]).reply().body.strip() == b"hi"


@pytest.mark.parametrize("body_waits", [False, True])
def test_a_malformed_body_is_rejected_after_100_continue(raw, client, name, body_waits):
    head, body = put(name, b"", *CHUNKED, "Expect: 100-continue"), MALFORMED["bare LF after the size"]
    connection = raw().send(head if body_waits else head + body)
    if body_waits:
        assert connection.more()
        connection.send(body)
    assert_rejected(connection, client, name)


def test_pipelined_requests_before_a_malformed_one_are_served(raw, client, name):
    lookalike = put("inner", MALFORMED["bare LF after the size"], *CHUNKED)
    before = [(put(f"{name}-1", lookalike, f"content-LENGTH: {len(lookalike)}"), 201),
              (b"\r\n" + put(f"{name}-2", b"%x\r\n%s\r\n0\r\n\r\n" % (len(lookalike), lookalike), *CHUNKED), 201),
              (b"GET /livez HTTP/1.1\nHost: localhost\n\n", 200),
              (b"OPTIONS * HTTP/1.1\r\nHost: localhost\r\n\r\n", 400)]
    last = put(name, MALFORMED["bare LF after the data"], "TRANSFER-encoding:Chunked")
    connection = raw().send(b"".join(request for request, _ in before) + last)
    assert [connection.reply().status for _ in before] == [status for _, status in before]
    assert_rejected(connection, client, name)


@pytest.mark.parametrize("headers", [["Content-Length: 0", "Content-Length: 99"], ["Content-Length: 99", *CHUNKED],
                                     ["Transfer-Encoding:", " chunked"], ["X: a", " Transfer-Encoding: chunked"]], ids=repr)
def test_an_ambiguous_head_closes_the_connection_even_if_it_is_too_large(raw, client, name, headers):
    end = b"0\r\n\r\n" if headers[-1] in CHUNKED else b""
    connection = raw().send(put("outer", end + put(name, b"hi", "Content-Length: 2"), "Large: " + "x" * 17000, *headers))
    reply = connection.reply()
    assert reply.status == 400 and reply.headers["connection"] == "close" and not connection.pending and connection.closed()
    assert client.request("GET", f"/v1/kv/{name}")[0] == 404
