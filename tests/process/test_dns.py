"""`coordd dns`, as dig and glibc see it."""

import contextlib
import signal
import socket
import struct

import pytest

from tests.clients.relay import PASS, Relay, first, response, stream
from tests.support.access import ADMIN, ask, make_token
from tests.support.client import ended
from tests.support.cluster import Cluster
from tests.support.dns import DOMAIN, Dns, endpoints, query
from tests.support.fake_servers import need_namespaces
from tests.support.node import Node, until


@pytest.fixture
def dns(node, tmp_path):
    with Dns(tmp_path, [node.port]) as server:
        yield server


def join(node, name, address, group="web", **fields):
    status, _, joined = node.request("PUT", f"/v1/groups/{group}/members/{name}", {"ttl": "10m", "address": address} | fields)
    assert status < 300, joined
    return joined["token"]


def test_records(node, dns):
    addresses = ["10.0.0.1:80", "10.0.0.1:80", "10.0.0.1:81", "10.0.0.2", "http://10.0.0.3", "", "a.example:82", "[fd00::1]:83"]
    for number, address in enumerate(addresses):
        join(node, number, address, weight=7)
    four, six = f"0a000001.addr.{DOMAIN}.", f"fd{1:030x}.addr.{DOMAIN}."
    services = [f"1 7 80 {four}", f"1 7 81 {four}", "1 7 82 a.example.", f"1 7 83 {six}"]
    for name in "web.group", "_http._tcp.web.group":
        assert dns.expect(name, services, "SRV").data("ADDITIONAL") == ["10.0.0.1", "fd00::1"]
    assert dns.expect("wEB.GRoup", ["10.0.0.1", "10.0.0.2"]).text.count("\nwEB.GRoup.") == 2
    assert dns.dig("web.group", "AAAA").data() == dns.dig(six, "AAAA").data() == ["fd00::1"]
    assert dns.dig(four, "+tcp").data() == ["10.0.0.1"]
    join(node, "a", "db.example:5432", "named")
    dns.expect("named.group", ["db.example."])
    dns.expect("_sql._tcp.named.group", ["1 100 5432 db.example."], "SRV")
    assert not dns.dig("_sql._tcp.named.group").data()


def test_the_cluster_selects_the_members_of_a_group_and_of_each_tag(node, dns):
    token = join(node, "a", "10.0.0.1:80", tags=["blue"])
    join(node, "starting", "10.0.0.3:80", tags=["blue"], initial_health="fail")
    join(node, "standby", "10.0.0.2:80", tags=["blue", "spare"], weight=0)
    dns.expect("spare.web.group", ["10.0.0.2"])
    assert dns.dig("web.group").data() == dns.dig("blue.web.group").data() == ["10.0.0.1"]
    node.request("POST", f"/v1/groups/web/members/a/drain?token={token}")
    dns.expect("web.group", ["10.0.0.2"])
    dns.expect("blue.web.group", ["10.0.0.2"])
    join(node, "standby", "10.0.0.2:80")
    dns.expect("spare.web.group", status="NXDOMAIN")


@pytest.mark.parametrize("group, name", [("web", "web"), ("prod%2Fmembers%2Fa", "prod/members/a"), ("API.v2", "api.v2")])
def test_a_group_is_created_and_deleted(node, dns, group, name):
    dns.expect(f"{name}.group", status="NXDOMAIN")
    node.request("PUT", f"/v1/groups/{group}")
    dns.expect(f"{name}.group")
    token = join(node, "a", "10.0.0.1:80", group, tags=["blue", "x" * 64])
    dns.expect(f"blue.{name}.group", ["10.0.0.1"])
    node.request("DELETE", f"/v1/groups/{group}/members/a?token={token}")
    dns.expect(f"{name}.group")
    assert node.request("DELETE", f"/v1/groups/{group}")[0] < 300
    dns.expect(f"{name}.group", status="NXDOMAIN")


