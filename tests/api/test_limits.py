"""Many clients and large requests: what there is no room for is told so at once, and others are served meanwhile."""

import contextlib
import json
import os
import re
import resource
import socket
import time

import pytest

from conftest import Raw
from tests.support.node import until

TAKE = "/v1/things/now/take"


def figure(client, name):
    text = client.request("GET", "/metrics").reply().body.decode()
    return int(re.search(rf"^coordd_{re.escape(name)} (\d+)$", text, re.M).group(1))


def refused(reply, detail):
    problem = json.loads(reply.body)
    assert (reply.status, problem["code"], problem["retryable"]) == (503, "overloaded", True), reply.body
    assert reply.headers["retry-after"] == "1" and detail in problem["detail"]
    return problem


# --- connections


def open_many(port, count):
    """So many connections, once nobody else has one: who asked whether the node is ready may not have left it yet."""
    first = Raw(port)
    until(lambda: figure(first, "http_connections") == 1, "the others have left")
    crowd = [first] + [Raw(port) for _ in range(count - 1)]
    for each in crowd:  # Several threads accept connections, so a later one could otherwise take the place of this one.
        assert each.request("GET", "/version").reply().status == 200
    return crowd


def waiting(port, count):
    """So many clients that wait for a lock which somebody holds."""
    crowd = open_many(port, count)
    grant = json.loads(crowd[0].request("POST", "/v1/locks/hot/acquire?ttl=10m").reply().body)
    for each in crowd:
        each.request("POST", "/v1/locks/hot/acquire?wait=10m")
    return grant, crowd


def test_health_pages_and_renewals_are_served_beyond_all_connections(own_node):
    node = own_node("--connections-max", "8")
    grant, crowd = waiting(node.port, 8)
    with Raw(node.port) as probe:
        until(lambda: figure(probe, "http_requests_waiting") == 8, "all wait")
        for path in ("/livez", "/readyz", "/healthz", "/metrics", "/v1/cluster"):
            assert probe.request("GET", path).reply().status == 200, path
        assert probe.request("POST", f"/v1/locks/hot/renew?token={grant['token']}").reply().status == 200
        for method, path in (("POST", "/v1/locks/other/acquire"), ("GET", "/v1/locks/hot"), ("GET", "/version"),
                             ("GET", "/nothing")):
            with Raw(node.port) as late:
                reply = late.request(method, path).reply()
                assert refused(reply, "too many connections to this node are open")["limit"] == 8
                assert reply.headers["connection"] == "close" and late.closed()
        assert figure(probe, 'http_refused_total{limit="connections_max"}') == 4
        crowd.pop().close()
        until(lambda: figure(probe, "http_requests_waiting") == 7, "one has left")
        assert probe.request("GET", "/version").reply().status == 200, "there is room for the connection that was a spare one"
    until(lambda: "connections_max=4" in node.log_text(), "the log tells of it")


def test_a_crowd_can_renew_at_a_node_that_is_full_of_waits(own_node):
    """After a failover, all clients connect before the first has finished its handshake."""
    node = own_node("--connections-max", "64")
    grant, crowd = waiting(node.port, 64)
    holders = [Raw(node.port) for _ in range(150)]
    for holder in reversed(holders):
        assert holder.request("POST", f"/v1/locks/hot/renew?token={grant['token']}").reply().status == 200
    for each in crowd + holders:
        each.close()


def test_requests_of_the_lowest_priority_leave_connections_for_others(own_node):
    node = own_node("--connections-max", "16")
    crowd = open_many(node.port, 14)
    assert crowd[0].request("GET", "/v1/locks", ["Priority: u=7"]).reply().status == 200
    with Raw(node.port) as late:
        assert late.request("GET", "/v1/locks", ["Priority: u=1"]).reply().status == 200
        refused(late.request("GET", "/v1/locks", ["Priority: u=7"]).reply(), "too many connections to this node are open")
        assert late.closed()


def is_served(client):
    with contextlib.suppress(EOFError, BrokenPipeError, ConnectionResetError):
        return client.request("GET", "/version").reply().status == 200
    return False


@pytest.mark.campaign
def test_connections_that_are_not_used_make_room(own_node):
    node = own_node("--connections-max", "8")
    kept = open_many(node.port, 8)
    with Raw(node.port) as late:
        refused(late.request("GET", "/version").reply(), "too many connections to this node are open")

    def has_room():
        assert is_served(kept[0])
        with Raw(node.port) as late:
            return is_served(late)

    until(has_room, "one that was not used for 10 s makes way", pause_s=0.1)
    assert [is_served(each) for each in kept].count(False) == 1 and is_served(kept[0])


def test_silent_clients_do_not_hide_the_health_page(own_node):
    node = own_node("--connections-max", "8")

    def served_beside_them():
        """Not because their 10 s were over."""
        begin = time.monotonic()
        silent = [Raw(node.port) for _ in range(300)]
        for _ in range(20):
            with Raw(node.port) as probe:
                assert probe.request("GET", "/livez").reply().status == 200
        for each in silent:
            each.close()
        return time.monotonic() - begin < 9

    until(served_beside_them, "the page is there while they are", 120)


