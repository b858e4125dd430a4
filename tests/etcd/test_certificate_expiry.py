"""A client certificate that expires while its connection is open loses its access, in every protocol."""

import contextlib
import http.client
import json
import os
import time

import pytest

from tests.etcd.servers import EtcdNode, metric
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority, client_context
from tests.support.etcd_access import ADMIN, as_admin
from tests.support.etcd_locks import contenders, key_of, start
from tests.support.node import read_answer, readable, until

EXPIRED = "the client certificate has expired; connect again with a new certificate"
DENIED = ("UNAUTHENTICATED", f"coordd: unauthenticated: {EXPIRED}")
LIFE_S = 5


@pytest.mark.timing
def test_waits_streams_and_connections_end(tmp_path):
    authority = Authority(tmp_path, "ours")
    certificate, key = authority.certificate("node", names="DNS:localhost,IP:127.0.0.1")
    renewed = authority.certificate("alice")
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        node = enter(EtcdNode(tmp_path, "--listen", "127.0.0.1:0,http://127.0.0.1:0", "--tls-cert", str(certificate),
                              "--tls-key", str(key),
                              "--tls-client-ca", str(authority.ca), *admin_token_flags(tmp_path, ADMIN)))
        port = int(node.log_text().split(" listen=https://127.0.0.1:")[1].split(",")[0])
        as_admin(node, "PUT", "/v1/auth/policies/cert:alice", {"rules": [{"path": "/*", "may": ["read", "use"]}]})
        as_admin(node, "POST", "/v1/locks/a/acquire?mode=shared&ttl=1h")
        as_admin(node, "POST", "/v1/queues/q/tasks", {"payload": 1})
        admin = enter(node.grpc(ca=authority.ca, token=ADMIN))
        held = admin.call("Lock", name=b"jobs", lease=admin.grant()).key

        def send(identity, method, path, body=None):
            connection = http.client.HTTPSConnection("localhost", port, timeout=4 * LIFE_S,
                                                     context=client_context(authority.ca, identity))
            stack.callback(connection.close)
            connection.request(method, path, body and json.dumps(body))
            return connection

        [task] = read_answer(send(renewed, "POST", "/v1/queues/q/claim"))[2]["tasks"]
        done = [{"id": task["id"], "token": task["token"]}]
        brief = authority.issue_between("alice", "brief", time.time() - 60, time.time() + LIFE_S), renewed[1]
        idle, lasting = send(brief, "GET", "/v1/auth/me"), send(renewed, "GET", "/v1/auth/me")
        assert read_answer(idle)[0] == read_answer(lasting)[0] == 200
        writer = send(brief, "POST", "/v1/locks/a/acquire?wait=10m")
        worker = send(brief, "POST", "/v1/queues/q/next", {"done": done, "claim": {"wait": "10m"}})
        hold = send(brief, "POST", "/v1/locks/b/hold").getresponse()
        successor = send(renewed, "POST", "/v1/locks/b/acquire?wait=10m")
        grpc = enter(node.grpc(ca=authority.ca, identity=brief))
        gateway = enter(node.gateway(context=client_context(authority.ca, brief)))
        watches, leases = metric(node, "watches"), [grpc.grant(), gateway.grant()]
        waiters = [enter(start(client, "Lock", name=b"jobs", lease=lease)) for client, lease in zip((grpc, gateway), leases)]
        until(lambda: metric(node, "watches") == watches + 4, "both requests wait")
        shared = grpc.grant()
        admin.put(key_of(b"jobs", shared), lease=shared)
        waiters.append(enter(start(grpc, "Lock", name=b"jobs", lease=shared)))
        watch = enter(grpc.stream("Watch", {"create_request": {"key": b"watched"}}))
        assert watch.receive().created

        for write in (worker, writer):
            _, headers, problem = read_answer(write)
            assert (problem["code"], problem["detail"], headers["Connection"]) == ("outcome_unknown", EXPIRED, "close")
        assert as_admin(node, "GET", f"/v1/queues/q/tasks/{task['id']}")["state"] == "done"
        assert [waiter.error().args for waiter in waiters] == [DENIED] * 3
        assert watch.error().args == ("UNAVAILABLE", DENIED[1])
        last_event = hold.read().decode().strip().splitlines()[-1]
        assert hold.status == 200 and '"end"' in last_event and EXPIRED in last_event
        assert read_answer(successor)[0] == 201
        until(lambda: contenders(admin, b"jobs") == [held, key_of(b"jobs", shared)], "the keys that are not shared are deleted")
        until(lambda: readable(idle.sock), "the idle connection is closed")
        assert grpc.error("Put", key=b"late").code == "UNAVAILABLE"
        lasting.request("POST", "/v1/locks/a/acquire?mode=shared&wait=10s")
        assert read_answer(lasting)[0] == 201


@pytest.mark.timing
@pytest.mark.skipif(not os.environ.get("TEST_SHIM") or bool(os.environ.get("TEST_SANITIZE")),
                    reason="the shim needs the plain build")
def test_an_mcp_batch_ends_with_401_after_its_current_call(tmp_path):
    """The disk holds up the first write until the certificate has expired, which is before the write's deadline."""
    authority, hang = Authority(tmp_path, "ours"), tmp_path / "hang"
    certificate, key = authority.certificate("node", names="DNS:localhost")
    writes = [{"jsonrpc": "2.0", "id": name, "method": "tools/call",
               "params": {"name": "kv_put", "arguments": {"key": name, "value": "1"}}} for name in "ab"]
    alice_key = authority.certificate("alice")[1]
    with EtcdNode(tmp_path, "--listen", "127.0.0.1:0,http://127.0.0.1:0", "--tls-cert", str(certificate), "--tls-key", str(key),
                  "--tls-client-ca", str(authority.ca), "--accept-access-gap", "http,etcd",
                  environment={"SHIM_HANG": str(hang)}, preload=os.environ["TEST_SHIM"]) as node:
        port = int(node.log_text().split(" listen=https://127.0.0.1:")[1].split(",")[0])
        brief = authority.issue_between("alice", "brief", time.time() - 60, time.time() + 3), alice_key
        idle, batch = (http.client.HTTPSConnection("localhost", port, timeout=60, context=client_context(authority.ca, brief))
                       for _ in range(2))
        with contextlib.closing(idle), contextlib.closing(batch):
            idle.request("GET", "/version")
            assert read_answer(idle)[0] == 200
            hang.touch()
            batch.request("POST", "/mcp", json.dumps(writes))
            until(lambda: readable(idle.sock), "the certificate has expired")
            hang.unlink()
            status, headers, problem = read_answer(batch)
        assert (status, problem["detail"], headers["Connection"]) == (401, EXPIRED, "close")
        assert [node.request("GET", f"/v1/kv/{name}")[0] for name in "ab"] == [200, 404]
