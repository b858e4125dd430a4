"""What the executable jars of the applications must do."""

import json
import re
import subprocess
import time
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.clients.driver import environment
from tests.clients.relay import PASS, Relay, Request, response as rejection, success
from tests.support import java
from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import Client, Node, until

# The long TTLs prove that a handover does not wait for an expiry.
PROPERTIES = """spring.application.name=billing
server.address=127.0.0.1
server.port=0
management.endpoint.health.show-details=always
management.endpoints.web.exposure.include=health,serviceregistry
coordd.lock-prefix=billing/
coordd.lock-ttl=1h
coordd.leader-role=boss
coordd.instance.ttl=6s
coordd.instance.metadata.zone=east
coordd.instance.metadata.weight=50
"""
GATEWAY = """spring.application.name=gateway
server.address=127.0.0.1
server.port=0
spring.cloud.gateway.server.webflux.discovery.locator.enabled=true
spring.cloud.loadbalancer.cache.ttl=1h
coordd.discovery.fail-fast=false
coordd.instance.ttl=1h
coordd.timeout=3s
"""
# The Eureka client creates all its beans, but contacts no server.
EUREKA = """eureka.client.register-with-eureka=false
eureka.client.fetch-registry=false
"""


class Application:
    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.process, self.log = process, log

    def printed(self, pattern: str) -> str:
        def find() -> re.Match[str] | None:
            running, found = self.process.poll() is None, re.search(pattern, self.log.read_text())
            assert running or found, f"the application ended without printing {pattern}"
            return found

        return str(until(find, f"the application prints {pattern}", 600, 0.2)[1])

    @property
    def port(self) -> int:
        return int(self.printed(r"(?:Tomcat|Netty) started on port (\d+) "))

    def request(self, path: str, body: Any = None) -> Any:
        with Client(self.port) as client:
            headers = {"Accept": "application/json", "Content-Type": "application/json"}
            client.send("POST" if body else "GET", path, body, headers)
            response = client.connection.getresponse()
            text = response.read().decode()
        assert response.status in (200, 204, 503), (path, response.status, text)
        return json.loads(text) if text.startswith(("{", "[")) else {"status": text}  # A registration's status is a bare word.

    def expect(self, path: str, **fields: Any) -> None:
        until(lambda: fields.items() <= self.request(path).items(), f"{path} has {fields}", pause_s=0.2)

    def expect_instances(self, service: str, *uris: str) -> None:
        until(lambda: tuple(each["uri"] for each in self.request(f"/services/{service}")) == uris,
              f"{service} has the instances {uris}", pause_s=0.2)


@contextmanager
def started(jar: Path, log: Path, *settings: str) -> Iterator[Application]:
    # Spring Cloud looks up the name of this host, which must not reach a DNS server.
    command = ["java", *java.QUICK, "-ea:billing...", "-Djdk.net.hosts.file=/etc/hosts", "-jar", str(jar)]
    with open(log, "wb") as output, subprocess.Popen([*command, *(f"--coordd.{each}" for each in settings)], cwd=log.parent,
                                                     env=environment(), stdout=output, stderr=output) as process:
        try:
            yield Application(process, log)
        finally:
            process.kill()
            print(log.read_text())


def join(node: Node, service: str, address: str) -> None:
    assert node.request("PUT", f"/v1/groups/{service}/members/1?ttl=1h", {"address": address})[0] in (200, 201)


def registered(node: Node, service: str) -> bool:
    return bool(node.request("GET", f"/v1/groups/{service}/members?eligible=true")[2].get("members"))


def check_bare(jar: Path, directory: Path) -> None:
    with zipfile.ZipFile(jar) as archive:
        assert not re.findall("shedlock|spring-cloud|spring-integration|boot-health|reactor", str(archive.namelist()))
    authority, (plain, secure), token = Authority(directory, "ca"), free_ports(2), directory / "admin"
    cert, key = authority.certificate("n1", names="IP:127.0.0.1")
    token.touch(0o600)
    token.write_text("0123456789" * 4)
    flags = ["--listen", f"http://127.0.0.1:{plain},127.0.0.1:{secure}", "--tls-cert", cert, "--tls-key", key]
    settings = f"endpoints=127.0.0.1:{secure}", f"ca={authority.ca}", f"access-token={token.read_text()}"
    with Node(directory / "node", *map(str, flags), "--admin-token-file", str(token)):
        with started(jar, directory / "bare.log", *settings) as application:
            assert application.process.wait(600) == 0
        with started(jar, directory / "invalid.log", *settings, "lock-ttl=15") as application:
            application.printed("(coordd.lock-ttl must be from 500ms)")
        with started(jar, directory / "exposed.log", f"endpoints=http://0.0.0.0:{plain}", *settings[1:]) as application:
            application.printed(f"(the access token would be sent to http://0.0.0.0:{plain} without TLS)")


