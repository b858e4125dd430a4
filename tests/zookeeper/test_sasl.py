"""SASL with DIGEST-MD5 and Kerberos, with the library that kazoo uses and with ZooKeeper's own client."""

import contextlib
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import quote

import pytest

from tests.support import java
from tests.support.access import ADMIN, make_token
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority, client_context
from tests.support.clocks import SHIM, needs_clock_shim
from tests.support.etcd_access import as_admin
from tests.support.node import until
from tests.support.rate_limits import burst, times_limited
from tests.zookeeper import jars
from tests.zookeeper.client import Client
from tests.zookeeper.kdc import AWAY, HOME, SERVICE, USER, Kdc
from tests.zookeeper.servers import ZooKeeperNode
from tests.zookeeper.wire import WHO_AM_I, Error, auth, create, sasl, set_watches

puresasl = pytest.importorskip("puresasl.client")
Start = Callable[..., ZooKeeperNode]
BOB = {"username": "bob", "password": "a: secret"}


@pytest.fixture(scope="module")
def kdc(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kdc]:
    if not os.path.exists("/usr/sbin/kadmin.local"):
        pytest.skip("MIT's KDC is not installed")
    with Kdc(tmp_path_factory.mktemp("kdc")) as running, pytest.MonkeyPatch.context() as patch:
        for name, value in running.environment.items():
            patch.setenv(name, value)
        yield running


@pytest.fixture
def users(tmp_path: Path) -> Path:
    (tmp_path / "users").write_bytes(b"\xef\xbb\xbf# users\r\n\r\nbob:a: secret\r\ncarol@example.com:another")
    return tmp_path / "users"


def kerberos_flags(kdc: Kdc) -> list[str]:
    return ["--zookeeper-keytab", kdc.service_keytab, "--zookeeper-principal", f"{SERVICE}@{HOME}", "--zookeeper-require-auth"]


def log_in(client: Client, **credentials: str) -> str | None:
    """Uses Kerberos unless there is a password. Returns the client's name, or None if the node rejects the client."""
    host, name = ("zk-sasl-md5", "DIGEST-MD5") if "password" in credentials else ("localhost", "GSSAPI")
    mechanism, challenge = puresasl.SASLClient(host, "zookeeper", name, **credentials), None
    while not mechanism.complete:
        token = mechanism.process(challenge)
        if mechanism.complete and not token:
            break
        error, challenge, *_ = client.reply(sasl(token or b""))
        if error:
            assert error == Error.AUTH_FAILED and client.wait_closed() == []
            return None
    return dict(client.call(WHO_AM_I))["sasl"]


def identity(node: ZooKeeperNode, **credentials: str) -> str | None:
    with node.session() as client:
        return log_in(client, **credentials)


def allow(node: ZooKeeperNode, policy: str, *paths: str) -> None:
    rules = [{"path": f"/znodes{path}", "may": ["read", "use"]} for path in paths]
    as_admin(node, "PUT", f"/v1/auth/policies/{quote(policy, safe='')}", {"rules": rules})


def writable(client: Client) -> list[str]:
    return [path for path in ("/public", "/own", "/other") if client.reply(create(path)).error != Error.NO_AUTH]


@pytest.mark.parametrize("name", ["bob", f"{USER}@{HOME}"])
def test_a_client_has_its_own_policy_or_else_anonymous(own_node: Start, tmp_path: Path, users: Path, kdc: Kdc, name: str) -> None:
    node = own_node("--zookeeper-users-file", str(users), *kerberos_flags(kdc), *admin_token_flags(tmp_path, ADMIN))
    kdc.log_in(HOME)
    with node.session() as client:
        assert log_in(client, **(BOB if name == "bob" else {})) == name and writable(client) == []
        allow(node, "anonymous", "/public")
        assert writable(client) == ["/public"]
        allow(node, f"sasl:{name}", "/own")
        assert writable(client) == ["/own"]
        allow(node, f"sasl:{name}")
        assert writable(client) == []
        until(lambda: f"sasl:{name}" in str(as_admin(node, "GET", "/v1/clients")), "the client is listed", pause_s=0.1)
        assert re.search(f'access denied.* by="?sasl:{name}.*/znodes/other', node.log_text())
        client.call(auth("bob:" + make_token(node, "app", ("/znodes/other", "use"))))
        assert writable(client) == ["/other"]


