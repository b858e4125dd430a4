"""The JSON gateway as a transport: its wire conventions, which are compared with a real etcd, and its guards."""

import base64
import http.client
import json
import os
import signal
import socket
import subprocess
import types

import pytest

from tests.etcd.servers import has_all_arrived, metric
from tests.support.authority import Authority, client_context
from tests.support.cluster import free_ports
from tests.support.node import until

ADMIN = "the-admin-token-of-the-gateway-tests"
PUT = '{"key": "eA==", "value": "MQ=="}'  # x=1


def b64(data):
    return base64.b64encode(data).decode()


def post(server, path, body="", headers=None, method="POST", **options):
    """Returns the status and the parsed body. A body that is not a string is sent as JSON."""
    client = server.gateway(**options)
    client.headers.update(headers or {})
    status, _, data = client.request(method, path, body if isinstance(body, str) else json.dumps(body))
    return status, json.loads(data)


def encode_request(path, *messages):
    body = "".join(map(json.dumps, messages))
    return f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


class RawClient:
    """A connection that shows the HTTP chunks of a response, and that reads only when it is asked to."""

    def __init__(self, server, request, context=None):
        self.socket = socket.create_connection(("127.0.0.1", server.etcd_port), timeout=60)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.file = self.socket.makefile("rb")
        self.socket.sendall(request)

    def head(self):
        return int(self.file.readline().split()[1]), http.client.parse_headers(self.file)

    def response(self):
        status, headers = self.head()
        return status, json.loads(self.file.read(int(headers["Content-Length"])))

    def chunk(self):
        """Returns the JSON value in the next chunk, or None at the end of the body."""
        data = self.file.read(int(self.file.readline(), 16) + 2)[:-2]
        assert not data or data.count(b"\n") == 1 and data.endswith(b"\n")
        return json.loads(data) if data else None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()


def watch_request(key, **fields):
    return encode_request("/v3/watch", {"create_request": {"key": b64(key), **fields}})


# --- the same as etcd ---

def comparable(value, name=""):
    """Replaces the numbers that differ between servers with their JSON type."""
    if isinstance(value, dict):
        return {key: comparable(each, key) for key, each in value.items()}
    if isinstance(value, list):
        return [comparable(each, name) for each in value]
    varies = name.endswith("revision") or name in ("cluster_id", "member_id", "raft_term", "ID", "lease")
    return type(value).__name__ if varies else value


SUCCESSES = [  # The keys are c/a, c/b and c/c; the range is c/ to c0.
    ("/v3/kv/range", '{"key": "Yy9h"}'),
    ("/v3/kv/put", '{"key": "Yy9h", "value": "AP8+/w=="}'),
    ("/v3beta/kv/put", '{"key": "Yy9i", "value": "", "lease": 0, "unknown": {"a": [1.5]}}'),
    ("/v3/kv/put?ignored", '{"key": "Yy9h", "value": "YW\\nJj", "prevKv": true, "lease": null} trailing text'),
    ("/v3/kv/range", '{"key": "Yy8=", "rangeEnd": "YzA=", "sort_order": "DESCEND", "limit": "1"}'),
    ("/v3/kv/range", '{"key": "Yy8=", "range_end": "YzA=", "sort_order": 2, "limit": 5, "keys_only": true}'),
    ("/v3/kv/range", '{"key": "Yy8=", "range_end": "YzA=", "count_only": true, "Limit": "x", "revision": -1}'),
    ("/v3/kv/txn", ""),
    ("/v3/kv/txn", '{"compare": [{"key": "Yy9h", "target": "CREATE", "createRevision": 0}]}'),
    ("/v3/kv/txn", '{"compare": [{"key": "Yy9h", "target": "VALUE", "result": "NOT_EQUAL", "value": "eA=="}], "success": ['
                   '{"requestPut": {"key": "Yy9j"}}, {"request_txn": {"success": [{"request_range": {"key": "Yy9j"}}]}},'
                   '{"request_delete_range": {"key": "Yy9i", "prev_kv": true}}]}'),
    ("/v3/kv/deleterange", '{"key": "Yy8=", "range_end": "YzA=", "prev_kv": true}'),
    ("/v3/kv/deleterange", '{"key": "Yy9h"}'),
    ("/v3/lease/grant", '{"TTL": "600"}'),
    ("/v3/kv/lease/timetolive", '{"ID": "77"}'),
    ("/v3/lease/keepalive", '{"ID": 77}'),
]

