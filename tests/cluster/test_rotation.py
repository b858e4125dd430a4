"""Rotates every credential of a cluster under load, as api/guide/security.md describes it.

Each kind of credential is a generator in ROTATIONS. It changes files or calls the API, and then yields. After each round of
yields, the test makes all nodes load the files. After its last yield, a generator checks whether the old credential is accepted.
A `coordd lock` job runs all the while with the access token `job`, which it reads from the file of that name.
"""

import contextlib
import http.client
import itertools
import os
import re
import secrets
import select
import shutil
import signal
import subprocess
import threading
import uuid
from pathlib import Path

import pytest

from tests.support.authority import Authority, client_context
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.node import BROKEN, binary, read_answer, until
from tests.support.releases import LAST_RELEASE, needs_released, run

pytestmark = pytest.mark.skipif(not shutil.which("openssl"), reason="no openssl to make certificates")


def replace(path, text):
    """Running programs read these files at any time, so they must never see half of one."""
    temporary = path.with_suffix(".new")
    temporary.write_text(text)
    temporary.chmod(0o600)
    temporary.rename(path)


class Secured:
    """Three nodes with a cluster secret, an admin token, and TLS on both ports. Their plain HTTP ports serve the test itself."""

    def __init__(self, directory):
        self.directory = directory
        self.cluster = Cluster(directory, 3, *STEADY, "--config", str(directory / "settings"))
        self.tls_ports = dict(zip(self.cluster.founders, free_ports(3)))
        self.node_ca, self.client_ca = Authority(directory, "nodes"), Authority(directory, "clients")
        # The load holds this lock during each request, so that none is in flight when its credential changes.
        self.lock = threading.Lock()
        files = {"admin-token-file": "admin", "second-admin-token-file": "admin2", "second-cluster-secret-file": "secret2",
                 "peer-ca": "node-cas", "tls-client-ca": "client-cas"}
        replace(directory / "settings", "".join(f"{key} = {directory / name}\n" for key, name in files.items()))
        replace(directory / "admin", secrets.token_hex())
        self.trust("node-cas", self.node_ca)
        self.trust("client-cas", self.client_ca)
        self.issue_node_certificates()
        self.identity = self.client_ca.certificate("load")
        for name, node in self.cluster.nodes.items():
            node.flags[node.flags.index("--listen") + 1] = f"http://127.0.0.1:{node.port},127.0.0.1:{self.tls_ports[name]}"
            node.flags += ["--tls-cert=cert", "--tls-key=key", "--peer-cert=cert", "--peer-key=key"]

    def trust(self, file, *authorities):
        replace(self.directory / file, "".join(authority.ca.read_text() for authority in authorities))

    def issue_node_certificates(self):
        issued = {name: self.node_ca.certificate(name, names=f"DNS:{name},IP:127.0.0.1") for name in self.cluster.nodes}
        for name, (cert, key) in issued.items():
            replace(self.cluster[name].directory / "cert", cert.read_text())
            replace(self.cluster[name].directory / "key", key.read_text())

    def as_admin(self, method, path, body=None, at="n1"):
        token = (self.directory / "admin").read_text()
        status, _, response = self.cluster[at].request(method, path, body, {"Authorization": f"Bearer {token}"})
        assert status < 300, response
        return response

    def over_tls(self, name, method, path, headers=None, identity=None):
        """Uses a new connection, so that every request also tests the handshake."""
        context = client_context(self.directory / "node-cas", identity)
        connection = http.client.HTTPSConnection("127.0.0.1", self.tls_ports[name], timeout=60, context=context)
        with contextlib.closing(connection):
            connection.request(method, path, headers=headers or {})
            return read_answer(connection)

    def wait_until_linked(self):
        def linked():
            members = self.as_admin("GET", "/v1/cluster")["members"]
            return all(member["healthy"] for member in members)

        until(linked, "all members are healthy", pause_s=0.05)


# --- the credentials


def cluster_secret(secured):
    old = secured.cluster.secret.read_text()
    replace(secured.directory / "secret2", secrets.token_hex())
    yield
    (secured.directory / "secret2").rename(secured.cluster.secret)
    yield
    replace(secured.directory / "old-secret", old)
    check_cannot_join(secured, "old-secret", secured.node_ca, "the cluster secret differs")


def admin_token(secured):
    old = (secured.directory / "admin").read_text()
    replace(secured.directory / "admin2", secrets.token_hex())
    yield
    with secured.lock:
        (secured.directory / "admin2").rename(secured.directory / "admin")
    yield
    for name in secured.cluster.nodes:
        assert secured.over_tls(name, "GET", "/v1/auth/me", {"Authorization": f"Bearer {old}"})[0] == 401


def node_certificates(secured):
    old, new = secured.node_ca, Authority(secured.directory, "new-nodes")
    secured.trust("node-cas", old, new)
    yield
    secured.node_ca = new
    secured.issue_node_certificates()
    yield
    secured.trust("node-cas", new)
    yield
    check_cannot_join(secured, "secret", old, "closed the connection|connection was lost|unknown ca")