def test_an_address_has_a_limit_when_one_is_given(own_node):
    node = own_node("--connections-per-address", "4", "--api-threads", "2")
    _, crowd = waiting(node.port, 4)
    with Raw(node.port) as probe:
        until(lambda: figure(probe, "http_requests_waiting") == 4, "all wait")
        with Raw(node.port) as late:
            reply = late.request("POST", "/v1/locks/other/acquire").reply()
            assert refused(reply, "from your address")["limit"] == 4
            assert late.closed()
        crowd.pop().close()
        until(lambda: figure(probe, "http_requests_waiting") == 3, "one has left")

    def is_granted():  # The thread that served the client may not have released its place yet.
        with Raw(node.port) as late:
            return late.request("POST", "/v1/locks/other/acquire").reply().status == 201

    until(is_granted, "a new connection gets the free place")


def test_one_address_may_take_all_connections_of_all_threads(own_node):
    node = own_node("--connections-max", "16", "--api-threads", "4")
    crowd = open_many(node.port, 16)
    assert figure(crowd[0], "http_connections") == 16


# --- bytes in flight


def begun(port, size, sent):
    """A client that has sent so much of its body."""
    return Raw(port).request("POST", TAKE, [f"Content-Length: {size}"]).send(b" " * sent)


@pytest.mark.parametrize("threads", [1, 3])
def test_unfinished_bodies_have_a_limit(fake, threads):
    edge = fake(threads, 4096, 2_000_000)
    with Raw(edge.port) as probe:
        early = begun(edge.port, 900_000, 20_000)
        until(lambda: 20_000 < figure(probe, "http_bytes_in_flight") < 21_000, "only what has arrived is counted")
        half = [begun(edge.port, 900_000, 800_000) for _ in range(2)]
        until(lambda: figure(probe, "http_bytes_in_flight") > 1_620_000, "they are counted")
        reply = early.send(b" " * 800_000).reply()
        refused(reply, "too many large requests")
        assert early.closed() and reply.headers["coord-node"] and reply.headers["connection"] == "close"
        large = Raw(edge.port).request("POST", TAKE, body=b"{}" + b" " * 900_000)
        refused(large.reply(), "too many large requests")
        assert large.closed()
        refused(begun(edge.port, 900_000, 0).reply(), "too many large requests")
        assert probe.request("POST", TAKE, body=b"{}" + b" " * 10_000).reply().status == 201, "small ones are served"
        for each in half:
            assert each.send(b" " * 99_998 + b"{}").reply().status == 201, "the rest fits"
        until(lambda: figure(probe, "http_bytes_in_flight") == 0, "they are answered")
        assert Raw(edge.port).request("POST", TAKE, body=b"{}" + b" " * 900_000).reply().status == 201
        assert figure(probe, 'http_refused_total{limit="bytes_in_flight"}') == 3


def test_chunked_bodies_are_counted_as_they_grow(fake):
    edge = fake(1, 4096, 1_000_000)
    chunk = b"186a0\r\n" + b" " * 100_000 + b"\r\n"
    with Raw(edge.port) as probe:
        first = Raw(edge.port).request("POST", TAKE, ["Transfer-Encoding: chunked"]).send(chunk * 7)
        until(lambda: figure(probe, "http_bytes_in_flight") >= 700_000, "they are counted")
        second = Raw(edge.port).request("POST", TAKE, ["Transfer-Encoding: chunked"]).send(chunk * 7)
        refused(second.reply(), "too many large requests")
        assert first.send(b"2\r\n{}\r\n0\r\n\r\n").reply().status == 201
        until(lambda: figure(probe, "http_bytes_in_flight") == 0, "nothing is left")


def test_a_client_that_breaks_off_gives_its_room_back(fake):
    edge = fake(1, 4096, 1_000_000)
    with Raw(edge.port) as probe:
        leaving = [begun(edge.port, 450_000, 300_000) for _ in range(2)]
        until(lambda: figure(probe, "http_bytes_in_flight") > 600_000, "they are counted")
        leaving[0].close()
        leaving[1].reset()
        until(lambda: figure(probe, "http_bytes_in_flight") == 0, "nothing is left")


def rss(edge):
    with open(f"/proc/{edge.process.pid}/statm", encoding="utf-8") as file:
        return int(file.read().split()[1]) * resource.getpagesize()


@pytest.mark.skipif(bool(os.environ.get("TEST_SANITIZE")), reason="sanitizers keep what was freed")
def test_memory_of_a_crowd_that_breaks_off_goes_back_with_it(fake):
    """The allocator would keep it, and to give back much at a time stops everybody."""
    edge = fake(1, 4096, 200_000_000)
    stay = []
    for _ in range(2):  # from the first crowd the allocator learns to keep what the second one had
        crowd = []
        for _ in range(100):
            crowd.append(begun(edge.port, 1_000_000, 900_000))
            stay.append(Raw(edge.port))
            assert stay[-1].request("GET", "/version").reply().status == 200
        until(lambda: rss(edge) > 90_000_000, "all is read")
        for each in crowd:
            each.close()
        until(lambda: rss(edge) < 40_000_000, "it is given back")