ERRORS = [
    ("/v3/kv/put", "{}"),
    ("/v3/kv/put", '{"key": "eA==", "lease": "77"}'),
    ("/v3/kv/lease/revoke", '{"ID": 77}'),
    ("/v3/kv/range", '{"key": "eA==", "revision": "9223372036854775807"}'),
    ("/v3/kv/txn", json.dumps({"compare": [{"key": "eA=="}] * 20000})),
    ("/v3/kv/put", json.dumps({"key": "eA==", "value": b64(bytes(1700_000))})),
    ("/v3/auth/authenticate", '{"name": "root", "password": "x"}'),
]

MALFORMED = ['{"key": "eA=="', "[]", "7", '{"key": "e"}', '{"key": 5}', '{"limit": 1.5}', '{"limit": "x"}',
             '{"limit": 9223372036854775808}', '{"keys_only": "true"}', '{"keys_only": 1}', '{"sort_order": "descend"}']


def test_responses_have_the_form_of_etcds(node, real_etcd):
    for path, body in SUCCESSES:
        expected = post(real_etcd, path, body)
        assert expected[0] == 200, (path, body)
        assert comparable(list(post(node, path, body))) == comparable(list(expected)), (path, body)


def test_errors_have_the_form_of_etcds(node, real_etcd):
    for path, body in ERRORS:
        assert post(node, path, body) == post(real_etcd, path, body), (path, body[:80])


@pytest.mark.parametrize("body", MALFORMED)
def test_malformed_messages_are_rejected_as_by_etcd(node, real_etcd, body):
    for server in real_etcd, node:
        status, error = post(server, "/v3/kv/range", body)
        assert (status, error["code"], error["error"]) == (400, 3, error["message"])
        assert "key is not provided" not in error["message"]


def test_a_watch_has_the_form_of_etcds(node, real_etcd):
    def record(server):
        with RawClient(server, watch_request(b"watched", prevKv=True, watch_id=5)) as watch:
            status, headers = watch.head()
            seen = [status, headers["Content-Type"], headers["Transfer-Encoding"], watch.chunk()]
            for method in "Put", "Put", "DeleteRange":
                server.gateway().call(method, key=b"watched")
                seen.append(watch.chunk())
            return comparable(seen)

    assert record(node) == record(real_etcd)


def test_members_and_status_have_the_fields_of_etcds(node, real_etcd):
    ours, theirs = (post(server, "/v3/cluster/member/list")[1]["members"][0] for server in (node, real_etcd))
    assert ours["clientURLs"] == [node.etcd_url] and set(ours) == set(theirs)
    ours, theirs = (post(server, "/v3/maintenance/status")[1] for server in (node, real_etcd))
    theirs = {"storageVersion": "", "dbSizeQuota": "", "downgradeInfo": {}} | theirs  # etcd has these from 3.6 on.
    assert {name: type(value) for name, value in ours.items()} == {name: type(value) for name, value in theirs.items()}


# --- paths ---

def test_version_and_health(node):
    version = post(node, "/version", method="GET")[1]
    assert version == {"etcdserver": node.gateway().call("Status").version, "etcdcluster": "3.7.0", "storage": "3.7.0"}
    assert post(node, "/health", method="GET", headers={"Host": "a.probe"}) == (200, {"health": "true", "reason": ""})
    for path in "/livez", "/readyz?verbose":
        assert node.gateway().request("GET", path)[::2] == (200, b"ok\n")


def test_a_node_without_a_quorum_is_live_but_not_healthy(cluster):
    leader, survivor, other = cluster.roles()
    cluster.kill9(other, leader)  # In this order, the followers cannot elect a leader between the two kills.
    gateway = cluster[survivor].gateway()
    until(lambda: gateway.request("GET", "/readyz")[0] == 503, "the node is not ready", pause_s=0.05)
    status, health = post(cluster[survivor], "/health", method="GET")
    assert (status, health["health"]) == (503, "false")
    assert [gateway.request("GET", path)[0] for path in ("/livez", "/health?exclude=NOSPACE&serializable=true")] == [200, 200]


