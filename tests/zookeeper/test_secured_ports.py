"""Crosses each way of securing a node with every request of its three ports. A client without credentials sees and changes
no protected data, except on exactly those ports whose gap the operator has accepted."""

import contextlib
import itertools
import json
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.etcd.client import EtcdError
from tests.etcd.servers import EtcdCluster
from tests.etcd.users import add_root, login
from tests.support import mcp
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority
from tests.support.cluster import STEADY, Cluster
from tests.support.document import Api, situation
from tests.support.etcd_access import ADMIN, as_admin
from tests.support.node import Client, Node, read_answer, until
from tests.zookeeper import wire
from tests.zookeeper.anonymous_requests import EVERYTHING, KEYS, KNOWN, LOCKS, RESPONSES, ZNODES, Planted, Response, ThreePorts
from tests.zookeeper.moving import coordd
from tests.zookeeper.servers import ZooKeeperCluster

Start = Callable[..., ThreePorts]
PRIVATE = [(wire.ALL, "sasl", "kafka")]
KAFKA = [*PRIVATE, (wire.READ, "world", "anyone")]


class Setup(NamedTuple):
    """`gaps` names the ports that would serve protected data if the operator accepted that."""

    measures: str
    protected: tuple[str, ...]
    gaps: str = ""
    anonymous: tuple[str, str] | None = None


SETUPS = [
    Setup("etcd-users", (KEYS,), "http"),
    Setup("etcd-users forged-token", (KEYS,)),
    Setup("acls", (ZNODES,), "http,etcd"),
    Setup("sasl", (ZNODES,), "http,etcd"),
    Setup("sasl etcd-users", (KEYS, ZNODES)),
    Setup("ca required", EVERYTHING),
    Setup("ca required plain-http", (KEYS, ZNODES), "http"),
    Setup("ca required also-plain-http", EVERYTHING),
    Setup("ca required plain-etcd plain-zookeeper", EVERYTHING, "etcd,zookeeper"),
    Setup("ca required plain-etcd etcd-users plain-zookeeper sasl", EVERYTHING),
    Setup("admin", EVERYTHING),
    Setup("admin metrics-token", (KEYS, ZNODES)),  # The metrics name locks.
    Setup("admin ca turned-off", EVERYTHING),
    Setup("admin network turned-off", EVERYTHING, "http,etcd,zookeeper"),
    Setup("admin ca etcd-users acls", EVERYTHING),
    Setup("admin sasl", EVERYTHING),
    # Any rule allows renewing the leases from before access control, which have no owner.
    Setup("admin sasl", (KEYS, ZNODES), "", ("/cluster", "read")),
    Setup("admin sasl", (ZNODES,), "", ("/kv/*", "read")),
    Setup("admin sasl", (ZNODES,), "http", ("/znodes/*", "read")),
    Setup("admin etcd-users", (KEYS,), "", ("/locks/*", "read")),
    Setup("admin etcd-users", (KEYS,), "http,etcd", ("*", "read use manage operate")),
    Setup("admin etcd-users", (KEYS,), "http", ("/leases/*", "read manage")),
    Setup("admin etcd-users acls", (KEYS, ZNODES), "http", ("/events", "read")),
    Setup("admin acls", (ZNODES,), "http", ("/znodes/*", "read")),
    Setup("admin sasl", (ZNODES,), "http,etcd", ("/cluster/backup", "operate")),
]


