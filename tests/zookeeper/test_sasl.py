"""SASL with DIGEST-MD5 and Kerberos, with the library that kazoo uses and with ZooKeeper's own client."""

import contextlib
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support import java
from tests.support.clocks import SHIM, needs_clock_shim
from tests.support.rate_limits import burst, times_limited
from tests.zookeeper import jars
from tests.zookeeper.kdc import AWAY, HOME, SERVICE, USER, Kdc
from tests.zookeeper.servers import ZooKeeperNode
from tests.zookeeper.wire import WHO_AM_I, Error, sasl

puresasl = pytest.importorskip("puresasl.client")
Start = Callable[..., ZooKeeperNode]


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


def identity(node: ZooKeeperNode, **credentials: str) -> str | None:
    """Uses Kerberos unless there is a password. Returns None if the node rejects the client."""
    host, name = ("zk-sasl-md5", "DIGEST-MD5") if "password" in credentials else ("localhost", "GSSAPI")
    mechanism, challenge = puresasl.SASLClient(host, "zookeeper", name, **credentials), None
    with node.session() as client:
        while not mechanism.complete:
            token = mechanism.process(challenge)
            if mechanism.complete and not token:
                break
            error, challenge, *_ = client.reply(sasl(token or b""))
            if error:
                assert error == Error.AUTH_FAILED and client.wait_closed() == []
                return None
        return dict(client.call(WHO_AM_I))["sasl"]


def test_passwords(own_node: Start, users: Path) -> None:
    node = own_node("--zookeeper-users-file", str(users), "--zookeeper-require-auth")
    assert identity(node, username="bob", password="a: secret") == "bob"
    assert identity(node, username="carol@example.com", password="another") == "carol@example.com"
    for name, password in ("bob", "another"), ("nobody", "another"), ("nobody", ""):
        assert identity(node, username=name, password=password) is None
    users.write_text("bob:new")
    assert identity(node, username="bob", password="new") == "bob"
    users.unlink()
    assert identity(node, username="bob", password="new") is None and "cannot read --zookeeper-users-file" in node.log_text()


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