def check_full(jar: Path, directory: Path) -> None:
    with Node(directory / "node") as node:
        (directory / "application.properties").write_text(f"{PROPERTIES}coordd.endpoints=http://127.0.0.1:{node.port}\n")
        node.request("POST", "/v1/locks/earlier/acquire?ttl=500ms")  # This run must not suppress a later, delayed one.
        with started(jar, directory / "first.log", "instance.ttl=1h") as first:
            check_locks(first, node)
            check_delayed_jobs(first, node)
            check_discovery(first, node)
            token = check_lost_leadership(first, node)
            with started(jar, directory / "second.log") as second:
                second.expect("/actuator/serviceregistry", status="UP")
                assert "granted " not in second.log.read_text()
                first.process.terminate()
                assert int(second.printed(r"granted (\d+)\n")) > token
                second.expect_instances("billing", f"http://127.0.0.1:{second.port}")
                first.printed(r"(?s)revoked boss.*revoked (boss)")
                assert not re.search(r"report \d", second.log.read_text())
                second.request("/actuator/serviceregistry", {"status": "OUT_OF_SERVICE"})
                check_outage(second, node)
                with Node(directory / "replacement", "--listen", f"127.0.0.1:{node.port}") as replacement:
                    check_replaced_cluster(second, replacement)


def check_locks(application: Application, node: Node) -> None:
    token, path = int(application.printed(r"report (\d+)\n")), "/v1/locks/billing%2Fdaily%20report"
    assert 3_600_000 < until(lambda: node.request("GET", path)[2]["delayed_ms"], "the job has ended") <= 7_200_000
    assert [(each["token"], each["reason"]) for each in node.request("GET", path)[2]["history"]] == [(token, "released")]
    application.request("/shedlock")
    application.request("/registry")


def check_delayed_jobs(application: Application, node: Node) -> None:
    application.request("/late")
    assert (node.request("GET", "/v1/locks/billing%2Flate")[2]["delayed_ms"] or 0) > 3_000_000

    def delay(request: Request) -> str | bytes:
        if "/overtaken/acquire" in request.target:  # Another instance runs the job meanwhile.
            status, _, grant = node.request("POST", "/v1/locks/overtaken/acquire?ttl=1h")
            if status < 300:
                node.request("POST", f"/v1/locks/overtaken/release?token={grant['token']}")
        if "/acquire" in request.target:
            time.sleep(0.2)  # This exceeds the job's minimum hold.
        return rejection(403, "forbidden") if request.target == "/v1/locks/unreadable" else PASS

    with Relay(node.port, delay) as relay:
        for job, outcome in ("overtaken", "skips"), ("alone", "runs"), ("unreadable", "runs"), ("earlier", "runs"):
            assert application.request(f"/through/{relay.listener.getsockname()[1]}/{job}") == {"status": outcome}, job
            assert bool(node.request("GET", f"/v1/locks/{job}")[2]["holders"]) == (outcome == "runs")


def check_lost_leadership(application: Application, node: Node) -> int:
    lost = int(application.printed(r"granted (\d+)\n"))
    assert node.request("POST", f"/v1/locks/billing%2Fboss/break?if_token={lost}&assume_dead=true")[0] == 200
    application.request("/renew")
    application.printed("(WARN.*cannot lead the role boss)")
    return int(application.printed(r"(?s)revoked boss.*granted (\d+)\n"))


def check_discovery(application: Application, node: Node) -> None:
    application.expect_instances("billing", f"http://127.0.0.1:{application.port}")
    application.expect("/choose/billing", port=application.port, metadata={"zone": "east", "weight": "50", "secure": "false"})
    for status in "OUT_OF_SERVICE", "UP":
        application.request("/actuator/serviceregistry", {"status": status})
        application.expect("/actuator/serviceregistry", status=status)
    application.expect_instances("other")
    members = [("", None), ("not an address", None), ("[::1]:81", [1]), ("https://127.0.0.1", {"a": None, "b": {"c": 1}})]
    for number, (address, meta) in enumerate(members):
        assert node.request("PUT", f"/v1/groups/other/members/{number}?ttl=1h", {"address": address, "meta": meta})[0] == 201
    application.expect_instances("other", "http://[::1]:81", "https://127.0.0.1:443")
    assert application.request("/services") == ["billing", "other"]