@pytest.fixture(scope="module")
def planted(tmp_path_factory: pytest.TempPathFactory) -> Planted:
    with ThreePorts(tmp_path_factory.mktemp("planted"), "--zookeeper-timeout-max", "1h") as node:
        with node.client() as client:
            known = situation(client, KNOWN)
        lease = node.gateway().grant()
        for key in KNOWN, f"{KNOWN}/{KEYS}":
            node.gateway().put(key.encode(), KEYS.encode(), lease=lease)
        with node.session(timeout_ms=3_600_000) as session:
            for path in KNOWN, f"{KNOWN}/{KNOWN}", f"{KNOWN}/{ZNODES}", f"{KNOWN}/{ZNODES}-deleted":
                session.call(wire.create(f"/{path}", ZNODES.encode()))
            session.call(wire.create(f"/{KNOWN}/{ZNODES}/owner", mode=wire.Mode.EPHEMERAL))
        as_admin(node, "DELETE", f"/v1/znodes/{KNOWN}/{ZNODES}-deleted")
        as_admin(node, "DELETE", f"/v1/kv?prefix={KNOWN}/{KEYS}-deleted")
        as_admin(node, "PUT", f"/v1/quotas/keys?paths=/kv/{KNOWN}/{KEYS}&max_bytes=1")
        as_admin(node, "PUT", f"/v1/quotas/tree?paths=/znodes/{KNOWN}/{ZNODES}&max_bytes=1")
        as_admin(node, "POST", f"/v1/locks/{LOCKS}/acquire?ttl=1h&owner={LOCKS}")
        return Planted(node.data, Api(as_admin(node, "GET", "/v1/openapi.json")), list(mcp.tools(node).values()), known, lease)


def put_policy(node: Node, name: str, path: str, may: str) -> None:
    as_admin(node, "PUT", f"/v1/auth/policies/{name}", {"rules": [{"path": path, "may": may.split()}]})


def sasl_flags(directory: Path) -> list[str]:
    (directory / "users").write_text("kafka:secret")
    return ["--zookeeper-users-file", str(directory / "users"), "--zookeeper-require-auth"]


def change_address(node: ThreePorts, port: str, change: Callable[[str], str]) -> None:
    flag = "--listen" if port == "http" else f"--{port}-listen"
    at = len(node.flags) - node.flags[::-1].index(flag)
    node.flags[at] = change(node.flags[at])


def add_tls(node: ThreePorts, measures: list[str]) -> None:
    authority = Authority(node.directory, "ca")
    node.ca, node.identity = authority.ca, authority.certificate("node", names="IP:127.0.0.1")
    node.flags += map(str, ["--tls-cert", node.identity[0], "--tls-key", node.identity[1], "--tls-client-ca", node.ca,
                            "--tls-client-auth", "required" if "required" in measures else "optional"])
    node.tls_ports = frozenset(port for port in RESPONSES if not {f"plain-{port}", f"also-plain-{port}"} & set(measures))
    for port in RESPONSES.keys() - node.tls_ports:
        kept = f"also-plain-{port}" in measures
        change_address(node, port, lambda address, kept=kept: f"{address}," * kept + f"http://{address}")


def use_network(node: ThreePorts, *ports: str) -> None:
    for port in ports:
        change_address(node, port, lambda address: address.replace("127.0.0.1", "0.0.0.0"))


def secure(node: ThreePorts, setup: Setup, accepted: str) -> None:
    measures = setup.measures.split()
    if "etcd-users" in measures:
        add_root(node.gateway())
    if "acls" in measures:
        with node.session() as session:
            session.call(wire.set_acl(f"/{KNOWN}", PRIVATE))
    if "sasl" in measures:
        put_policy(node, "sasl:kafka", "/znodes/*", "read use")
        node.flags += sasl_flags(node.directory)
    if setup.anonymous:
        put_policy(node, "anonymous", *setup.anonymous)
    if "admin" in measures:
        node.flags += admin_token_flags(node.directory, ADMIN)
    assert node.stop() == 0
    if "ca" in measures:
        add_tls(node, measures)
    if "network" in measures:
        use_network(node, *RESPONSES)
    node.token = "made-up" * ("forged-token" in measures)
    if "metrics-token" in measures:
        node.token = "a-token-for-the-metrics"
        (node.directory / "metrics").write_text(node.token)
        node.flags += ["--metrics-token-file", "metrics"]
    node.flags += ["--accept-access-gap", accepted] * bool(accepted)
    node.start()
    if "turned-off" in measures:
        as_admin(node, "DELETE", "/v1/auth")


def anonymous(node: Node, method: str, path: str) -> int:
    with Client(node.port) as client:
        return client.request(method, path)[0]


