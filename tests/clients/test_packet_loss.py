"""Every client, with its default settings, on a network that loses real packets and forgets connections.

All cases run concurrently in one network namespace. Each reaches the nodes through a separate loopback address."""

import itertools
import time
from contextlib import ExitStack
from functools import partial

import pytest

from tests.clients.driver import LONG, Client, Driver, eventually, together
from tests.etcd.programs.program import Program
from tests.proxies.conftest import need
from tests.proxies.proxy import Proxy
from tests.support.authority import Authority
from tests.support.cluster import STEADY, Cluster, Member
from tests.support.node import binary
from tests.support.packet_loss import lossy_network, needs_nftables

pytestmark = needs_nftables
LOSS_S, BACK_S, DELAY_S, DEFAULT_TTL_S = 7, 15, 7, 15
NGINX = """server { listen PORT; location / {
    proxy_pass http://$server_addr:NODE; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_read_timeout 11m; } }"""
STRIPPING_NGINX = """server { listen PORT; location / {
    proxy_pass http://127.0.0.1:NODE; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_read_timeout 11m;
    proxy_buffering off; proxy_set_header Coord-Echo ""; proxy_set_header Coord-Keepalive ""; } }"""
TLS_PORT_OFFSET = 1000
numbers = itertools.count(1)


class Exposed(Member):
    def __init__(self, directory, *flags, **options):
        flags = list(flags)
        at = flags.index("--listen") + 1
        port = int(flags[at].rpartition(":")[2])
        flags[at] = f"http://0.0.0.0:{port}" + (f",https://0.0.0.0:{port + TLS_PORT_OFFSET}" if "--tls-cert" in flags else "")
        super().__init__(directory, *flags, "--accept-access-gap", "http", **options)


class ExposedCluster(Cluster):
    kind_of_member = Exposed


class Scene:
    """One case of one client. `driver` is None for the command line, and `ca` is None without TLS.

    The firewall is in front of `guarded_ports`."""

    def __init__(self, cluster, network, stack, driver, ports, ca, guarded_ports):
        self.cluster, self.network, self.stack, self.driver = cluster, network, stack, driver
        self.guarded_ports = guarded_ports
        self.tls, self.offset = ({"ca": ca}, TLS_PORT_OFFSET) if ca else ({}, 0)
        number = next(numbers)
        self.name, self.address = f"{driver.name if driver else 'command'}-{number}", f"127.1.{number}.1"
        self.urls = [f"{'https' if ca else 'http'}://{self.address}:{port + self.offset}" for port in ports]

    def api(self, method, path, body=None):
        status, _, answer = self.cluster["n2"].request(method, "/v1/" + path.replace("{}", self.name), body)
        assert status < 300, answer
        return answer

    def client(self):
        return Client(self.driver, {"urls": self.urls} | self.tls)

    def start(self, do, name):
        """Requests a lock or a term. Returns two functions, which tell whether it was granted and whether it has ended."""
        if self.driver:
            command = self.client().send(do, name=name)
            return partial(command.seen, "granted"), partial(command.seen, "lost", "error")
        program = self.stack.enter_context(Program(
            self.cluster.directory / f"{name}.log", binary(), {"lead": "elect"}.get(do, do), name,
            "--endpoints=" + ",".join(self.urls), *(f"--{flag}={value}" for flag, value in self.tls.items()),
            "--", "sh", "-c", "echo working; exec cat"))
        return lambda: "working" in program.output(), lambda: program.process.poll() is not None

    def forget(self):
        self.network.forget(self.address, [port + self.offset for port in self.guarded_ports])

    def expect(self, condition, start, limit_s, what):
        eventually(lambda: condition() or time.monotonic() > start + limit_s, what)
        assert condition(), f"{self.name}, with {len(self.urls)} endpoints: {what} took more than {limit_s} s"


def standbys_return_after_a_short_loss(t):
    """They start at different times, because the effect depends on when the node next tests each connection."""
    tokens, standbys = {}, []
    for name in (f"{t.name}-{number}" for number in range(5)):
        tokens[name] = t.api("POST", f"elections/{name}/campaign?ttl=1h&candidate=first")["token"]
        standbys.append(t.start("lead", name))
        eventually(lambda: t.api("GET", f"elections/{name}")["candidates"], f"{name} campaigns")
        time.sleep(1)
    with t.network.losing(t.address):
        time.sleep(LOSS_S)
    healed = time.monotonic()
    for name, token in tokens.items():
        t.api("POST", f"elections/{name}/resign?token={token}")
    t.expect(lambda: all(granted() for granted, _ in standbys), healed, BACK_S, "taking over")


def a_waiter_replaces_its_forgotten_connection(t):
    token = t.api("POST", "locks/{}/acquire?ttl=1h")["token"]
    granted, _ = t.start("lock", t.name)
    eventually(lambda: t.api("GET", "locks/{}")["waiters"], f"{t.name} waits")
    time.sleep(4)  # The wait is established.
    t.forget()
    forgotten = time.monotonic()
    t.api("POST", f"locks/{{}}/release?token={token}")
    t.expect(granted, forgotten, BACK_S, "getting the lock")


