"""Members follow the start and the stop of their services."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import pytest

from tests.clients.driver import LONG, eventually, together
from tests.clients.members import join, lists, member, pick
from tests.clients.relay import PASS, response
from tests.support.node import Client


class Service(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(204)
        self.end_headers()


def test_callers_leave_an_instance_while_it_drains(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        old, _ = (t.c.hold("member", group=t.name, member=each, ttl=LONG) for each in ("old", "new"))
        found = t.client(t.urls[1:]).hold("discover", group=t.name)
        waiting = old.tell("drain", wait=LONG)
        lists(found, "new")
        assert member(t, "old")["state"] == "draining" and not waiting.seen("done", "error"), t.name
        old.tell("drain", wait=0.01).result()
        old.next("yield")
        old.finish().result()
        assert member(t, "old")["state"] == "left", t.name


def test_a_drained_member_does_not_join_again(everyone: Any) -> None:
    @everyone
    def _(t: Any) -> None:
        drained, _ = (t.c.hold("member", group=t.name, member=each, ttl=ttl) for each, ttl in (("m", 6), ("control", 12)))
        drained.tell("drain", wait=0.01).result()
        t.api("DELETE", "groups/{}?force=true")
        t.api("PUT", "groups/{}", {})
        members = eventually(lambda: t.api("GET", "groups/{}/members")["members"], f"{t.name} has a member again")
        assert [each["id"] for each in members] == ["control"], t.name
        drained.finish().result()


def test_a_service_starts_while_the_cluster_is_down(everyone: Any) -> None:
    def joins_later(t: Any) -> None:
        up = threading.Event()
        client = t.client([t.relay(lambda _: PASS if up.is_set() else response(503, "no_leader", True)).url])
        join(t, "m", address="previous:80")
        me = client.hold("member", group=t.name, member="m", address="next:80", ttl=LONG, join_later=True)
        found = client.hold("discover", group=t.name, read_later=True)
        me.tell("check").error("lost")
        assert (me.token, pick(found)["members"]) == (0, []), t.name
        up.set()
        eventually(lambda: member(t)["address"] == "next:80", f"{t.name} replaces its previous process")
        lists(found, "m")
        me.finish().result()
        eventually(lambda: member(t)["state"] == "left", f"{t.name} leaves")

    def stops_before_it_has_joined(t: Any) -> None:
        me = t.client([t.closed_port()]).hold("member", group=t.name, member="m", join_later=True)
        me.tell("drain", wait=0.01).result()
        me.finish().result()

    def is_rejected(t: Any) -> None:
        t.c.send("member", group=t.name, member="m", ttl=0.001, join_later=True).error("lost")
        t.c.send("member", group=t.name, member="m", join_later=True, rejoin=False).error("invalid")

    everyone(joins_later, stops_before_it_has_joined, is_rejected)


@pytest.mark.campaign
def test_a_rolling_deployment_loses_no_request(everyone: Any) -> None:
    """Follows the recipe in groups.md. The caller takes 0.1 s from its pick to its request."""
    @everyone
    def _(t: Any) -> None:
        def start() -> tuple[HTTPServer, Any]:
            server = HTTPServer(("127.0.0.1", 0), Service)
            threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
            t.stack.callback(stop, server)
            return server, t.c.hold("member", group=t.name, member=str(server.server_port), ttl=LONG)

        def stop(server: HTTPServer) -> None:
            server.shutdown()
            server.server_close()

        def deploy() -> None:
            try:
                for server, me in instances:
                    start()
                    me.tell("drain", wait=2).result()
                    stop(server)
                    me.finish().result()
            finally:
                deployed.set()

        def call() -> None:
            while not deployed.is_set():
                ports = set(pick(found, 20)["picks"])
                assert ports, t.name
                deployed.wait(0.1)
                for port in ports:
                    with Client(int(port)) as caller:
                        assert caller.request("GET", "/")[0] == 204

        instances, deployed = [start() for _ in range(3)], threading.Event()
        found = t.client(t.urls[1:]).hold("discover", group=t.name)
        together(deploy, call)
