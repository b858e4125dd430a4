"""The files of the admin tokens and the cluster secrets, and the warnings about weak settings."""

import signal

import pytest

from tests.support.node import Node, until
from tests.support.stream import Stream

OLD, NEW = "the-old-admin-token", "the-new-admin-token"


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def accepted(node):
    return [token for token in (OLD, NEW) if node.request("GET", "/v1/auth/me", headers=bearer(token))[0] == 200]


def reload(node):
    before = node.log_text().count("SIGHUP: reloaded")
    node.signal(signal.SIGHUP)
    until(lambda: node.log_text().count("SIGHUP: reloaded") > before, "the node has reloaded")


def test_only_the_removal_of_an_admin_token_ends_streams(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    first.write_text(OLD)
    with Node(tmp_path, "--admin-token-file", "first", "--second-admin-token-file", "second") as node:
        until(lambda: accepted(node) == [OLD], "access control is on")
        stream = Stream(node.port, "/v1/watch?path=/kv/a", headers=bearer(OLD))
        assert stream.head()[0] == 200
        for texts, expected in (((OLD, " \r\n"), [OLD]), ((OLD, NEW), [OLD, NEW]), ((NEW, OLD), [OLD, NEW]),
                                ((NEW, "two words"), [OLD, NEW])):
            first.write_text(texts[0])
            second.write_text(texts[1])
            reload(node)
            assert accepted(node) == expected
            assert node.request("PUT", "/v1/kv/a", "x", bearer(OLD))[0] in (200, 201)
            assert stream.event()["path"] == "/kv/a"
        assert "--second-admin-token-file second holds more than one word" in node.log_text()
        second.unlink()
        reload(node)
        events, clean = stream.rest()
        assert clean and events[-1]["type"] == "end"
        assert accepted(node) == [NEW]
        stream.close()


def test_the_metrics_token_reads_only_the_metrics(tmp_path):
    def status(token, path, method="GET"):
        return node.request(method, path, headers=bearer(token))[0]

    first, second, file = "the-first-metrics-token", "the.second.metrics-token", tmp_path / "metrics"
    (tmp_path / "admin").write_text(OLD)
    file.write_text(first + "\n")
    with Node(tmp_path, "--admin-token-file", "admin", "--metrics-token-file", "metrics") as node:
        until(lambda: accepted(node) == [OLD], "access control is on")
        assert [status(first, path) for path in ("/metrics", "/v1/stats", "/v1/capacity")] == [200] * 3
        assert {status(first, f"/v1/{path}") for path in ("kv", "auth/me", "snapshot", "clients")} == {401}
        assert status(first, "/v1/auth", "DELETE") == status(second, "/metrics") == status("", "/metrics") == 401
        file.write_text(second)
        until(lambda: status(second, "/metrics") == 200, "the node has read the changed file", pause_s=0.1)
        assert status(first, "/metrics") == 200, "the scraper may not have the new token yet"
        file.write_text("short")
        reload(node)
        assert (status("short", "/metrics"), status(second, "/metrics")) == (401, 200)
        file.unlink()
        reload(node)
        assert status(first, "/metrics") == status(second, "/metrics") == 401
        assert node.stop() == 0
        assert accepted(node.start()) == [OLD]
        assert first not in node.log_text()


@pytest.mark.parametrize("token, flags, refusal", [
    (OLD, ["--metrics-token-file", "short"], "--metrics-token-file short is short"),
    ("x" * 15, [], "--admin-token-file admin is short"),
    (OLD, ["--second-admin-token-file", "short"], "--second-admin-token-file short is short"),
    (OLD, ["--peer-listen", "127.0.0.1:0"], "needs a protected peer port"),
    (OLD, ["--join", "127.0.0.1:1"], "needs a protected peer port"),
    (OLD, ["--peer-listen", "127.0.0.1:0", "--cluster-secret-file", "admin"], None),
    ("x" * 16, [], None)])
def test_a_node_does_not_start_with_a_weak_setting(tmp_path, token, flags, refusal):
    (tmp_path / "admin").write_text(token)
    (tmp_path / "short").write_text("x")
    node = Node(tmp_path, "--admin-token-file", "admin", *flags)
    if refusal:
        assert node.launch().wait_exit() == 2 and refusal in node.log_text()
        return
    with node:
        until(lambda: node.request("GET", "/v1/kv", headers=bearer(token))[0] == 200, "the token works")


@pytest.mark.parametrize("flag, missing", [("--second-admin-token-file=a", "--admin-token-file"),
                                           ("--second-cluster-secret-file=a", "--cluster-secret-file"),
                                           ("--tls-client-auth=required", "--tls-client-ca")])
def test_a_setting_that_depends_on_another(run, flag, missing):
    code, said = run("serve", "--data-dir", "data", "--listen", "127.0.0.1:0", flag)
    assert code == 2 and said.rstrip().endswith(missing)