def check_outage(application: Application, node: Node) -> None:
    application.expect("/actuator/health", status="UP")
    application.request("/refuse")
    until(lambda: "fail" in [each["health"] for each in node.request("GET", "/v1/groups/billing/members")[2]["members"]],
          "the readiness becomes the member's health", pause_s=0.2)
    known = application.request("/services/other")
    node.kill9()
    application.expect("/actuator/health/coordd", status="DOWN")
    assert len(known) == 2 and application.request("/services/other") == known


def check_replaced_cluster(application: Application, node: Node) -> None:
    """The application leads and is out of service when its cluster is replaced with an empty one."""
    member = f"/v1/groups/billing/members/127.0.0.1:{application.port}"
    until(lambda: node.request("GET", member)[2].get("state") == "draining", "it registers with its status", pause_s=0.2)
    application.request("/accept")
    application.request("/actuator/serviceregistry", {"status": "UP"})
    application.expect("/actuator/serviceregistry", status="UP")
    join(node, "other", "127.0.0.1:82")
    application.expect_instances("other", "http://127.0.0.1:82")
    application.expect("/choose/other", port=82)
    application.request("/renew")
    token = int(application.printed(r"(?s)revoked boss.*granted (\d+)\n"))
    assert [each["token"] for each in node.request("GET", "/v1/locks/billing%2Fboss")[2]["holders"]] == [token]
    application.printed(r"report (\d+)\n")


def check_gateway(jar: Path, directory: Path) -> None:
    def routes(service: str, expected: str | int) -> None:
        def arrives() -> bool:
            with Client(gateway.port) as client:
                client.send("GET", f"/{service}/name")
                response = client.connection.getresponse()
                return expected == (json.load(response) if response.status == 200 else response.status)

        until(arrives, f"/{service} returns {expected}", pause_s=0.2)

    def is_quiet() -> bool:
        before = gateway.log.read_text().count("heartbeat ")
        time.sleep(2)  # This exceeds the time after which the starter repeats an event.
        return gateway.log.read_text().count("heartbeat ") == before

    def outage(_: Request) -> bytes:
        return rejection(503, "no_leader", retryable=True)

    (directory / "application.properties").write_text(GATEWAY)
    with (Node(directory / "node") as node, Relay(node.port, outage) as cluster,
          Relay(node.port, lambda _: success("blue")) as blue, Relay(node.port, lambda _: success("green")) as green,
          started(jar, directory / "gateway.log", f"endpoints={cluster.url}") as gateway):
        join(node, "early", blue.url)
        gateway.printed("(registration failed and will be retried)")
        cluster.rule = lambda _: PASS
        routes("early", "blue")
        until(lambda: registered(node, "gateway"), "the gateway has registered", pause_s=0.2)
        until(is_quiet, "no earlier event can reveal the next service")
        for backend, name in (blue, "blue"), (green, "green"):
            join(node, "late", backend.url)
            routes("late", name)
        assert "without caching" not in gateway.log.read_text()
        assert node.request("DELETE", "/v1/groups/late?force=true")[0] in (200, 204)
        routes("late", 404)
        cluster.rule = outage
        cluster.disconnect()
        routes("early", "blue")
        join(node, "meanwhile", green.url)
        cluster.rule = lambda _: PASS
        routes("meanwhile", "green")
        with Node(directory / "replacement") as replacement:
            join(replacement, "fresh", blue.url)
            for port, present, absent in (replacement.port, "fresh", "early"), (node.port, "early", "fresh"):
                cluster.port = port
                cluster.disconnect()
                routes(present, "blue")
                routes(absent, 404)
        gateway.process.terminate()
        until(lambda: not registered(node, "gateway"), "the gateway has left", pause_s=0.2)


def check_eureka(jar: Path, directory: Path) -> None:
    with Node(directory / "node") as node:
        url = f"http://127.0.0.1:{node.port}"
        (directory / "application.properties").write_text(
            f"{PROPERTIES}{EUREKA}coordd.endpoints={url}\neureka.client.service-url.defaultZone={url}\n")
        with started(jar, directory / "default.log") as application:
            application.printed("(not registering in coordd)")
            application.printed(r"report (\d+)\n")
            assert application.request("/registries")[-1] == "coordd" and not registered(node, "billing")
        with started(jar, directory / "both.log", "discovery.enabled=true") as application:
            application.expect_instances("billing", f"http://127.0.0.1:{application.port}")
