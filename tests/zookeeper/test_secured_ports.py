"""Crosses each way of securing a node with every request of its three ports. A client without credentials sees and changes
no protected data, except on exactly those ports for which the diagnosis reports a gap."""

import re
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.etcd.users import add_root
from tests.support import mcp
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority
from tests.support.document import Api, situation
from tests.support.etcd_access import ADMIN, as_admin
from tests.support.node import Node, until
from tests.zookeeper import wire
from tests.zookeeper.anonymous_requests import EVERYTHING, KEYS, KNOWN, LOCKS, RESPONSES, ZNODES, Planted, ThreePorts
from tests.zookeeper.moving import coordd
from tests.zookeeper.servers import ZooKeeperCluster

Start = Callable[..., ThreePorts]
PRIVATE = [(wire.ALL, "sasl", "kafka")]
TOKEN, CERTIFICATE, POLICY = "--admin-token-file", "--tls-client-auth required", "a narrower anonymous policy"


class Setup(NamedTuple):
    """`gaps` has the protected port and the closing setting for each open port."""

    measures: str
    protected: tuple[str, ...]
    gaps: dict[str, tuple[str, str]]
    anonymous: tuple[str, str] | None = None


SETUPS = [
    Setup("etcd-users", (KEYS,), {"http": ("etcd", TOKEN)}),
    Setup("acls", (ZNODES,), {"http": ("zookeeper", TOKEN), "etcd": ("zookeeper", TOKEN)}),
    Setup("sasl", (ZNODES,), {"http": ("zookeeper", TOKEN), "etcd": ("zookeeper", TOKEN)}),
    Setup("sasl etcd-users", (KEYS, ZNODES), {"http": ("zookeeper", TOKEN)}),
    Setup("ca", EVERYTHING, {port: ("etcd" if port == "http" else port, CERTIFICATE) for port in RESPONSES}),
    Setup("ca required", EVERYTHING, {}),
    Setup("ca required plain-http", EVERYTHING, {"http": ("etcd", TOKEN)}),
    Setup("ca required plain-etcd plain-zookeeper", EVERYTHING, {"etcd": ("http", TOKEN), "zookeeper": ("http", TOKEN)}),
    Setup("ca required plain-etcd etcd-users plain-zookeeper sasl", EVERYTHING, {}),
    Setup("admin", EVERYTHING, {}),
    Setup("admin ca etcd-users acls", EVERYTHING, {}),
    Setup("admin sasl", EVERYTHING, {}),
    # Any rule allows renewing the leases from before access control, which have no owner.
    Setup("admin sasl", (KEYS, ZNODES), {}, ("/cluster", "read")),
    Setup("admin sasl", (ZNODES,), {}, ("/kv/*", "read")),
    Setup("admin sasl", (ZNODES,), {"http": ("zookeeper", POLICY)}, ("/znodes/*", "read")),
    Setup("admin etcd-users", (KEYS,), {}, ("/locks/*", "read")),
    Setup("admin etcd-users", (KEYS,), {"http": ("etcd", POLICY), "etcd": ("etcd", POLICY)}, ("*", "read")),
    Setup("admin acls", (ZNODES,), {"http": ("zookeeper", POLICY)}, ("/znodes/*", "read")),
    Setup("admin sasl", (ZNODES,), {"http": ("zookeeper", POLICY), "etcd": ("zookeeper", POLICY)},
          ("/cluster/backup", "operate")),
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
        as_admin(node, "PUT", f"/v1/quotas/tree?paths=/znodes/{KNOWN}/{ZNODES}&max_bytes=1")
        as_admin(node, "POST", f"/v1/locks/{LOCKS}/acquire?ttl=1h&owner={LOCKS}")
        return Planted(node.data, Api(as_admin(node, "GET", "/v1/openapi.json")), list(mcp.tools(node).values()), known, lease)


def put_policy(node: Node, name: str, path: str, may: str) -> None:
    as_admin(node, "PUT", f"/v1/auth/policies/{name}", {"rules": [{"path": path, "may": may.split()}]})


def sasl_flags(directory: Path) -> list[str]:
    (directory / "users").write_text("kafka:secret")
    return ["--zookeeper-users-file", str(directory / "users"), "--zookeeper-require-auth"]


def add_tls(node: ThreePorts, measures: list[str]) -> None:
    authority = Authority(node.directory, "ca")
    node.ca, node.identity = authority.ca, authority.certificate("node", names="IP:127.0.0.1")
    node.flags += map(str, ["--tls-cert", node.identity[0], "--tls-key", node.identity[1], "--tls-client-ca", node.ca,
                            "--tls-client-auth", "required" if "required" in measures else "optional", "--listen", "127.0.0.1:0"])
    node.tls_ports = frozenset(port for port in RESPONSES if f"plain-{port}" not in measures)
    for port in RESPONSES.keys() - node.tls_ports:
        at = node.flags.index("--listen" if port == "http" else f"--{port}-listen") + 1
        node.flags[at] = "http://" + node.flags[at]


def secure(node: ThreePorts, setup: Setup) -> None:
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
    node.start()


def gaps(node: Node) -> dict[str, tuple[str, str]]:
    pattern = r'^coordd_access_gap{port="(.*)",protected="(.*)",setting="(.*)"} 1$'
    return {port: (other, setting) for port, other, setting in re.findall(pattern, as_admin(node, "GET", "/metrics"), re.M)}


def await_diagnosis(node: Node) -> None:
    """The metrics show a backup only after the node has examined itself again."""
    as_admin(node, "GET", "/v1/snapshot")
    until(lambda: "coordd_last_backup_timestamp_seconds 0" not in as_admin(node, "GET", "/metrics"), "a diagnosis", pause_s=0.1)


def contents(node: Node, protected: tuple[str, ...]) -> str:
    lists = {KEYS: ["kv", "auth/tokens", "auth/policies"], ZNODES: ["znodes"], LOCKS: ["locks"]}
    items = [as_admin(node, "GET", f"/v1/{path}") | {"revision": 0} for kind in protected for path in lists[kind]]
    return re.sub(r"_ms': \d+", "", str(items))


@pytest.mark.parametrize("setup", SETUPS, ids=lambda setup: " ".join([setup.measures, *(setup.anonymous or ())]))
def test_a_port_is_closed_or_its_gap_is_reported(own_node: Start, tmp_path: Path, planted: Planted, setup: Setup) -> None:
    node = own_node(kind=ThreePorts, data=shutil.copytree(planted.data, tmp_path / "data"))
    secure(node, setup)
    await_diagnosis(node)
    assert gaps(node) == setup.gaps
    problems = as_admin(node, "GET", "/v1/cluster")["problems"]
    assert [problem["code"] for problem in problems].count("access_gap") == len(setup.gaps)
    before = contents(node, setup.protected)
    assert all(secret in before for secret in setup.protected)
    for port in sorted(RESPONSES, key=lambda port: port in setup.gaps):
        breaches = (response for response in RESPONSES[port](node, planted)
                    if any(secret in response.text for secret in setup.protected)
                    or (response.wrote and setup.protected == EVERYTHING))
        if port in setup.gaps:
            assert next(breaches, None), f"the gap on the {port} port is a false alarm"
        else:
            assert not list(breaches)
            assert contents(node, setup.protected) == before, port


def test_doctor_names_a_gap_until_the_operator_accepts_it(own_node: Start) -> None:
    node = own_node(kind=ThreePorts)
    with node.session() as session:
        session.call(wire.create("/open"))
    await_diagnosis(node)
    assert "status: healthy" in coordd(node, "doctor")
    add_root(node.gateway())
    until(lambda: gaps(node), "the gap is found", pause_s=0.1)
    assert re.search(f"warning: n1 .* HTTP port, .* etcd port .* {TOKEN}", coordd(node, "doctor", status=1))
    assert node.log_text().count("access gap") == 1
    for accepted, expected in ("etcd, zookeeper", {"http"}), ("http", set()):
        assert node.stop() == 0
        node.flags += ["--accept-access-gap", accepted]
        assert gaps(node.start()).keys() == expected
    assert "status: healthy" in coordd(node, "doctor")


def test_optional_certificates_on_the_http_port_are_no_gap(own_node: Start) -> None:
    """The Helm chart sets a CA for clients even if access control is off."""
    node = own_node(kind=ThreePorts)
    assert node.stop() == 0
    add_tls(node, ["plain-etcd", "plain-zookeeper"])
    await_diagnosis(node.start())
    assert not gaps(node)


def test_only_ports_can_be_accepted(tmp_path: Path) -> None:
    node = Node(tmp_path, "--accept-access-gap", "http,7400").launch()
    assert node.wait_exit() == 2 and "must list http, etcd or zookeeper, not '7400'" in node.log_text()


def test_a_gap_between_two_members(cluster: ZooKeeperCluster, tmp_path: Path) -> None:
    cluster.stop("n1")
    cluster["n1"].flags += [*sasl_flags(tmp_path), "--accept-access-gap", "http"]
    cluster.restart("n1")
    expected = {"http": ("zookeeper", TOKEN), "zookeeper": ("zookeeper", "--zookeeper-require-auth")}
    until(lambda: gaps(cluster["n2"]) == expected, "another member reports its open ports", pause_s=0.1)
    until(lambda: {problem["member"] for problem in cluster.wait_view("n1")["problems"] if problem["code"] == "access_gap"}
          == {"n2", "n3"}, "the secured member lists them", pause_s=0.1)


def test_an_acl_is_found_in_a_large_tree_until_the_last_one_is_deleted(own_node: Start) -> None:
    """Kafka's ACL lets every client read, so a backup from the etcd port reveals nothing."""
    node, kafka = own_node(kind=ThreePorts), [*PRIVATE, (wire.READ, "world", "anyone")]
    with node.session() as session:
        session.pipeline([wire.create(f"/many-{number}") for number in range(2500)])
        session.call(wire.create("/z", acl=kafka))
        until(lambda: gaps(node), "the gap is found", pause_s=0.1)
        session.pipeline([wire.create("/a", acl=kafka), wire.delete("/z")])
        await_diagnosis(node)
        assert gaps(node) == {"http": ("zookeeper", TOKEN)}
    as_admin(node, "DELETE", "/v1/znodes/a")
    until(lambda: not gaps(node), "the gap is closed", pause_s=0.1)


def test_the_anonymous_policy_may_cover_znodes_without_acls(own_node: Start, tmp_path: Path) -> None:
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    put_policy(node, "anonymous", "/znodes/app", "read use")
    with node.session() as session:
        session.pipeline([wire.auth(f"any:{ADMIN}"), wire.create("/app"), wire.create("/apple", acl=PRIVATE)])
    await_diagnosis(node)
    assert not gaps(node)
    put_policy(node, "anonymous", "/znodes/app*", "read use")
    until(lambda: gaps(node), "the gap is found", pause_s=0.1)