def test_negative_responses_and_edns(node, dns):
    join(node, "a", "10.0.0.1:80", "web.eu")
    dns.expect("web.eu.group", ["10.0.0.1"])
    empty = ["web.eu.group AAAA", "web.eu.group TXT", "eu.group", "group", "addr", "_tcp.web.eu.group", f"{DOMAIN}."]
    for status, questions in ("NOERROR", empty), ("NXDOMAIN", ["e.group", "red.web.eu.group", "other", "0a00000g.addr"]):
        for question in questions:
            reply = dns.dig(*question.split())
            assert (reply.status, reply.flags, reply.data()) == (status, ["qr", "aa", "rd"], []), reply.text
            assert "hostmaster" in reply.data("AUTHORITY")[0]
    assert dns.dig("example.com.").status == dns.dig(f"x{DOMAIN}.").status == dns.dig("group", "CH").status == "REFUSED"
    assert dns.dig("group", "+opcode=update").status == "NOTIMP"
    assert dns.dig("group", "+edns=1", "+noednsnegotiation").status == "BADVERS"
    assert "version: 0, flags: do; udp: 1232" in dns.dig("group", "+dnssec", "+ednsopt=100", "+ednsflags=0x40").text
    assert "EDNS" not in dns.dig("group", "+noedns").text


def test_a_large_group_is_paged_and_truncated(node, tmp_path):
    addresses = [f"10.0.{number // 256}.{number % 256}" for number in range(1400)]
    for address in addresses:
        join(node, address, f"{address}:80")
    with Dns(tmp_path, [node.port]) as dns:
        assert "(TCP)" in dns.expect("web.group", addresses).text
        for option, count in ("+noedns", 29), ("+bufsize=100", 28), ("+bufsize=4096", 73):
            reply = dns.dig("web.group", "+ignore", option)
            assert "tc" in reply.flags and len(reply.data()) == count
        reply = dns.dig("web.group", "SRV")
        assert "tc" not in reply.flags and 1300 < len(set(reply.data())) < 1400


def test_stalled_connections_do_not_block_pipelined_queries(dns):
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", dns.port), 60))
            connection.sendall(b"\0")
        messages = [query("group", number) for number in range(50)]
        connection.sendall(b"".join(struct.pack("!H", len(message)) + message for message in messages)[1:])
        connection.shutdown(socket.SHUT_WR)
        stream = stack.enter_context(connection.makefile("rb"))
        for message in messages:
            assert stream.read(int.from_bytes(stream.read(2), "big"))[:2] == message[:2]
        assert stream.read() == b""


def test_without_a_quorum_groups_remain_and_leaders_do_not(tmp_path):
    with Cluster(tmp_path) as cluster, Dns(tmp_path, [cluster.ports["n1"]]) as dns:
        node = cluster["n1"]
        join(node, "a", "10.0.0.1:80")
        token = node.request("POST", "/v1/elections/db/campaign?candidate=a&value=10.0.0.2:5432&ttl=1h")[2]["token"]
        dns.expect("web.group", ["10.0.0.1"])
        dns.expect("db.leader", ["10.0.0.2"])
        cluster.kill9("n2", "n3")
        dns.expect("db.leader", status="SERVFAIL")
        cluster.kill9("n1")
        assert dns.dig("web.group").data() == ["10.0.0.1"]
        with Dns(tmp_path, [node.port]) as late:
            assert late.dig("web.group").status == "SERVFAIL"
            cluster.start()
            late.expect("web.group", ["10.0.0.1"])
        join(node, "a", "10.0.0.3:80")
        dns.expect("web.group", ["10.0.0.3"])
        dns.expect("db.leader", ["10.0.0.2"])
        node.request("POST", f"/v1/elections/db/proclaim?token={token}&value=10.0.0.4")
        dns.expect("db.leader", ["10.0.0.4"])
        node.request("POST", f"/v1/elections/db/resign?token={token}")
        dns.expect("db.leader")


def test_unusual_json_of_one_object_does_not_hide_the_others(node, dns):
    unusual = {"\0": 10 ** 30}
    for name, value in ("a", unusual), ("b", "10.0.0.2"):
        node.request("POST", f"/v1/elections/{name}/campaign", {"candidate": "a", "ttl": "1h", "value": value})
    join(node, "a", "10.0.0.1:80", meta=unusual)
    dns.expect("b.leader", ["10.0.0.2"])
    dns.expect("web.group", ["10.0.0.1"])


