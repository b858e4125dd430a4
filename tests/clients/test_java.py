"""What only the Java library has: its JUnit tests, the page for Curator users, PEM files, and a JVM that exits by itself."""

import re
import subprocess
from pathlib import Path

import pytest

from tests.clients.driver import LIMIT_S, Driver, environment, missing_tools
from tests.clients.drivers import register_java
from tests.support import java
from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import TOP, Node, binary

pytestmark = pytest.mark.skipif(bool(missing_tools("java")), reason=missing_tools("java"))

UNCLOSED = """Client open = Client.create();
open.lock("unclosed");
open.lockAsync("unclosed");
open.work("unclosed", Json.class, WorkOptions.concurrency(1), task -> null);
open.watch(WatchOptions.prefix("/kv/"), changes -> {});
"""
EXIT = """CompletableFuture<Void> hooked = new CompletableFuture<>();
Running candidate = client.lead("exit", LeadOptions.defaults(), term -> { hooked.get(); System.exit(0); });
Runtime.getRuntime().addShutdownHook(new Thread(candidate::close));
hooked.complete(null);
candidate.await();
"""


def run(command, **variables):
    done = subprocess.run(command, capture_output=True, text=True, timeout=4 * LIMIT_S, env=environment(**variables))
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_junit_tests_pass(tmp_path):
    java.javac(tmp_path, Path(__file__).with_name("java").glob("*.java"), java.library(), *java.JUNIT)
    run(java.junit("coordd", tmp_path), COORD_BINARY=binary(), TEST_EXAMPLES=str(TOP / "api/openapi/examples.json"),
        TEST_VECTORS=str(Path(__file__).with_name("choice_vectors.txt")))


def test_the_recipes_run_and_nothing_keeps_the_jvm_alive(tmp_path):
    page = (java.LIBRARY / "curator.md").read_text()
    blocks = re.findall(r"(?ms)^```java\n(.*?)^```\n(?:```text\n(.*?)^```\n)?", page)
    assert len(blocks) == page.count("\n## ")
    sources, outputs = zip(*blocks, (UNCLOSED, ""))
    command, exiting = register_java.examples(tmp_path, ["".join(f"{{\n{source}}}\n" for source in sources), EXIT])
    with Node(tmp_path / "node") as node:
        assert run(command, COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}") == "".join(outputs)
        run(exiting, COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}")


def test_key_formats_and_the_name_in_a_certificate(tmp_path):
    authority, (plain, secure) = Authority(tmp_path, "ca"), free_ports(2)
    server, ec = authority.certificate("n1", names="IP:127.0.0.1"), authority.certificate("alice")
    rsa = tmp_path / "rsa.crt", tmp_path / "rsa.key"
    run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=alice", "-out", rsa[0], "-keyout", rsa[1]])
    (tmp_path / "trusted").write_text(authority.ca.read_text() + rsa[0].read_text())
    (tmp_path / "admin").touch(0o600)
    (tmp_path / "admin").write_text("0123456789" * 4)
    flags = ["--listen", f"http://127.0.0.1:{plain},127.0.0.1:{secure},127.0.0.2:{secure}", "--tls-cert", server[0],
             "--tls-key", server[1], "--tls-client-ca", tmp_path / "trusted", "--admin-token-file", tmp_path / "admin"]
    urls, me = [f"https://127.0.0.1:{secure}"], {"operation": "auth.me", "arguments": {}}
    with Node(tmp_path / "node", *map(str, flags)), Driver("java", register_java.drivers(tmp_path)["java"], tmp_path) as driver:
        for cert, key in ec, rsa:
            both = key.with_suffix(".both")
            both.write_text(run(["openssl", "pkey", "-traditional", "-in", key]) + cert.read_text(), newline="\r\n")
            assert "alice" in str(driver.client(urls, ca=authority.ca, cert=both, key=both).do("call", **me))
        assert "no unencrypted PEM key" in driver.client(urls, cert=ec[0], key=ec[0]).created.error("invalid")["message"]
        assert "no PEM certificate" in driver.client(urls, ca=ec[1]).created.error("invalid")["message"]
        misnamed = driver.client([f"https://127.0.0.2:{secure}"], ca=authority.ca)
        assert "subject alternative name" in misnamed.send("call", **me).error("unavailable")["message"]