def test_a_token_with_the_name_of_a_sasl_client_does_not_get_its_policy(own_node: Start, tmp_path: Path) -> None:
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    allow(node, "sasl:bob", "/own")
    allow(node, "app", "/other")
    token = as_admin(node, "POST", "/v1/auth/tokens", {"name": "sasl:bob", "policies": ["app"]})["token"]
    with node.session() as client:
        client.call(auth(f"bob:{token}"))
        assert writable(client) == ["/other"]


def test_events_follow_the_policy_from_the_login_on(own_node: Start, tmp_path: Path, users: Path) -> None:
    node = own_node("--zookeeper-users-file", str(users), *admin_token_flags(tmp_path, ADMIN))
    allow(node, "anonymous", "/public")
    allow(node, "sasl:bob", "/own")
    with node.session() as client, node.session() as admin:
        client.call(set_watches(0, recursive=["/"]))
        log_in(client, **BOB)
        admin.call(auth(f"any:{ADMIN}"))
        assert len(writable(admin)) == 3 and client.next_event().path == "/own"


def test_a_name_that_is_too_long_for_a_policy(own_node: Start, tmp_path: Path, users: Path) -> None:
    users.write_text("n" * 900 + ":secret")
    node = own_node("--zookeeper-users-file", str(users), *admin_token_flags(tmp_path, ADMIN))
    allow(node, "anonymous", "/public")
    with node.session() as client:
        assert log_in(client, username="n" * 900, password="secret") and writable(client) == ["/public"]


def test_the_policy_of_a_certificate_takes_precedence(own_node: Start, tmp_path: Path, users: Path) -> None:
    authority = Authority(tmp_path, "ca")
    files = authority.certificate("host", names="IP:127.0.0.1")
    node = own_node(*map(str, ["--listen", "http://127.0.0.1:0", "--tls-cert", files[0], "--tls-key", files[1], "--tls-client-ca",
                               authority.ca, "--zookeeper-users-file", users]), *admin_token_flags(tmp_path, ADMIN))
    allow(node, "anonymous", "/public")
    with node.session(tls=client_context(authority.ca, files)) as client:
        assert log_in(client, **BOB) and writable(client) == []
        for policy, path in ("sasl:bob", "/own"), ("cert:host", "/other"):
            allow(node, policy, path)
            assert writable(client) == [path]


def test_limits_count_a_client_by_its_address(own_node: Start, tmp_path: Path, users: Path) -> None:
    node = own_node("--zookeeper-users-file", str(users), "--client-connections-max", "1", *admin_token_flags(tmp_path, ADMIN))
    allow(node, "anonymous", "/public")
    with node.session() as client:
        assert log_in(client, **BOB) and writable(client) == ["/public"]
        assert node.request("GET", "/v1/znodes/public")[0] == 429


def test_passwords(own_node: Start, users: Path) -> None:
    node = own_node("--zookeeper-users-file", str(users), "--zookeeper-require-auth")
    assert identity(node, username="bob", password="a: secret") == "bob"
    assert identity(node, username="carol@example.com", password="another") == "carol@example.com"
    for name, password in ("bob", "another"), ("nobody", "another"), ("nobody", ""):
        assert identity(node, username=name, password=password) is None
    users.write_text("bob:new")
    assert identity(node, username="bob", password="new") == "bob"
    users.write_text("# users\r\nbob:wide\r\n", encoding="utf-16")
    assert identity(node, username="bob", password="wide") == "bob"
    users.write_text("  \n\t# indented: comment\n\u00a0\nbob:a #1\nbob:a #1\n")
    assert identity(node, username="bob", password="a #1") == "bob"
    users.write_text("")
    assert identity(node, username="bob", password="a #1") is None


def test_a_bad_edit_leaves_the_users_in_force(own_node: Start, users: Path) -> None:
    node = own_node("--zookeeper-users-file", str(users))
    for line, cause in [("eve", "the line must be"), ("eve:hunter2 ", "the password begins or ends"),
                        ("eve\u00a0:hunter2", "the name begins or ends"), ("bob:hunter2", "an earlier line"),
                        ("eve:\0", "the line contains a NUL")]:
        users.write_text(f"bob:new\n{line}\n")
        assert identity(node, **BOB) == "bob" and identity(node, username="bob", password="new") is None
        assert node.log_text().count(f"line 2 of --zookeeper-users-file {users}: {cause}") == 1
    users.unlink()
    assert identity(node, **BOB) == "bob" and "cannot read --zookeeper-users-file" in node.log_text()
    users.write_text("bob:new")
    assert identity(node, **BOB) is None and "hunter2" not in node.log_text()