def client_certificates(secured):
    old, old_identity, new = secured.client_ca, secured.identity, Authority(secured.directory, "new-clients")
    secured.trust("client-cas", old, new)
    yield
    identity = new.certificate("load")
    with secured.lock:
        secured.identity = identity
    yield
    secured.trust("client-cas", new)
    yield
    for name in secured.cluster.nodes:
        with pytest.raises(OSError, match="unknown ca"):
            secured.over_tls(name, "GET", "/v1/auth/me", identity=old_identity)


def access_token(secured):
    old = (secured.directory / "job").read_text()
    replace(secured.directory / "job", secured.as_admin("POST", "/v1/auth/tokens/job/rotate?grace=1h")["token"])
    yield
    assert secured.over_tls("n1", "GET", "/v1/auth/me", {"Authorization": f"Bearer {old}"})[2]["identity"] == "job"


ROTATIONS = [cluster_secret, admin_token, access_token, node_certificates, client_certificates]


def check_cannot_join(secured, secret, authority, reason):
    cluster = secured.cluster
    cert, key = authority.certificate("n4")
    node = cluster.make("n4", "--join", cluster.address("n1"), f"--peer-cert={cert}", f"--peer-key={key}")
    del cluster.nodes["n4"]
    node.flags[node.flags.index("--config"):node.flags.index("--config") + 2] = [f"--peer-ca={secured.directory / 'node-cas'}"]
    node.flags[node.flags.index("--cluster-secret-file") + 1] = str(secured.directory / secret)
    try:
        node.launch()
        until(lambda: re.search(f"connected to a peer|cannot connect to a peer.*({reason})", node.log_text()),
              "the node has dialled", pause_s=0.02)
        assert "connected to a peer" not in node.log_text()
    finally:
        node.kill9()


# --- how the nodes load the files


def by_sighup(secured, load):
    for node in secured.cluster.nodes.values():
        before = node.log_text().count('SIGHUP: reloaded"')
        node.signal(signal.SIGHUP)
        until(lambda node=node, before=before: node.log_text().count('SIGHUP: reloaded"') > before, "the node has reloaded")
        load.wait_for_progress()


def by_restart(secured, load):
    for name in secured.cluster.nodes:
        secured.cluster.stop(name)
        secured.cluster.restart(name)
        secured.wait_until_linked()
        load.wait_for_progress()


# --- the clients


class Load(threading.Thread):
    """Increments a counter through all nodes, alternately as the admin and with a client certificate.

    It retries when a node is down or has no leader. A rejected certificate or token fails the test.
    """

    def __init__(self, secured):
        super().__init__(daemon=True)
        self.secured, self.count, self.error, self.ending = secured, 0, None, threading.Event()
        self.nodes = itertools.cycle(secured.cluster.founders)

    def attempt(self, headers):
        with self.secured.lock:
            identity = self.secured.identity if self.count % 2 else None
            if not identity:
                headers = headers | {"Authorization": f"Bearer {(self.secured.directory / 'admin').read_text()}"}
            try:
                status, _, response = self.secured.over_tls(next(self.nodes), "POST", "/v1/counters/load/add", headers, identity)
            except BROKEN as error:
                assert "alert" not in str(error) and "verify" not in str(error), error
                return False
        assert status < 300 or status in (503, 504) or response["code"] == "duplicate_in_flight", response
        return status < 300

    def run(self):
        try:
            while not self.ending.wait(0.05):
                headers = {"Idempotency-Key": uuid.uuid4().hex}
                until(lambda headers=headers: self.attempt(headers), "the counter is incremented", pause_s=0.05)
                self.count += 1
        except AssertionError as error:
            self.error = error

    def wait_for_progress(self):
        goal = self.count + 2
        until(lambda: self.count >= goal or not self.is_alive(), "the load makes progress", pause_s=0.01)
        assert self.is_alive(), self.error


@contextlib.contextmanager
def running_load(secured):
    secured.as_admin("PUT", "/v1/auth/policies/cert:load", {"rules": [{"path": "/counters/load", "may": ["use"]}]})
    load = Load(secured)
    load.start()
    try:
        yield load
    finally:
        load.ending.set()
        load.join()
    assert not load.error
    assert secured.as_admin("GET", "/v1/counters/load")["value"] == load.count