def test_it_serves_only_what_its_token_may_read(tmp_path, run):
    (tmp_path / "admin").write_text(ADMIN)
    with Node(tmp_path, "--admin-token-file", str(tmp_path / "admin")) as node:
        (tmp_path / "token").write_text(make_token(node, "dns", ("/groups/web", "read")))
        with Dns(tmp_path, [node.port], "--token-file", tmp_path / "token", "--domain", "Example.Test.") as dns:
            dns.expect("web.group.example.test.", status="NXDOMAIN")
            for group in "secret", "web":
                ask(node, ADMIN, "PUT", f"/v1/groups/{group}/members/a?ttl=10m&address=10.0.0.1:80")
            dns.expect("web.group.example.test.", ["10.0.0.1"])
            assert dns.dig("secret.group.example.test.").status == "NXDOMAIN"
        assert run("dns", "--listen", f"127.0.0.1:{dns.port}", *endpoints(node.port))[0] == 4


def test_it_follows_changes_of_its_permissions(tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    with Node(tmp_path, "--admin-token-file", str(tmp_path / "admin")) as node:
        for name in "old", "new":
            ask(node, ADMIN, "PUT", f"/v1/groups/{name}/members/a?ttl=10m&address=10.0.0.1")
            ask(node, ADMIN, "POST", f"/v1/elections/{name}/campaign?candidate=a&ttl=10m&value=10.0.0.1")
        (tmp_path / "token").write_text(make_token(node, "dns", ("/groups/old", "read"), ("/elections/old", "read")))
        with Dns(tmp_path, [node.port], "--token-file", tmp_path / "token") as dns:
            for shown, hidden in ("old", "new"), ("new", "old"):
                rules = [{"path": f"/{kind}/{shown}", "may": ["read"]} for kind in ("groups", "elections")]
                ask(node, ADMIN, "PUT", "/v1/auth/policies/dns", {"rules": rules})
                for zone in "group", "leader":
                    dns.expect(f"{shown}.{zone}", ["10.0.0.1"])
                    dns.expect(f"{hidden}.{zone}", status="NXDOMAIN")
            ask(node, ADMIN, "PUT", "/v1/auth/policies/dns", {"rules": rules[1:]})
            dns.expect("new.group", status="NXDOMAIN")
            until(lambda: "groups: dns may not read" in dns.log.read_text(), "the log names the cause", pause_s=0.05)


def test_it_finds_changes_that_its_watch_does_not_report(node, tmp_path):
    def silent_watch(request):
        if "/discover" in request.target:
            return response(404, "not_found", headers="")
        return stream({"type": "bookmark"}) if "/watch" in request.target else PASS

    with Relay(node.port, silent_watch) as relay, Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
        for address in "10.0.0.1", "10.0.0.2":
            join(node, "a", address, tags=["blue"])
            dns.expect("blue.web.group", [address])


def test_it_leaves_a_silent_stream_and_resumes_without_listing_members(node, tmp_path):
    with Relay(node.port, first(stream({"type": "bookmark"}), "/discover")) as relay:
        with Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
            join(node, "a", "10.0.0.1", tags=["blue"])
            dns.expect("blue.web.group", ["10.0.0.1"])
            relay.disconnect()
            join(node, "b", "10.0.0.2")
            dns.expect("web.group", ["10.0.0.1", "10.0.0.2"])
            assert not relay.matching("/members") and not relay.matching("/discover")[-1].target.endswith("since=0")


def test_it_changes_its_feed_with_the_version_of_the_cluster(node, tmp_path):
    with Relay(node.port) as relay, Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
        for number in range(3):
            relay.rule = lambda _: response(503, "no_leader", True)
            relay.disconnect()
            node.request("DELETE", f"/v1/groups/g{number - 1}?force=true")
            join(node, "a", "10.0.0.1", f"g{number}", tags=["blue"])
            relay.rule = first(response(409, "cluster_level") if number == 1 else PASS, "/discover")
            dns.expect(f"blue.g{number}.group", ["10.0.0.1"])
            dns.expect(f"g{number - 1}.group", status="NXDOMAIN")
        assert relay.matching("/watch")


def test_it_uses_the_watch_if_only_the_stream_is_unavailable(node, tmp_path):
    join(node, "a", "10.0.0.1")
    with Relay(node.port, lambda request: response(503, "", headers="") if "/discover" in request.target else PASS) as relay:
        with Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
            dns.expect("web.group", ["10.0.0.1"])


def test_it_discards_the_members_of_a_replaced_cluster(node, tmp_path):
    (tmp_path / "new").mkdir()
    with Node(tmp_path / "new") as new, Relay(node.port) as relay, Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
        revision = join(node, "old", "10.0.0.1")
        dns.expect("web.group", ["10.0.0.1"])
        relay.rule = lambda _: response(503, "no_leader", True)
        relay.port = new.port
        relay.disconnect()
        while join(new, "new", "10.0.0.2") < revision + 20:
            pass
        until(lambda: any(each.target.endswith("since=0") for each in relay.matching("/discover")[1:]), "it requests a new list")
        relay.rule = lambda _: PASS
        dns.expect("web.group", ["10.0.0.2"])


def test_invalid_options(client, dns):
    for option in "--listen=7453", "--listen=127.0.0.1:99999", f"--listen=127.0.0.1:{dns.port}", "--domain=", "--domain=a..b":
        code, _, said = ended(client("dns", option))
        assert code == 2 and option.partition("=")[0] in said


@pytest.mark.parametrize("listen", [":53", "0.0.0.0:53"])
def test_glibc(client, tmp_path, listen):
    """The network has only a loopback interface. glibc accepts a response only from the address that it has queried."""
    need_namespaces("--net", "--mount")
    (tmp_path / "resolv.conf").write_text(f"nameserver 127.0.0.53\nsearch leader.{DOMAIN} group.{DOMAIN}\n")
    script = """
        ip link set lo up && mount --bind resolv.conf /etc/resolv.conf || exit
        "$COORDD" dns --listen "$0" --endpoints "unix:$PWD/socket" &
        for _ in $(seq 300); do getent ahosts web && break; sleep 0.2; done
        kill $!"""
    with Node(tmp_path / "other", "--listen", f"127.0.0.1:0,unix:{tmp_path}/socket") as node:
        addresses = {f"10.0.0.{number}" for number in range(40)}  # These need TCP.
        for number, address in enumerate([*addresses, "[fd00::1]"]):
            join(node, number, address)
        _, output, said = ended(client("--net", "--mount", "sh", "-c", script, listen, program="unshare"))
    assert {line.split()[0] for line in output.splitlines()} == addresses | {"fd00::1"}, said


def elect(node, name, value):
    return node.request("POST", f"/v1/elections/{name}/campaign", {"candidate": "a", "ttl": "1h", "value": value})[2]["token"]


@pytest.mark.parametrize("watch", [PASS, stream({"type": "bookmark"}), response(403, "forbidden")],
                         ids=["works", "silent", "rejected"])
def test_changes_of_leaders_need_a_list_only_without_a_watch(node, tmp_path, watch):
    """With many elections, the periodic list is rare."""
    token = [elect(node, f"e%2F{number}", "10.0.0.1") for number in range(200)][0]
    with Relay(node.port, lambda request: watch if "/watch" in request.target else PASS) as relay:
        with Dns(tmp_path, [relay.url.rpartition(":")[2]]) as dns:
            dns.expect("e/0.leader", ["10.0.0.1"])
            for number in range(15 if watch == PASS else 1):
                node.request("POST", f"/v1/elections/e%2F0/proclaim?token={token}&value=10.0.1.{number}")
                dns.expect("e/0.leader", [f"10.0.1.{number}"])
            node.request("POST", f"/v1/elections/e%2F0/resign?token={token}")
            dns.expect("e/0.leader")
            assert len(relay.matching("/elections?limit=1000")) < 8


def test_sighup_does_not_end_it(node, dns):
    dns.process.send_signal(signal.SIGHUP)
    join(node, "a", "10.0.0.1")
    dns.expect("web.group", ["10.0.0.1"])