def a_holder_keeps_its_lock_when_its_connections_are_forgotten(t):
    granted, ended = t.start("lock", t.name)
    eventually(granted, f"{t.name} has its lock")
    token = t.api("GET", "locks/{}")["holders"][0]["token"]
    time.sleep(6)  # The client has renewed the lock, and has contacted its other nodes.
    t.forget()
    t.api("POST", f"locks/{{}}-clock/acquire?ttl={DEFAULT_TTL_S + 1}s")
    t.api("POST", "locks/{}-clock/acquire?ttl=1s&wait=1m")
    assert not ended() and [each["token"] for each in t.api("GET", "locks/{}")["holders"]] == [token], t.name


def forgotten_idle_connections_delay_a_call_only_once(t, do, event, **options):
    client = t.client()
    client.do("burst", queue=t.name, count=8)
    time.sleep(2)  # The connections are idle, and the client has contacted its other nodes.
    t.forget()
    start, command = time.monotonic(), client.send(do, **{"name" if do == "lock" else "key": t.name}, **options)
    t.expect(partial(command.seen, event), start, DELAY_S, do)


def a_worker_and_a_watch_replace_their_forgotten_connections(t):
    client = t.client()
    worker, watch = client.send("work", queue=t.name, ttl=LONG), client.send("watch", path=f"/kv/{t.name}", initial=True)
    t.api("PUT", "queues/{}", {})
    watch.next("batch")
    eventually(lambda: t.api("GET", "queues/{}")["waiting_claims"], f"{t.name} waits")
    t.forget()
    forgotten = time.monotonic()
    t.api("PUT", "kv/{}", "changed")
    t.api("POST", "queues/{}/tasks", {"payload": {"do": "complete", "result": 1}})
    t.expect(partial(worker.seen, "task"), forgotten, BACK_S, "getting the task")
    t.expect(lambda: any(each["events"] for each in watch.seen("batch")), forgotten, 15 + DELAY_S, "seeing the change")


ALL_CLIENTS = [standbys_return_after_a_short_loss, a_waiter_replaces_its_forgotten_connection,
               a_holder_keeps_its_lock_when_its_connections_are_forgotten]
LIBRARIES = [partial(forgotten_idle_connections_delay_a_call_only_once, do="lock", event="granted"),
             partial(forgotten_idle_connections_delay_a_call_only_once, do="put", event="done", value="1"),
             a_worker_and_a_watch_replace_their_forgotten_connections]


def cross(directory, drivers, behind_nginx=(), flags=(), ca=None, keepalives=True):
    """Runs each case with each client, with one endpoint and with three."""
    with lossy_network() as network, ExitStack() as stack:
        cluster = stack.enter_context(ExposedCluster(directory, 3, *STEADY, *flags))
        inside = [stack.enter_context(Driver(each.name, each.command, directory)) for each in drivers]
        ports = list(cluster.ports.values())
        if not keepalives:
            ports = [stack.enter_context(Proxy("nginx", directory / str(port), STRIPPING_NGINX.replace("NODE", str(port)))).port
                     for port in ports]
        plan = [(case, driver, endpoints) for endpoints in (ports[:1], ports)
                for driver in [*inside, None] for case in ALL_CLIENTS + (LIBRARIES if driver else [])]
        if behind_nginx:
            nginx = stack.enter_context(Proxy("nginx", directory / "nginx", NGINX.replace("NODE", str(ports[0]))))
            plan += [(case, driver, [nginx.port]) for driver in [*inside, None] for case in behind_nginx]
        together(*(partial(case, Scene(cluster, network, stack, driver, endpoints, ca, ports))
                   for case, driver, endpoints in plan))


@pytest.mark.timing
def test_every_client_recovers(tmp_path, drivers):
    """Behind the proxy, the forgotten connection is the one between the proxy and the node."""
    need("nginx")
    cross(tmp_path, drivers, [a_waiter_replaces_its_forgotten_connection])


@pytest.mark.campaign
def test_every_client_recovers_behind_a_proxy_that_prevents_keepalives(tmp_path, drivers):
    need("nginx")
    cross(tmp_path, drivers, keepalives=False)


@pytest.mark.campaign
def test_every_client_recovers_with_tls(tmp_path, drivers):
    """With TLS, a holder also has a spare connection, which is forgotten with the others."""
    authority = Authority(tmp_path, "ca")
    cert, key = map(str, authority.certificate("node", names=",".join(f"IP:127.1.{number}.1" for number in range(256))))
    for driver in drivers:  # The handshakes of all drivers together would overload a small machine.
        (directory := tmp_path / driver.name).mkdir()
        cross(directory, [driver], flags=["--tls-cert", cert, "--tls-key", key], ca=str(authority.ca))