def test_open_sessions_share_the_limit_on_attempts(own_node: Start, users: Path) -> None:
    node = own_node("--zookeeper-users-file", str(users))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.session()) for _ in range(500)]
        began = time.monotonic()
        with burst(node):
            for client in clients:
                client.send(sasl(b"junk"))
        assert all(client.next_reply().error == Error.AUTH_FAILED for client in clients)
        assert 0 < times_limited(node, "refusals_per_address") <= 300
        assert len(clients) <= 210 + 100 * (time.monotonic() - began)
    assert identity(node, username="bob", password="a: secret") == "bob"


def test_unfinished_and_malformed_exchanges_prove_nothing(own_node: Start, users: Path, kdc: Kdc) -> None:
    node = own_node("--zookeeper-users-file", str(users), *kerberos_flags(kdc))
    for tokens in [b"\x60junk"], [b"", b""], [b"", b'username="bob'], [b"", bytes(5000)], [bytes(100_000)]:
        with node.session() as client:
            assert client.pipeline([sasl(token) for token in tokens])[-1].error == Error.AUTH_FAILED
    with node.session() as client:
        assert client.pipeline([sasl(None), WHO_AM_I])[-1].error == Error.AUTH_REQUIRED
    with node.session() as client:
        client.send(sasl(b""))
    assert node.stop() == 0


@pytest.mark.parametrize("strip, name",
                         [("none", f"{USER}@{HOME}"), ("host", f"alice@{HOME}"), ("realm", USER), ("both", "alice")])
def test_only_principals_of_the_default_realm_are_shortened(own_node: Start, kdc: Kdc, strip: str, name: str) -> None:
    node = own_node(*kerberos_flags(kdc), "--zookeeper-principal-strip", strip)
    kdc.log_in(HOME)
    assert identity(node) == identity(node, authorization_id="root") == name
    kdc.log_in(AWAY)
    assert identity(node) == f"{USER}@{AWAY}"


@needs_clock_shim
def test_an_expired_ticket(own_node: Start, kdc: Kdc, tmp_path: Path) -> None:
    (tmp_path / "ahead").write_text("7200")
    node = own_node(*kerberos_flags(kdc), preload=SHIM, environment={"SHIM_AHEAD": str(tmp_path / "ahead")})
    kdc.log_in(HOME)
    assert identity(node) is None and "Ticket expired" in node.log_text()


@pytest.mark.parametrize("name", ["bob", f"{USER}@{HOME}"])
def test_the_java_client_with_its_jaas_file(own_node: Start, tmp_path: Path, users: Path, kdc: Kdc, name: str) -> None:
    node = own_node("--zookeeper-users-file", str(users), *kerberos_flags(kdc))
    module = 'org.apache.zookeeper.server.auth.DigestLoginModule required username="bob" password="a: secret"'
    if name != "bob":
        module = ("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true "
                  f'keyTab="{kdc.user_keytab}" principal="{name}"')
    (tmp_path / "jaas").write_text(f"Client {{ {module}; }};")
    done = subprocess.run(["java", *java.QUICK, "-cp", jars.class_path("zookeeper"), "-Dzookeeper.fips-mode=false",
                           f"-Djava.security.auth.login.config={tmp_path}/jaas", f"-Djava.security.krb5.conf={kdc.config}",
                           f"-Dzookeeper.server.principal={SERVICE}", "org.apache.zookeeper.ZooKeeperMain",
                           "-server", node.hosts, "whoami"],
                          capture_output=True, text=True, timeout=300, check=False)
    assert f"sasl: {name}" in done.stdout, done.stderr[-3000:]


def test_the_library_is_loaded_only_when_it_is_configured(node: ZooKeeperNode) -> None:
    assert "libsasl" not in Path(f"/proc/{node.pid}/maps").read_text()


@pytest.mark.parametrize("flags, message", [
    ("users-file=missing", "cannot read --zookeeper-users-file"), ("users-file=bad", "line 2 of"), ("keytab=bad", "set both"),
    ("keytab=missing principal=a/b", "cannot read --zookeeper-keytab"), ("keytab=bad principal=a", "must be SERVICE/HOST"),
    ("require-auth", "needs --zookeeper-users-file"), ("superuser=ip:127.0.0.1", "must be digest:"),
    ("timeout-min=1m", "must not exceed")])
def test_a_wrong_setting_prevents_the_start(tmp_path: Path, flags: str, message: str) -> None:
    (tmp_path / "bad").write_text("bob:secret\ncarol\n")
    node = ZooKeeperNode(tmp_path, *(f"--zookeeper-{flag}" for flag in flags.split())).launch()
    assert node.wait_exit() != 0 and message in node.log_text() and not node.data.exists()
