"""The static program of a release works in a root directory that holds nothing else. The arm64 program runs under qemu."""

import json
import re
import shlex
import shutil
import signal
import socket
import struct
import subprocess
import tarfile
import tempfile
import threading
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from tests.deploy.conftest import TREES, run
from tests.support.authority import Authority
from tests.support.bare_system import RELEASE, System, needs_release, stem, with_proc
from tests.support.crashes import logged_record, records
from tests.support.node import TOP, Client, Node, binary, until
from tests.support.private_network import private_network

pytestmark = needs_release

NAME = "node.example"
BUNDLES = {"debian": "etc/ssl/certs/ca-certificates.crt", "rhel": "etc/pki/tls/certs/ca-bundle.crt",
           "fedora": "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "suse": "etc/ssl/ca-bundle.pem",
           "openssl": "etc/ssl/cert.pem"}
FIPS_ONLY = """openssl_conf = main
config_diagnostics = 1
[main]
providers = providers
alg_section = algorithms
[providers]
fips = fips
[fips]
activate = 1
[algorithms]
default_properties = fips=yes
"""


@pytest.fixture(scope="module")
def scratch():
    with tempfile.TemporaryDirectory(dir=TREES) as directory:  # /tmp may not allow programs.
        for path in RELEASE.glob("*-static.tar.gz"):
            with tarfile.open(path) as archive:
                archive.extractall(directory)
        yield Path(directory)


@pytest.fixture(scope="module")
def qemu(scratch):
    debian = System("trixie", scratch)  # Debian 12's qemu refuses the memory map of the state store.
    debian.shell("apt-get -qq update; apt-get -qq download qemu-user; dpkg-deb -x qemu-user_*.deb /qemu")
    return debian.root / "qemu/usr/bin/qemu-aarch64"


@pytest.fixture(params=["amd64", pytest.param("arm64", marks=pytest.mark.campaign)])
def root(request, scratch, tmp_path, monkeypatch):
    """TEST_COORDD runs the program in this directory. /native is a program that its commands can start."""
    directory, command = Path(tempfile.mkdtemp(dir=scratch)), "/coordd"
    (directory / "coordd").hardlink_to(scratch / f"{stem(request.param)}-static/coordd")
    (directory / "native").hardlink_to(scratch / f"{stem('amd64')}-static/coordd")
    if request.param == "arm64":
        (directory / "qemu").hardlink_to(request.getfixturevalue("qemu"))
        command = "/qemu /coordd"
    wrapper = directory.with_suffix(".sh")
    wrapper.write_text(f'#!/bin/sh\nexec {shutil.which("chroot")} {shlex.quote(str(directory))} {command} "$@"\n')
    wrapper.chmod(0o755)
    monkeypatch.setenv("TEST_COORDD", str(wrapper))
    for variable in "SSL_CERT_FILE", "SSL_CERT_DIR", "TZDIR":
        monkeypatch.delenv(variable, raising=False)
    with private_network():
        yield directory


def write(root, name, text):
    (root / name).parent.mkdir(parents=True, exist_ok=True)
    (root / name).write_text(text)