def test_other_paths_and_methods_are_rejected(node):
    assert post(node, "/v3alpha/kv/range", PUT)[0] == 200
    for path in "/v3/kv/nothing", "/v2/keys/a", "/v1/kv/a", "/mcp", "/v1/stats", "/":
        status, error = post(node, path)
        assert (status, error["code"]) == (404, 5), path
    status, headers, _ = node.gateway().request("GET", "/v3/kv/put", PUT)
    assert (status, headers["Allow"]) == (405, "POST")
    status, error = post(node, "/v3/cluster/member/add")
    assert (status, error["code"]) == (501, 12) and "--join" in error["message"]
    assert node.request("POST", "/v3/kv/put", PUT)[0] == 404


# --- streams ---

def test_a_body_may_hold_many_messages_and_the_connection_stays_usable(node, gateway):
    lease, count = gateway.grant(), 3000
    requests = encode_request("/v3/lease/keepalive", *[{"ID": lease}] * count) + encode_request("/v3/lease/keepalive")
    with RawClient(node, requests + encode_request("/v3/kv/range", {"key": "eA=="})) as client:
        assert client.head()[0] == 200
        assert [each["result"]["ID"] for each in iter(client.chunk, None)] == [str(lease)] * count
        assert client.head()[0] == 200 and client.chunk() is None
        assert client.response()[0] == 200