@pytest.mark.skipif("thread" in os.environ.get("TEST_SANITIZE", ""), reason="large answers take longer there than clients may")
def test_requests_sent_early_are_counted_each_for_itself(fake):
    """What the one before them had, answer included, is over when they begin, whole or in part."""
    edge = fake(1, 4096, 12_000_000)
    get = "GET /v1/things/now-large HTTP/1.1\r\nHost: localhost\r\n\r\n"
    with Raw(edge.port) as connection:
        connection.send(8 * get + get[:30])
        assert [connection.reply().status for _ in range(8)] == [201] * 8
        with Raw(edge.port) as probe:
            until(lambda: figure(probe, "http_bytes_in_flight") == 0, "what is left is the beginning of a request")
        assert connection.send(get[30:]).reply().status == 201


def test_a_large_request_sent_early_needs_room_of_its_own(fake):
    """It begins when the one before it is answered, and what others may send just then says nothing about it."""
    edge = fake(1, 4096, 2_000_000)
    with Raw(edge.port) as early, Raw(edge.port) as probe:
        early.send("POST /v1/things/kept/take HTTP/1.1\r\nHost: localhost\r\n\r\n"
                   f"POST {TAKE} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 900000\r\n\r\n")
        edge.line("call kept")
        half = [begun(edge.port, 900_000, 800_000) for _ in range(2)]
        until(lambda: figure(probe, "http_bytes_in_flight") > 1_600_000, "they are counted")
        half[0].send(b" ")
        edge.tell("answer")
        assert early.reply().status == 201
        refused(early.reply(), "too many large requests")


def test_a_request_that_is_being_sent_when_the_node_stops_is_answered(fake):
    edge = fake()
    with Raw(edge.port) as idle, Raw(edge.port) as probe:
        assert idle.request("GET", "/version").reply().status == 200
        half = begun(edge.port, 300_000, 100_000)
        until(lambda: figure(probe, "http_bytes_in_flight") > 100_000, "it has begun")
        edge.tell("stop 20000")
        assert idle.closed(), "who sends nothing is not waited for"
        reply = half.send(b" " * 200_000).reply()
        assert (reply.status, json.loads(reply.body)["code"]) == (503, "shutting_down")
        assert half.closed()
        edge.line("done")
        assert edge.process.wait(120) == 0


@pytest.mark.skipif("thread" in os.environ.get("TEST_SANITIZE", ""), reason="large answers take longer there than clients may")
def test_answers_that_nobody_reads_have_a_limit(fake):
    """Beyond it queries are refused, but a write still gets its response."""
    edge = fake(1, 4096, 6_000_000)
    with Raw(edge.port) as probe:
        silent = []

        def full():
            silent.append(Raw(edge.port, receive_buffer=4096).request("GET", "/v1/things/now-large"))
            return figure(probe, 'http_refused_total{limit="bytes_in_flight"}') > 0

        until(full, "some are refused")
        refused(Raw(edge.port).request("GET", "/v1/things/now-large").reply(), "large responses")
        reply = Raw(edge.port).request("POST", "/v1/things/now-large/take").reply()
        assert reply.status == 201 and len(reply.body) > 5_000_000
        assert probe.request("GET", "/v1/things/now").reply().status == 201, "small ones are served"
        for each in silent:
            each.close()
        until(lambda: figure(probe, "http_bytes_in_flight") == 0, "nothing is left")
        assert len(Raw(edge.port).request("GET", "/v1/things/now-large").reply().body) > 5_000_000


@pytest.mark.timing
def test_what_follows_a_large_request_does_not_wait(own_node):
    """On a node that nothing else wakes: before an answer that comes after 50 s."""
    node = own_node()
    node.request("POST", "/v1/locks/held/acquire?ttl=10m")
    with Raw(node.port) as late, Raw(node.port) as connection:
        late.request("POST", "/v1/locks/held/acquire?wait=50s")
        put = f"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n{'x' * 100_000}"
        connection.send(2 * put)
        assert [connection.reply().status, connection.reply().status] == [201, 200]
        connection.send(put).socket.shutdown(socket.SHUT_WR)
        assert connection.reply().status == 200 and connection.closed()
        late.socket.setblocking(False)
        with pytest.raises(BlockingIOError):
            late.more()


@pytest.mark.skipif(bool(os.environ.get("TEST_SANITIZE")), reason="each takes longer there than others wait")
@pytest.mark.parametrize("how", ["stale", "linearizable"])
def test_large_reads_wait_for_each_other(own_node, how):
    node = own_node()
    with node.client() as client:
        for number in range(8):
            client.request("PUT", f"/v1/kv/{number}", "x" * 900_000)

    def all_answered():
        """At once, or when the machine has time for them."""
        crowd = [Raw(node.port).request("GET", f"/v1/kv?limit=1000&consistency={how}") for _ in range(14)]
        return [each.reply().status for each in crowd] == [200] * len(crowd)

    until(all_answered, "none is refused for the others")