def problems(node: Node) -> set[str]:
    return {problem["code"] for problem in as_admin(node, "GET", "/v1/cluster")["problems"]}


def await_diagnosis(node: Node) -> None:
    """The metrics show a backup only after the node has examined itself again."""
    as_admin(node, "GET", "/v1/snapshot")
    until(lambda: "coordd_last_backup_timestamp_seconds 0" not in as_admin(node, "GET", "/metrics"), "a diagnosis", pause_s=0.1)


def refusal(node: Node) -> str:
    assert node.launch().wait_exit() == 2, node.log_text()
    return node.log_text()


def contents(node: Node, protected: tuple[str, ...]) -> str:
    lists = {KEYS: ["kv", "auth/tokens", "auth/policies"], ZNODES: ["znodes"], LOCKS: ["locks"]}
    items = [as_admin(node, "GET", f"/v1/{path}") | {"revision": 0} for kind in protected for path in lists[kind]]
    return re.sub(r"_ms': \d+", "", str(items))


def breaches(node: ThreePorts, planted: Planted, setup: Setup, port: str) -> Iterator[Response]:
    return (response for response in RESPONSES[port](node, planted)
            if any(secret in response.text for secret in setup.protected) or (response.wrote and setup.protected == EVERYTHING))


def name_of(setup: Setup) -> str:
    return " ".join([setup.measures, *(setup.anonymous or ())])


def secured(own_node: Start, directory: Path, planted: Planted, setup: Setup, accepted: str = "") -> ThreePorts:
    node = own_node(kind=ThreePorts, data=shutil.copytree(planted.data, directory / "data"))
    secure(node, setup, accepted)
    return node


@pytest.mark.parametrize("setup", SETUPS, ids=name_of)
def test_no_port_serves_protected_data(own_node: Start, tmp_path: Path, planted: Planted, setup: Setup) -> None:
    node = secured(own_node, tmp_path, planted, setup)
    await_diagnosis(node)
    before = contents(node, setup.protected)
    assert all(secret in before for secret in setup.protected)
    with contextlib.closing(node.connection(None)) as probe:
        probe.request("GET", "/readyz")
        assert probe.getresponse().status == 200
    if "admin" not in setup.measures and setup.protected != EVERYTHING:
        assert anonymous(node, "POST", "/v1/locks/unprotected/acquire") == 201
        assert anonymous(node, "GET", "/v1/kv") == (401 if KEYS in setup.protected else 200)
        assert anonymous(node, "GET", "/v1/znodes") == (401 if ZNODES in setup.protected else 200)
    for port in RESPONSES:
        assert not list(breaches(node, planted, setup, port))
        assert contents(node, setup.protected) == before, port


@pytest.mark.parametrize("setup", [setup for setup in SETUPS if setup.gaps], ids=name_of)
def test_an_accepted_gap_is_open(own_node: Start, tmp_path: Path, planted: Planted, setup: Setup) -> None:
    """This also shows that the requests can find a leak."""
    node = secured(own_node, tmp_path, planted, setup, setup.gaps)
    for port in setup.gaps.split(","):
        assert next(breaches(node, planted, setup, port), None), port


@pytest.mark.parametrize("ports", [("http",), ("etcd",), ("zookeeper",), ("http", "zookeeper")], ids=",".join)
def test_a_node_does_not_start_with_an_open_network_port(tmp_path: Path, ports: tuple[str, ...]) -> None:
    node = ThreePorts(tmp_path)
    use_network(node, *ports)
    assert re.search(f'listens on a network.*--admin-token-file.*--accept-access-gap {",".join(ports)}"', refusal(node))
    node.flags += ["--accept-access-gap", ",".join(ports)]
    with node.start():
        assert anonymous(node, "GET", "/v1/kv") == 200
    del node.flags[-2:]
    assert "listens on a network" in refusal(node)


@pytest.mark.parametrize("port, measures", [("etcd", "etcd-users"), ("zookeeper", "acls"), ("zookeeper", "sasl"),
                                            ("http", "ca required"), ("http", "admin")])
