"""The JSON gateway and its pages over HTTP/2, which proxies and curl choose."""

import base64
import json
import subprocess

import pytest

from tests.etcd.client import prefix_range, to_json
from tests.etcd.http2 import Connection
from tests.etcd.messages import METHODS
from tests.support.authority import Authority, client_context


@pytest.fixture
def raw(node):
    with Connection(node.etcd_port) as connection:
        yield connection


def body(method, **fields):
    return to_json(METHODS[method], fields).encode()


@pytest.mark.parametrize("request_", [
    ("GET", "/health", b""), ("HEAD", "/readyz", b""), ("GET", "/version", b""), ("GET", "/none", b""),
    ("GET", "/v3/kv/put", b""),
    ("POST", "/v3/kv/range", b'{"key": "YQ=="}'), ("POST", "/v3/kv/range", b"{"), ("POST", "/v3/kv/put", b""),
    ("POST", "/v3/cluster/member/add", b"{}"),
    ("POST", "/v3/watch", b"nonsense"), ("POST", "/v3/lease/keepalive", b""),
    ("POST", "/v3/lease/keepalive", b'{"ID": 7}\n' * 2500),
], ids=range(12))
def test_the_response_is_that_of_http_1(raw, gateway, request_):
    assert raw.http(*request_) == gateway.request(*request_)[::2]


@pytest.mark.parametrize("path, headers, status", [
    ("/v3/kv/put", {":authority": "other.example"}, 403), ("/v3/kv/put", {"origin": "https://other.example"}, 403),
    ("/v3/kv/put", {"sec-fetch-site": "cross-site"}, 403), ("/v3/kv/put", {"padding": "x" * 40000}, 431), ("/health", {}, 405),
    (None, {}, 404),
    ("/etcdserverpb.KV/Put", {"content-type": "application/json"}, 415),
    ("/etcdserverpb.KV/Put", {"content-type": "application/grpc+json"}, 415),
    ("/etcdserverpb.KV/Put", {"content-type": "application/grpc", "origin": "https://localhost"}, 415),
], ids=range(9))
def test_a_rejected_request_has_an_error_status(raw, client, prefix, path, headers, status):
    assert raw.http("POST", path, body("Put", key=prefix), headers)[0] == status
    assert raw.call("Range", key=prefix) == ("OK", "") and not client.get(prefix)


def test_a_host_in_the_certificate_is_accepted_in_both_versions_of_http(own_node, tmp_path):
    authority = Authority(tmp_path, "ca")
    certificate, key = authority.certificate("node", names="DNS:localhost,IP:127.0.0.1,DNS:etcd.example")
    node = own_node("--tls-cert", str(certificate), "--tls-key", str(key), "--listen", "http://127.0.0.1:0")
    gateway = node.gateway(context=client_context(authority.ca))
    with Connection(node.etcd_port, tls=client_context(authority.ca)) as connection:
        for host, status in ("etcd.example:2379", 200), ("other.example:2379", 403):
            assert connection.http("GET", "/version", b"", {":authority": host})[0] == status
            gateway.headers["Host"] = host
            assert gateway.request("GET", "/version")[0] == status


def test_an_error_has_a_length(raw):
    response = raw.start_http("POST", "/v3/kv/put", b"{")
    raw.read_until(lambda: response.ended)
    assert int(response.headers["content-length"]) == len(response.body) > 0


def test_a_watch_shares_its_connection_with_grpc(raw, prefix):
    watch = raw.start_http("POST", "/v3/watch", body("Watch", create_request={"key": prefix}))
    raw.read_until(lambda: b'"created":true' in watch.body)
    raw.call("Put", key=prefix, value=b"new")
    raw.read_until(lambda: watch.body.count(b"\n") == 2)
    assert json.loads(watch.body.splitlines()[1])["result"]["events"][0]["kv"]["value"] == "bmV3"


def test_large_bodies_with_curl(node, prefix):
    def curl(path, data):
        return json.loads(subprocess.run(["curl", "-sS", "--noproxy", "*", "--http2-prior-knowledge", "--data-binary", "@-",
                                          node.etcd_url + path],
                                         input=data, stdout=subprocess.PIPE, timeout=120, check=True).stdout)

    values = [bytes([number]) * 1_500_000 for number in range(6)]
    for value in values:
        assert "header" in curl("/v3/kv/put", body("Put", key=prefix + value[:1], value=value))
    assert [base64.b64decode(kv["value"]) for kv in curl("/v3/kv/range", body("Range", **prefix_range(prefix)))["kvs"]] == values
    assert curl("/v3/kv/put", b" " * (4 << 20))["message"] == "etcdserver: request is too large"