def test_an_expiry_barrier_waits_for_all_renewals_of_a_body():
    """The body arrives while the server is frozen, and has more bytes and messages than one pass normally takes."""
    server, count, attempts = types.SimpleNamespace(etcd_port=free_ports(1)[0]), 5000, []
    request = encode_request("/v3/lease/keepalive", *[{"ID": 2}] * count)

    def barrier_is_checked():
        fake.send_signal(signal.SIGSTOP)
        try:
            os.waitpid(fake.pid, os.WUNTRACED)
            client = RawClient(server, request)
            attempts.append(has_all_arrived(client.socket))
            fake.stdin.write("barrier 1\n")
        finally:
            fake.send_signal(signal.SIGCONT)
        with client:
            assert fake.stdout.readline() == f"barrier 1 after {len(attempts) * count} calls\n" or not attempts[-1]
            assert client.head()[0] == 200 and len(list(iter(client.chunk, None))) == count
        return attempts.count(True) == 3

    command = [os.environ["TEST_FAKE_NODE"], "1", "100", "0", f"127.0.0.1:{server.etcd_port}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as fake:
        assert fake.stdout.readline().startswith("port ")
        until(barrier_is_checked, "three barriers were checked")
        assert fake.communicate("stop\n")[0] == "done\n" and fake.returncode == 0


def test_an_error_ends_a_stream(node):
    status, body = post(node, "/v3/watch", '{"create_request": 1}')
    message = "WatchRequest.create_request must be an object"
    assert (status, body) == (400, {"error": {"grpc_code": 3, "code": 3, "http_code": 400, "http_status": "Bad Request",
                                              "message": message}})


def test_a_watch_ends_with_an_error_when_the_node_stops(own_node):
    node = own_node()
    with RawClient(node, watch_request(b"a")) as watch:
        assert watch.head()[0] == 200 and watch.chunk()["result"]["created"]
        assert node.stop() == 0
        assert list(iter(watch.chunk, None))[-1]["error"]["grpc_code"] == 14


def test_a_watcher_that_does_not_read_misses_nothing(node, client, prefix):
    with RawClient(node, watch_request(prefix)) as watch:
        assert watch.head()[0] == 200 and watch.chunk()["result"]["created"]
        revisions = [client.put(prefix, bytes(400_000)) for _ in range(40)]
        assert metric(node, "watches_behind") == 1
        seen = []
        while len(seen) < len(revisions):
            seen += [int(event["kv"]["mod_revision"]) for event in watch.chunk()["result"]["events"]]
        assert seen == revisions


def check_hang_ups(node, context=None):
    gateway = node.gateway(context=context)
    with RawClient(node, watch_request(b"idle"), context) as watch:
        assert watch.head()[0] == 200 and watch.chunk()["result"]["created"]
        until(lambda: metric(node, "watches") == 1, "the watch is counted")
    until(lambda: metric(node, "watches") == 0, "the watch has ended")

    def contenders():
        return gateway.call("Range", key=b"job/", range_end=b"job0").count

    gateway.call("Lock", name=b"job", lease=gateway.grant())
    with RawClient(node, encode_request("/v3/lock/lock", {"name": b64(b"job"), "lease": gateway.grant()}), context):
        until(lambda: contenders() == 2, "the second client waits")
    until(lambda: contenders() == 1, "the waiter's key is deleted")


def test_a_client_that_hangs_up_stops_watching_and_waiting(own_node):
    check_hang_ups(own_node())


def test_a_client_that_only_stops_sending_gets_its_response(node):
    with RawClient(node, encode_request("/v3/kv/put", {"key": b64(b"half-closed")})) as client:
        client.socket.shutdown(socket.SHUT_WR)
        assert client.response()[0] == 200


# --- guards ---

@pytest.mark.parametrize("headers", [{"Origin": "http://other.example"}, {"Origin": "null"}, {"Host": "other.example"},
                                     {"Sec-Fetch-Site": "cross-site"}])
def test_a_web_page_cannot_write(node, gateway, prefix, headers):
    status, error = post(node, "/v3/kv/put", {"key": b64(prefix)}, {"Content-Type": "text/plain", **headers})
    assert (status, error["code"]) == (403, 7)
    assert gateway.get(prefix) is None


def test_the_advertised_host_is_accepted(own_node):
    node = own_node("--etcd-advertise", "http://etcd.example:2379")
    assert post(node, "/v3/kv/put", PUT, {"Host": "etcd.example:2379"})[0] == 200


@pytest.mark.parametrize("framing", ["Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
                                     "Transfer-Encoding: chunked\r\n\r\n2\n{}\n0\n\n",
                                     "Content-Length: 100000000\r\n\r\n"])
def test_bad_framing_closes_the_connection(node, framing):
    with RawClient(node, f"POST /v3/kv/txn HTTP/1.1\r\nHost: localhost\r\n{framing}".encode()) as client:
        status, error = client.response()
        assert (status, error["code"], client.file.read()) == (400, 3, b"")


def test_the_largest_value_fits_despite_base64(gateway, prefix):
    value = bytes(range(256)) * (6 * 1024 - 1)
    gateway.put(prefix, value)
    assert gateway.get(prefix).value == value


def test_a_raw_token_identifies_the_caller(own_node, tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    node, admin = own_node("--admin-token-file", str(tmp_path / "admin")), {"Authorization": "Bearer " + ADMIN}
    assert node.request("PUT", "/v1/auth/policies/x", {"rules": [{"path": "/kv/x", "may": ["read"]}]}, admin)[0] == 200
    password = node.request("POST", "/v1/auth/tokens", {"name": "reader", "policies": ["x"]}, admin)[2]["token"]
    token = node.gateway().call("Authenticate", name="reader", password=password).token
    assert post(node, "/v3/kv/range", PUT, token=token)[0] == 200
    assert post(node, "/v3/kv/put", PUT, token=token)[0] == 403
    assert post(node, "/v3/kv/put", PUT, token="wrong")[0] == 401
    assert post(node, "/v3/kv/put", PUT)[1]["message"] == "etcdserver: user name is empty"
    assert post(node, "/v3/kv/put", PUT, admin)[0] == 200


def test_quotas_apply_but_spare_renewals(own_node):
    node = own_node("--client-requests-per-second", "1")
    lease = node.gateway().grant()
    until(lambda: post(node, "/v3/kv/range", PUT)[0] == 429, "the quota is exceeded")
    assert post(node, "/v3/lease/keepalive", {"ID": lease})[1]["result"]["TTL"] == "3600"


def test_tls(own_node, tmp_path):
    authority = Authority(tmp_path, "ca")
    certificate, key = authority.certificate("node", names="IP:127.0.0.1")
    node = own_node("--tls-cert", str(certificate), "--tls-key", str(key), "--listen", "http://127.0.0.1:0")
    context = client_context(authority.ca)
    context.set_alpn_protocols(["http/1.1"])
    status, error = post(node, "/v3/kv/put", PUT)
    assert status == 400 and "https://" in error["message"]
    assert node.gateway(context=context).get(b"x") is None
    check_hang_ups(node, context)