def test_each_protection_admits_a_network(own_node: Start, tmp_path: Path, planted: Planted, port: str, measures: str) -> None:
    node = secured(own_node, tmp_path, planted, Setup(measures, ()))
    assert node.stop() == 0
    use_network(node, port)
    await_diagnosis(node.start())
    assert "port_closed" not in problems(node)


def test_optional_certificates_need_access_control(tmp_path: Path) -> None:
    node = ThreePorts(tmp_path)
    add_tls(node, ["plain-etcd"])
    assert re.search('--tls-client-auth required.*--accept-access-gap http,zookeeper"', refusal(node))


def test_only_ports_can_be_accepted(tmp_path: Path) -> None:
    assert "must list http, etcd or zookeeper, not '7400'" in refusal(Node(tmp_path, "--accept-access-gap", "http,7400"))


def test_init_creates_no_open_cluster(tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="listens on a network.*--accept-access-gap http"):
        Node(tmp_path, "--listen", "0.0.0.0:0", "--peer-listen", "127.0.0.1:0").start()


def test_an_operator_administers_through_the_socket_and_resets_the_password(own_node: Start, tmp_path: Path) -> None:
    node = own_node(kind=ThreePorts)
    await_diagnosis(node)
    add_root(node.gateway())
    until(lambda: "backup_denied" in problems(node), "the earlier backup's job is reported", pause_s=0.1)
    assert "--admin-token-file" in coordd(node, "doctor", status=1)
    coordd(node, "backup", tmp_path / "backup", "--endpoints", f"unix:{node.socket}")
    until(lambda: not problems(node), "the problem ends", pause_s=0.1)
    assert anonymous(node, "GET", "/v1/snapshot") == 401
    until(lambda: "backup_denied" in problems(node), "the denied backup is reported", pause_s=0.1)

    assert node.stop() == 0
    node.flags += [*sasl_flags(tmp_path), "--accept-access-gap", "etcd"]
    assert node.start().request("DELETE", "/v1/auth")[0] == 204
    node.gateway().call("UserChangePassword", name="root", password="a-new-password")
    node.gateway().call("AuthEnable")
    login(node, "root", "a-new-password").put(b"key", b"value")


def test_a_port_closes_when_its_protection_ends(own_node: Start) -> None:
    node = own_node(kind=ThreePorts)
    add_root(node.gateway())
    assert node.stop() == 0
    use_network(node, "etcd")
    login(node.start(), "root").call("AuthDisable")
    until(lambda: "port_closed" in problems(node), "the problem is reported", pause_s=0.1)
    with pytest.raises(EtcdError, match="--accept-access-gap etcd"):
        node.gateway().put(b"key", b"value")


def test_protection_ends_what_anonymous_clients_have_begun(own_node: Start) -> None:
    node = own_node(kind=ThreePorts)
    lease = as_admin(node, "POST", "/v1/leases?ttl=1h")["lease"]
    revision = as_admin(node, "PUT", f"/v1/kv/old?lease={lease}", "value")["revision"]
    with Client(node.port) as poll, Client(node.port) as keys, Client(node.port) as everything:
        poll.send("GET", f"/v1/kv/old?since={revision}&wait=1m")
        keys.send("GET", "/v1/watch?prefix=/kv/")
        everything.send("GET", "/v1/watch?prefix=/")
        of_keys, of_everything = keys.connection.getresponse(), everything.connection.getresponse()
        add_root(node.gateway())
        as_admin(node, "PUT", "/v1/kv/old", KEYS)
        as_admin(node, "POST", "/v1/locks/last/acquire")
        assert read_answer(poll.connection)[0] == 401
        assert b"/kv/old" not in of_keys.read()
        assert b"/kv/old" not in b"".join(itertools.takewhile(lambda line: b"/locks/last" not in line, of_everything))
    assert anonymous(node, "POST", f"/v1/leases/{lease}/renew") == 200
    with Client(node.port) as client:
        assert client.request("POST", "/v1/leases", {"on_expire": [{"op": "kv.delete", "key": "old"}]})[0] == 401