@contextlib.contextmanager
def running_command(secured, command, *arguments):
    """Runs a client command that reads its CAs and its token from the files that the rotations change."""
    endpoints = ",".join(f"https://127.0.0.1:{port}" for port in secured.tls_ports.values())
    environment = {name: value for name, value in os.environ.items() if not name.startswith("COORD")}
    line = [binary(), command, "--endpoints", endpoints, "--ca", "node-cas", "--token-file", "job", *arguments]
    with subprocess.Popen(line, cwd=secured.directory, env=environment, text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def running_job(secured):
    """A `coordd lock` job must renew its lease after the rotation, and run to its end."""
    def time_left():
        return secured.as_admin("GET", "/v1/locks/job")["holders"][0]["expires_in_ms"]

    with running_command(secured, "lock", "job", "--ttl", "30s", "--", "sh", "-c", "echo started; read line; echo $line") as job:
        assert job.stdout.readline() == "started\n"
        yield
        samples = [time_left()]
        until(lambda: samples.append(time_left()) or samples[-1] > samples[-2] + 1000, "the job renews its lease", pause_s=0.2)
        assert job.communicate("finished\n", timeout=120)[0] == "finished\n" and job.returncode == 0
    assert [past["reason"] for past in secured.as_admin("GET", "/v1/locks/job")["history"]] == ["released"]


@contextlib.contextmanager
def running_watch(secured):
    """This client has already used the old CA file when the rotation begins, and must reconnect with the new one."""
    def wait_for_event(key):
        def seen():
            secured.as_admin("PUT", f"/v1/kv/{key}", "x")
            readable = select.select([watch.stdout], [], [], 0.2)[0]
            return readable and f"/kv/{key}".encode() in os.read(watch.stdout.fileno(), 65536)

        until(lambda: watch.poll() is not None or seen(), f"the watch reports {key}")
        assert watch.poll() is None

    with running_command(secured, "watch", "/kv/") as watch:
        wait_for_event("before")
        yield
        wait_for_event("after")


@pytest.mark.parametrize("load_files", [by_sighup, by_restart])
def test_all_credentials_rotate_under_load(tmp_path, load_files):
    secured = Secured(tmp_path)
    with secured.cluster as cluster:
        rules = [{"path": "/locks/job", "may": ["read", "use"]}, {"path": "/kv/*", "may": ["read"]}]
        secured.as_admin("PUT", "/v1/auth/policies/job", {"rules": rules})
        replace(tmp_path / "job", secured.as_admin("POST", "/v1/auth/tokens?name=job&policies=job")["token"])
        with running_job(secured), running_watch(secured), running_load(secured) as load:
            for _ in itertools.zip_longest(*(rotation(secured) for rotation in ROTATIONS)):
                load_files(secured, load)
            # Links between members outlive a SIGHUP, so only a restart shows that members accept each other now.
            cluster.stop("n1")
            cluster.restart("n1")
            secured.wait_until_linked()
            load.wait_for_progress()


def test_a_founding_node_ends_the_requests_of_a_replaced_admin_token(tmp_path):
    """The node learns of its first admin token before it has a cluster."""
    secured = Secured(tmp_path)
    with secured.cluster as cluster, cluster["n1"].client() as client:
        old = {"Authorization": f"Bearer {(tmp_path / 'admin').read_text()}"}
        client.send("GET", "/v1/wait?until=key:never:exists&wait=30s", headers=old)
        secured.as_admin("PUT", "/v1/kv/other", "x")  # This gives the node time to accept the first request.
        replace(tmp_path / "admin", secrets.token_hex())
        cluster["n1"].signal(signal.SIGHUP)
        assert read_answer(client.connection)[0] == 401


def test_a_restarted_node_links_after_certificates_changed_without_a_signal(tmp_path):
    secured = Secured(tmp_path)
    with secured.cluster as cluster:
        secured.node_ca = Authority(tmp_path, "new-nodes")
        secured.issue_node_certificates()
        secured.trust("node-cas", secured.node_ca)
        cluster.stop("n3")
        cluster.restart("n3")
        secured.wait_until_linked()


@needs_released
def test_a_node_with_two_secrets_links_with_released_nodes(tmp_path):
    """The released nodes know only the second secret. A new node dials first, so it has to try both."""
    with run(LAST_RELEASE, lambda: Cluster(tmp_path, 1, *STEADY).start()) as cluster:
        replace(tmp_path / "newer", secrets.token_hex())
        node = cluster.make("n2", "--join", cluster.address("n1"), "--second-cluster-secret-file", str(cluster.secret))
        node.flags[node.flags.index("--cluster-secret-file") + 1] = str(tmp_path / "newer")
        cluster.restart("n2")
        until(lambda: "connected to a peer" in cluster["n1"].log_text(), "the released node has dialled, too")
        assert node.request("PUT", "/v1/kv/a", "x")[0] == 201


@needs_released
def test_the_secret_rotates_inside_tls_during_an_upgrade(tmp_path: Path) -> None:
    secured = Secured(tmp_path)
    with run(LAST_RELEASE, secured.cluster.start) as cluster:
        for _ in cluster_secret(secured):
            for name, program in ("n1", binary()), ("n2", binary()), ("n3", LAST_RELEASE):
                cluster.stop(name)
                run(program, lambda name=name: cluster.restart(name))
                secured.as_admin("PUT", "/v1/kv/a", name, at=name)
            secured.wait_until_linked()


@pytest.mark.timing
def test_the_removal_of_the_leader_after_a_reload_is_confirmed(cluster):
    """A reload makes nodes close their links to removed members, but the leader's response must arrive first."""
    leader, follower, _ = cluster.roles()
    cluster[follower].signal(signal.SIGHUP)
    until(lambda: "SIGHUP: reloaded" in cluster[follower].log_text(), "the node has reloaded")
    assert cluster[follower].request("PUT", "/v1/kv/a", "x")[0] == 201
    assert cluster.ask(follower, "DELETE", f"/v1/cluster/members/{leader}", timeout_s=60)[0] == 200