def coordd(*arguments, prefix=()):
    return subprocess.run([*prefix, binary(), *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)


def locks(endpoint, *options):
    done = coordd("lock", "job", "--ttl", "1h", "--endpoints", endpoint, *options, "--", "/native", "version",
                  prefix=with_proc(Path(binary()).with_suffix("")))
    assert done.returncode == 0 and done.stdout.startswith("coordd "), done


@contextmanager
def tls_node(root, tmp_path):
    """Yields the HTTPS endpoint of a node whose CA is /ca.pem."""
    authority = Authority(tmp_path, "authority")
    for path in (authority.ca, *authority.certificate(NAME)):
        shutil.copy(path, root)
    write(root, "etc/hosts", f"127.0.0.1 {NAME}\n")
    with Node(tmp_path, "--listen", "https://127.0.0.1:0", "--hosts", NAME, "--tls-cert", f"/{NAME}.pem",
              "--tls-key", f"/{NAME}.key", data="/data") as node:
        yield f"https://{NAME}:{node.port}"


@contextmanager
def name_server():
    """Resolves every name to 127.0.0.1."""
    def serve():
        while query := (request := server.recvfrom(512))[0]:
            question = query[12:query.index(0, 12) + 5]
            answers = [struct.pack("!3HIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1)] if question[-4:-2] == b"\0\1" else []
            header = query[:2] + struct.pack("!5H", 0x8180, 1, len(answers), 0, 0)
            server.sendto(b"".join([header, question, *answers]), request[1])

    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.53", 53))
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield
        finally:
            server.sendto(b"", server.getsockname())
            thread.join()


def test_it_serves_and_runs_client_commands(root, tmp_path):
    with Node(tmp_path, data="/data") as node:
        assert node.request("POST", "/v1/locks/first/acquire?ttl=1h&owner=alice")[0] == 201
        locks(f"http://127.0.0.1:{node.port}")
        locks(f"http://localhost:{node.port}")
        assert "The coordd manual" in node.request("GET", "/guide/")[2]
    with Node(tmp_path, data="/data") as node:
        assert node.request("POST", "/v1/locks/first/acquire?ttl=1h&owner=bob")[0] == 423


def test_it_records_a_crash(root, tmp_path):
    node = Node(tmp_path, data="/data").start()
    node.signal(signal.SIGSEGV)  # qemu does not pass SIGABRT on to the program.
    assert node.wait_exit()
    stack = records(root / "data")[0]["stack"]
    assert len(stack.split()) > 2 and logged_record(node)["stack"] == stack


def test_it_resolves_names_whatever_nsswitch_demands(root, tmp_path):
    write(root, "etc/nsswitch.conf", "hosts: mdns4 resolve\n")
    write(root, "etc/resolv.conf", "nameserver 127.0.0.53\nsearch example\n")
    flags = "--listen", f"{NAME}:0", "--hosts", "node", "--accept-access-gap", "http"
    with name_server(), Node(tmp_path, *flags, data="/data") as node:
        locks(f"http://node:{node.port}")


def test_it_uses_tls_whatever_the_openssl_settings_demand(root, tmp_path):
    write(root, "usr/lib/ssl/openssl.cnf", FIPS_ONLY)
    with tls_node(root, tmp_path) as endpoint:
        locks(endpoint, "--ca", "/ca.pem")


def test_it_finds_the_cas_of_each_distribution(root, tmp_path, monkeypatch):
    with tls_node(root, tmp_path) as endpoint:
        def health(*options):
            return coordd("health", "--endpoints", endpoint, *options)

        done = health()
        assert done.returncode == 1 and "see --ca" in done.stderr and BUNDLES["debian"] in done.stderr, done
        for bundle in BUNDLES.values():
            write(root, bundle, (root / "ca.pem").read_text())
            assert health().returncode == 0, bundle
            (root / bundle).unlink()

        stranger = Authority(tmp_path, "stranger").ca.read_text()
        write(root, "stranger.pem", stranger)
        write(root, BUNDLES["rhel"], (root / "ca.pem").read_text())
        assert "cannot verify" in health("--ca", "/stranger.pem").stderr
        write(root, BUNDLES["rhel"], stranger)
        assert "cannot verify" in health().stderr

        (root / BUNDLES["rhel"]).unlink()
        hashed = run("openssl", "x509", "-noout", "-subject_hash", "-in", str(root / "ca.pem"))
        write(root, f"cas/{hashed}.0", (root / "ca.pem").read_text())
        for variable, value in ("SSL_CERT_FILE", "/ca.pem"), ("SSL_CERT_DIR", "/cas"):
            with monkeypatch.context() as patch:
                patch.setenv(variable, value)
                assert health().returncode == 0, variable


def test_it_knows_every_time_zone(root, tmp_path):
    table = (TOP / "lib/coord/calendar/zone_table.c").read_text()
    irregular = re.search(r'\{"",\s+"(.*?)"\}', table, re.S)[1].replace('"', "").split()
    tzdata = next(TREES.glob("builds/static-amd64-*/usr/share/zoneinfo"))
    with Node(tmp_path, data="/data") as node:
        for name in ["Europe/Berlin", "Africa/Casablanca", "Australia/Lord_Howe", *irregular]:
            status, _, schedule = node.request("PUT", "/v1/schedules/s", {"queue": "q", "cron": "0 12 1 */3 *",
                                                                          "time_zone": name.lower()})
            assert status in (200, 201) and schedule["time_zone"] == name, schedule
            with open(tzdata / name, "rb") as file:
                zone = ZoneInfo.from_file(file)
            assert [datetime.fromisoformat(each).astimezone(zone).hour for each in schedule["upcoming"]] == [12] * 5, name
        assert node.request("PUT", "/v1/schedules/s", {"queue": "q", "cron": "0 0 * * *", "time_zone": "Asia/Gaz"})[0] == 400


def test_health_checks_need_a_shell_only_for_commands(root, tmp_path):
    with Node(tmp_path, data="/data") as node:
        url = f"http://127.0.0.1:{node.port}"
        member = "member", "web", "a", "--endpoints", url
        done = coordd(*member, "--check", "true")
        assert done.returncode == 125 and "--check cannot run /bin/sh: No such file" in done.stderr, done
        with subprocess.Popen([binary(), *member, "--check-http", f"{url}/readyz", "--check-tcp", url[7:]]) as process:
            try:
                until(lambda: node.request("GET", "/v1/groups/web/members/a")[2].get("health") == "pass", "it is healthy")
            finally:
                process.terminate()


@pytest.mark.parametrize("flags", [["--zookeeper-users-file", "/file"],
                                   ["--zookeeper-keytab", "/file", "--zookeeper-principal", "zookeeper/host"]])
def test_sasl_is_rejected_with_a_remedy(root, flags):
    write(root, "file", "")
    done = coordd("serve", "--data-dir", "/data", "--listen", "127.0.0.1:0", "--zookeeper-listen", "127.0.0.1:0", *flags)
    assert done.returncode == 1 and f"{flags[0]} needs Cyrus SASL, which the static program cannot load" in done.stderr, done


def test_the_sandbox_stage_of_the_dockerfile(root):
    """Runs the stage's command and health check with its user and variables, and reaches the node by a service name."""
    stage = (TOP / "deploy/Dockerfile").read_text().split(" AS sandbox\n")[1].split("\nFROM ")[0].replace("\\\n", "")
    field = dict(line.split(" ", 1) for line in stage.splitlines() if line[:1].isupper())
    (root / "tmp").mkdir()
    (root / "tmp").chmod(0o1777)
    root.chmod(0o755)
    wrapper = Path(binary())
    wrapper.write_text(wrapper.read_text().replace("chroot ", f"chroot --userspec={field['USER']} ", 1))

    def command(words):
        assert words[0] == "coordd"
        return ["env", "-i", *field["ENV"].split(), binary(), *words[1:]]

    check = command(json.loads(field["HEALTHCHECK"].partition("CMD")[2]))
    assert subprocess.run(check).returncode == 1
    with subprocess.Popen(command(json.loads(field["ENTRYPOINT"]) + json.loads(field["CMD"]))) as process:
        try:
            until(lambda: process.poll() is not None or subprocess.run(check).returncode == 0, "it is healthy", pause_s=0.1)
            with Client(int(field["EXPOSE"]), "127.0.0.2") as client:
                status, headers, _ = client.request("POST", "/v1/sandbox/reset", headers={"Host": "coordd:7400"})
            assert (status, headers["Coord-Sandbox"]) == (200, "true")
        finally:
            process.terminate()
    assert process.returncode == 0