def test_a_gap_between_two_members(cluster: ZooKeeperCluster, tmp_path: Path) -> None:
    cluster.stop("n1")
    cluster["n1"].flags += sasl_flags(tmp_path)
    cluster.restart("n1")
    until(lambda: anonymous(cluster["n2"], "GET", "/v1/znodes") == 401, "another member denies the znodes", pause_s=0.1)
    cluster.stop("n1")
    until(lambda: not cluster.member("n1", at="n2")["healthy"], "the secured member is missing", pause_s=0.1)
    with cluster["n2"].connect() as client:
        client.send(wire.create("/new"), wire.CLOSE)
        client.wait_closed()
    assert "--accept-access-gap zookeeper" in cluster["n2"].log_text()
    assert anonymous(cluster["n2"], "POST", "/v1/locks/unprotected/acquire") == 201


def test_an_acl_counts_from_its_creation_until_the_last_one_is_deleted(own_node: Start) -> None:
    """Kafka's ACL lets every client read, so a backup from the etcd port reveals nothing."""
    node = own_node(kind=ThreePorts)
    with node.session() as session:
        session.pipeline([wire.create(f"/many-{number}") for number in range(4500)])
        assert anonymous(node, "GET", "/v1/znodes/many-0") == 200
        session.call(wire.create("/z", acl=KAFKA))
        assert anonymous(node, "GET", "/v1/znodes/z") == 401
    assert node.stop() == 0
    assert anonymous(node.start(), "GET", "/v1/znodes/z") == 401
    with node.session() as session:
        session.pipeline([wire.create("/a", acl=KAFKA), wire.delete("/z")])
    await_diagnosis(node)
    assert anonymous(node, "GET", "/v1/znodes/a") == 401
    as_admin(node, "DELETE", "/v1/znodes/a")
    until(lambda: anonymous(node, "GET", "/v1/znodes") == 200, "the znodes are open again", pause_s=0.1)
    assert node.stop() == 0
    assert anonymous(node.start(), "GET", "/v1/znodes") == 200


def test_the_anonymous_policy_may_cover_znodes_without_acls(own_node: Start, tmp_path: Path) -> None:
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    put_policy(node, "anonymous", "/znodes/app", "read use")
    with node.session() as session:
        session.pipeline([wire.auth(f"any:{ADMIN}"), wire.create("/app"), wire.create("/apple", acl=PRIVATE)])
    assert anonymous(node, "GET", "/v1/znodes/app") == 200
    put_policy(node, "anonymous", "/znodes/app*", "read use")
    assert anonymous(node, "GET", "/v1/znodes/app") == 401


@pytest.mark.parametrize("measures", ["acls", "sasl"])
def test_becoming_root_does_not_open_the_znodes(own_node: Start, tmp_path: Path, planted: Planted, measures: str) -> None:
    node = secured(own_node, tmp_path, planted, Setup(measures, ()))
    with pytest.raises(EtcdError, match="--accept-access-gap etcd"):
        add_root(node.gateway())
    assert node.stop() == 0
    node.flags += ["--accept-access-gap", "etcd"]
    node.start().gateway().call("AuthEnable")


def store_actions(node: ThreePorts, client: str, actions: list[dict]) -> list[str]:
    """Creates a lease for each action. The node must not let them expire yet."""
    bodies = [{"ttl": "1s", "on_expire": [action]} for action in actions]
    if client == "socket":
        return [node.request("POST", "/v1/leases", body)[2]["lease"] for body in bodies]
    leases = []
    with contextlib.closing(node.connection(node.context("http", getattr(node, "identity", None)))) as connection:
        for body in bodies:
            connection.request("POST", "/v1/leases", json.dumps(body), {"Content-Type": "application/json"})
            leases.append(json.load(connection.getresponse())["lease"])
    return leases


def expire(node: ThreePorts, leases: list[str]) -> None:
    await_diagnosis(node)
    assert node.stop() == 0
    node.flags = [flag for flag in node.flags if flag not in ("--suspend", "lease.expire")]
    node.start()
    until(lambda: all(node.request("GET", f"/v1/leases/{lease}")[0] != 200 for lease in leases), "they expire", pause_s=0.1)


ACTIONS = {f"kv/{KNOWN}": {"op": "kv.delete", "key": KNOWN},
           f"znodes/{KNOWN}": {"op": "znode.delete", "name": KNOWN, "recursive": True},
           "queues/kept": {"op": "queue.delete", "queue": "kept"}}


def kept_kinds(node: ThreePorts) -> str:
    return " ".join(path.split("/")[0] for path in ACTIONS if node.request("GET", f"/v1/{path}")[0] == 200)


@pytest.fixture
def unexpiring(own_node: Start, tmp_path: Path, planted: Planted) -> ThreePorts:
    node = own_node("--suspend", "lease.expire", kind=ThreePorts, data=shutil.copytree(planted.data, tmp_path / "data"))
    as_admin(node, "PUT", "/v1/queues/kept", {})
    return node


@pytest.mark.parametrize("client, measures, kept", [
    ("anonymous", "etcd-users", "kv"), ("anonymous", "acls", "znodes"), ("anonymous", "sasl", "znodes"),
    ("anonymous", "ca required", "kv znodes queues"), ("anonymous", "ca required plain-http", "kv znodes"),
    ("socket", "etcd-users acls", ""), ("socket", "ca required", "")])
def test_earlier_on_expire_actions_spare_protected_data(unexpiring: ThreePorts, client: str, measures: str, kept: str) -> None:
    leases = store_actions(unexpiring, client, list(ACTIONS.values()))
    secure(unexpiring, Setup(measures, ()), "")
    expire(unexpiring, leases)
    assert kept_kinds(unexpiring) == kept


@pytest.mark.parametrize("client", ["certificate", "accepted"])
def test_trusted_clients_keep_their_on_expire_actions(unexpiring: ThreePorts, client: str) -> None:
    secure(unexpiring, Setup("ca required" if client == "certificate" else "", ()), "http" * (client == "accepted"))
    leases = store_actions(unexpiring, client, list(ACTIONS.values()))
    assert unexpiring.stop() == 0
    if client == "accepted":
        del unexpiring.flags[-2:]
    unexpiring.flags += sasl_flags(unexpiring.directory)
    expire(unexpiring.start(), leases)
    assert kept_kinds(unexpiring) == ""


def test_nested_leases_and_conditions_spare_protected_data(unexpiring: ThreePorts) -> None:
    def nested(ttl: str, action: dict) -> dict:
        return {"op": "lease.create", "ttl": ttl, "on_expire": [action]}

    on_key, on_znode, on_queue = ACTIONS.values()
    unexpiring.flags = [flag for flag in unexpiring.flags if flag not in ("--suspend", "lease.expire")]
    expire(unexpiring, [])
    with Client(unexpiring.port) as client:
        outer = {"ttl": "500ms", "on_expire": [nested("5s", on_key) | {"owner": "inner"}]}
        assert client.request("POST", "/v1/leases", outer)[0] == 201
    inner, = until(lambda: [each["lease"] for each in as_admin(unexpiring, "GET", "/v1/leases")["leases"]
                            if each["owner"] == "inner"], "the inner lease starts")
    assert unexpiring.stop() == 0
    unexpiring.flags += ["--suspend", "lease.expire"]
    probe = {"op": "txn", "if": [{"op": "kv.get", "key": KNOWN}], "then": [on_queue]}
    leases = store_actions(unexpiring.start(), "anonymous", [nested("500ms", on_znode), probe])
    secure(unexpiring, Setup("etcd-users acls", ()), "")
    expire(unexpiring, [inner, *leases])
    assert kept_kinds(unexpiring) == "kv znodes queues"


def test_a_token_that_was_sent_ahead_of_access_control_counts_as_anonymous(unexpiring: ThreePorts) -> None:
    with Client(unexpiring.port) as client:
        leases = [client.request("POST", "/v1/leases", {"ttl": "1s", "on_expire": [ACTIONS["queues/kept"]]},
                                 {"Authorization": f"Bearer {ADMIN}"})[2]["lease"]]
    secure(unexpiring, Setup("admin", (), "", ("/queues/*", "read use manage")), "")
    await_diagnosis(unexpiring)
    assert unexpiring.stop() == 0
    unexpiring.flags = [flag for flag in unexpiring.flags if flag not in ("--suspend", "lease.expire")]
    unexpiring.start()
    until(lambda: unexpiring.request("GET", "/v1/queues/kept")[0] == 404, f"the actions of {leases} run", pause_s=0.1)


def test_a_lagging_follower_opens_no_way_to_protected_keys(tmp_path: Path) -> None:
    marked = {"op": "lease.create", "on_expire": [{"op": "counter.add", "name": "c"}]}
    with EtcdCluster(tmp_path, 3, *STEADY, proxied=True) as nodes:
        nodes.make_leader("n1")
        assert nodes["n2"].request("PUT", "/v1/kv/secret", KEYS)[0] == 201
        nodes.proxy.set("n1", "n2", hold=True)
        add_root(nodes["n1"].gateway())
        with Client(nodes["n2"].port) as client:
            client.send("POST", "/v1/txn", {"then": [{"op": "kv.get", "key": "secret"}, marked]})
            nodes.proxy.heal()
            assert read_answer(client.connection)[0] in (401, 503, 504)


def test_a_later_lease_runs_the_actions_that_have_passed_the_gap(unexpiring: ThreePorts) -> None:
    secure(unexpiring, Setup("etcd-users", ()), "")
    await_diagnosis(unexpiring)
    other = as_admin(unexpiring, "POST", "/v1/leases?ttl=1h")["lease"]
    expire(unexpiring, [other, *store_actions(unexpiring, "anonymous", [{"op": "lease.revoke", "id": other}])])


def test_the_leases_of_etcd_are_protected_before_they_have_keys(own_node: Start) -> None:
    node = own_node(kind=ThreePorts)
    lease = f"/v1/leases/L{node.gateway().grant():x}"
    add_root(node.gateway())
    requests = [("GET", lease), ("POST", f"{lease}/renew"), ("DELETE", lease), ("GET", "/v1/watch?prefix=/leases/&since=1"),
                ("GET", f"/v1/watch?path={lease[3:]}&since=1"), ("PUT", "/v1/quotas/leases?paths=/leases/&max_bytes=1")]
    for method, path in requests:
        with contextlib.closing(node.connection(None)) as connection:
            connection.request(method, path)
            assert connection.getresponse().status == 401, (method, path)


def test_a_watch_on_everything_omits_the_leases_of_etcd(own_node: Start) -> None:
    node = own_node(kind=ThreePorts)
    own = as_admin(node, "POST", "/v1/leases?ttl=1h")["lease"]
    add_root(node.gateway())
    with Client(node.port) as everything, Client(node.port) as one:
        everything.send("GET", "/v1/watch?prefix=/")
        one.send("GET", f"/v1/watch?path=/leases/{own}")
        of_everything, of_one = everything.connection.getresponse(), one.connection.getresponse()
        lease = f"L{login(node, 'root').grant():x}"
        as_admin(node, "DELETE", f"/v1/leases/{lease}")
        as_admin(node, "DELETE", f"/v1/leases/{own}")
        as_admin(node, "POST", "/v1/locks/last/acquire")
        assert lease.encode() not in b"".join(itertools.takewhile(lambda line: b"/locks/last" not in line, of_everything))
        assert any(b"ended" in line for line in of_one)
    with contextlib.closing(node.connection(None)) as connection:
        connection.request("GET", f"/v1/watch?path=/leases/{lease}&since=1")
        assert connection.getresponse().status == 401


def test_rows_that_lag_behind_the_protection_do_not_stop_a_start(cluster: ZooKeeperCluster) -> None:
    cluster.stop("n3")
    with cluster["n1"].session() as session:
        session.call(wire.create("/app", acl=PRIVATE))
    use_network(cluster["n3"], "zookeeper")
    cluster.restart("n3")
    until(lambda: anonymous(cluster["n3"], "GET", "/v1/znodes") == 401, "the node has caught up", pause_s=0.1)
    with cluster["n3"].session() as session:
        session.call(wire.create("/lock"))


def test_a_member_with_a_closed_zookeeper_port_takes_no_session(cluster: ZooKeeperCluster) -> None:
    cluster.stop("n3")
    use_network(cluster["n3"], "zookeeper")
    cluster.launch("n3")
    until(lambda: "port_closed" in problems(cluster["n1"]), "the problem is reported", pause_s=0.1)
    pytest.raises(ConnectionError, cluster["n3"].connect)


def test_a_new_member_with_a_closed_port_sends_its_clients_elsewhere(tmp_path: Path) -> None:
    with Cluster(tmp_path, 1, *STEADY) as nodes:
        nodes.make("n2", "--join", nodes.address("n1"))
        node = nodes["n2"]
        node.flags = [flag.replace(f"127.0.0.1:{nodes.ports['n2']}", f"0.0.0.0:{nodes.ports['n2']}") for flag in node.flags]
        nodes.launch("n2")
        until(lambda: "port_closed" in problems(nodes["n1"]), "the problem is reported", pause_s=0.1)
        for method, path in ("GET", "/readyz"), ("GET", "/v1/kv"), ("POST", "/v1/locks/a/acquire"):
            with Client(node.port) as client:  # A member's own client retries after 503.
                status, _, response = client.request(method, path)
            assert (status, response["code"]) == (503, "node_unavailable"), path
        assert "--accept-access-gap http" in response["detail"]
        assert nodes["n1"].request("POST", "/v1/locks/a/acquire")[0] == 201


def test_an_application_recreates_the_last_znode_with_an_acl(own_node: Start) -> None:
    node = own_node(kind=ThreePorts)
    with node.session() as session:
        session.call(wire.create("/app", acl=PRIVATE))
    assert node.stop() == 0
    use_network(node, "zookeeper")
    with node.start().session() as session:
        session.call(wire.delete("/app"))
        until(lambda: anonymous(node, "GET", "/v1/znodes") == 200, "the node has noticed", pause_s=0.1)
        session.call(wire.create("/app", acl=PRIVATE))


def test_only_a_trusted_client_continues_an_import_into_a_protected_tree(own_node: Start) -> None:
    node = own_node(kind=ThreePorts)
    with node.session() as session:
        session.call(wire.create("/other", acl=PRIVATE))
    assert anonymous(node, "POST", "/v1/zookeeper/import?path=/app") == 401
    number = as_admin(node, "POST", "/v1/zookeeper/import", {"path": "/app"})["id"]
    znodes = [{"path": "/app", "acl": [{"permissions": 31, "scheme": "world", "id": "anyone"}]}]
    with Client(node.port) as client:
        assert client.request("POST", "/v1/zookeeper/import/add", {"id": number, "znodes": znodes})[0] == 401
    assert anonymous(node, "POST", f"/v1/zookeeper/import/finish?id={number}") == 401
    assert node.stop() == 0
    assert anonymous(node.start(), "DELETE", "/v1/zookeeper/import") == 401


def test_a_follower_that_lags_changes_no_member(tmp_path: Path) -> None:
    with EtcdCluster(tmp_path, 3, *STEADY) as nodes:
        nodes.make_leader("n1")
        with nodes["n2"].client() as client:
            assert client.request("GET", "/v1/kv")[0] == 200
            nodes.pause("n2")
            for key in range(20):
                assert nodes["n1"].request("PUT", f"/v1/kv/{key}", "x" * 500_000)[0] == 201
            add_root(nodes["n1"].gateway())
            client.send("DELETE", "/v1/cluster/members/n3")
            nodes.resume("n2")
            assert client.connection.getresponse().status in (401, 503, 504)  # A slow node may not catch up in time.
        assert len(nodes["n1"].request("GET", "/v1/cluster")[2]["members"]) == 3
