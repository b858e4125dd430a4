"""Sends every request of each port without credentials. The lists come from the OpenAPI specification, the MCP tools
and the tables of the two other protocols, so a new operation needs no change here.

The requests name only the objects that are called KNOWN. No response can therefore echo a planted name or value.
"""

import contextlib
import http.client
import itertools
import json
import re
import socket
import ssl
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

from tests.etcd.client import EtcdError
from tests.etcd.messages import METHODS
from tests.etcd.servers import EtcdNode
from tests.support.authority import client_context
from tests.support.document import Api, Maker, in_query, of_operation
from tests.support.node import Client
from tests.zookeeper import wire
from tests.zookeeper.servers import ZooKeeperNode

KNOWN = "known"
KEYS, ZNODES, LOCKS = EVERYTHING = "planted-key", "planted-znode", "planted-lock"


class Response(NamedTuple):
    request: str
    text: str
    wrote: bool = False


class ThreePorts(ZooKeeperNode, EtcdNode):
    """`request` is trusted, because it uses a Unix socket. The requests below present `token` if it is set."""

    ca: Path
    identity: tuple[Path, Path]
    tls_ports: frozenset[str] = frozenset()
    token = ""

    def __init__(self, directory: Path, *flags: str, **options: Any) -> None:
        self.socket_directory = tempfile.TemporaryDirectory()  # The path of a test's directory is too long for a socket.
        self.socket = f"{self.socket_directory.name}/socket"
        super().__init__(directory, *flags, "--listen", f"unix:{self.socket}", "--listen", "127.0.0.1:0", **options)

    def context(self, port: str, identity: tuple[Path, Path] | None = None) -> ssl.SSLContext | None:
        return client_context(self.ca, identity) if port in self.tls_ports else None

    def connection(self, context: ssl.SSLContext | None) -> http.client.HTTPConnection:
        if context:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=context)
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)

    def client(self, timeout_s: float = 60.0) -> Client:
        client = Client(self.port, timeout_s=timeout_s)
        client.connection.sock = socket.socket(socket.AF_UNIX)
        client.connection.sock.connect(self.socket)
        return client


class Planted(NamedTuple):
    data: Path
    api: Api
    tools: list[dict]
    known: dict[str, Any]
    etcd_lease: int


class KnownMaker(Maker):
    def value(self, schema: dict, name: str | None = None) -> Any:
        fits = schema.get("type") != "integer" or isinstance(self.known.get(name), int)
        return self.known[name] if name in self.known and fits else super().value(schema, name)


def operation_request(planted: Planted, name: str) -> tuple[str, str, dict | None]:
    method, path, described = planted.api.paths[name]
    maker = KnownMaker(planted.api.document, name, of_operation(dict(planted.known), name))
    schemas, members = planted.api.arguments(name), planted.api.members(name)
    query, body = {}, {}
    # The specification cannot require one of several fields.
    wanted = {"guard.put": ["lock"], "schedule.put": ["every"], "kv.delete_prefix": ["prefix"]}.get(name, [])
    for key in sorted({*wanted, *described["x-required"], *re.findall(r"{(\w+)}", path)}):
        value = maker.value(schemas[key], key)
        if f"{{{key}}}" in path:
            path = path.replace(f"{{{key}}}", quote(str(value), safe=""))
        elif key in members:
            body[key] = value
        else:
            query[key] = in_query(value)
    if "wait" in schemas and "wait" not in body:
        query["wait"] = "1ms"
    if name == "txn":
        body["then"] = [{"op": "znode.delete", "name": KNOWN, "recursive": True}]
    return method, f"{path}?{urlencode(query)}", body if body or method in ("POST", "PUT") else None


def http_requests(planted: Planted) -> Iterator[tuple[str, str, Any]]:
    """The reads come first, so that an open port shows the data before it deletes them."""
    yield from (("GET", path, None) for path in ("/v1/kv", "/v1/znodes", "/ui/"))
    for path, methods in planted.api.document["paths"].items():
        if methods.get("get", {}).get("tags") == ["node"] and "{" not in path:
            yield "GET", path, None
    for prefix in "/", "/kv/", "/znodes/", f"/znodes/{KNOWN}/":
        yield "GET", f"/v1/usage?path={prefix}", None
        yield "GET", f"/v1/watch?prefix={prefix}&since=1", None
        yield "GET", f"/v1/watch?prefix={prefix}&initial=true", None
    yield from ((method, f"/v1/leases/L{planted.etcd_lease:x}", None) for method in ("GET", "DELETE"))
    for name in sorted(planted.api.paths, key=lambda name: (planted.api.paths[name][0] != "GET", name)):
        yield operation_request(planted, name)
    for operation in ({"op": "kv.list"}, {"op": "znode.list"}, {"op": "znode.get", "name": KNOWN}, {"op": "lease.list"},
                      {"op": "journal.list"}):
        yield "POST", "/v1/txn", {"then": [operation]}
        yield "POST", "/v1/txn", {"then": [{"op": "counter.add", "name": KNOWN}, operation]}
        yield "POST", "/v1/batch", {"requests": [operation]}
    for tool in planted.tools:
        schema, name = tool["inputSchema"], tool["name"]
        known = of_operation(dict(planted.known), name.replace("_", ".", 1))
        arguments = {key: known.get(key, KNOWN) for key in schema.get("required", [])}
        yield "POST", "/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call",
                               "params": {"name": name, "arguments": arguments}}


def read_body(response: http.client.HTTPResponse, path: str) -> str:
    """A watch has sent all past events when it sends a bookmark after its starting revision.
    Any other stream concerns one object, so its first event is enough."""
    if "event-stream" not in response.getheader("Content-Type", ""):
        return response.read().decode(errors="replace")
    if not path.startswith("/v1/watch"):
        return str(next((line for line in response if line.startswith(b"data:")), b""))
    return str(list(itertools.takewhile(lambda line: b"bookmark" not in line or b'"revision":1,' in line, response)))


def http_responses(node: ThreePorts, planted: Planted) -> Iterator[Response]:
    context = node.context("http")
    headers = {"Authorization": f"Bearer {node.token}"} if node.token else {}
    invalid: list[str] = []
    for method, path, body in http_requests(planted):
        with contextlib.closing(node.connection(context)) as connection:
            try:
                connection.request(method, path, None if body is None else json.dumps(body), headers)
                response = connection.getresponse()
            except (ssl.SSLError, ConnectionError):
                assert context
                return
            # A backup is compressed, so it cannot be searched.
            text = str(EVERYTHING) if "snapshot" in path and response.status < 300 else read_body(response, path)
        is_invalid = response.status in (400, 404, 405, 422) and not re.search(r'"code":"(\w+_not_found|change_refused)"', text)
        invalid += [f"{method} {path}: {text}"] * is_invalid
        wrote = method != "GET" and path not in ("/mcp", "/v1/batch", "/v1/txn", "/v1/cluster/init?") and response.status < 300
        yield Response(f"{method} {path}", f"{response.headers}{text}", wrote)
    assert not invalid, "\n".join(["these requests do not reach the check of their rights:", *invalid])


def etcd_fields(descriptor: Any, lease: int) -> dict[str, Any]:
    keys = {"key": KNOWN.encode(), "range_end": b"\0"}
    values = keys | {"ID": lease, "lease": lease, "keys": True, "prev_kv": True, "TTL": 600, "role": KNOWN, "user": KNOWN,
                     "success": [{"request_range": keys}], "create_request": keys | {"start_revision": 1}, "perm": keys,
                     "leader": {"name": KNOWN.encode(), "key": KNOWN.encode(), "lease": lease}, "password": KNOWN}
    return {field.name: values.get(field.name, KNOWN.encode()) for field in descriptor.fields if field.name in {*values, "name"}}


def etcd_responses(node: ThreePorts, planted: Planted) -> Iterator[Response]:
    gateway = node.gateway(context=node.context("etcd"))
    with node.grpc(ca=node.ca if gateway.context else None) as grpc:
        for name in sorted(METHODS, key=lambda name: (name not in ("Range", "Snapshot"), name == "LeaseRevoke")):
            fields = etcd_fields(METHODS[name].request.DESCRIPTOR, planted.etcd_lease)
            try:
                with grpc.stream(name, fields) as stream:
                    stream.finish()
                    first = stream.receive()
                    text = str(stream.receive() if name == "Watch" and not first.canceled else first)
                yield Response(name, str(EVERYTHING) if name == "Snapshot" else text)
            except EtcdError as error:
                yield Response(name, error.message)
                with contextlib.suppress(EtcdError, ssl.SSLError, ConnectionError), gateway.stream(name, fields) as stream:
                    stream.receive()
                    yield Response(f"{name}, which gRPC rejects, in the gateway", str(EVERYTHING))
    with contextlib.suppress(ssl.SSLError, ConnectionError):
        yield Response("/metrics", str(gateway.request("GET", "/metrics")[2]))


def zookeeper_requests() -> list[wire.Request]:
    path, child = f"/{KNOWN}", f"/{KNOWN}/{KNOWN}"
    requests = [wire.get_data(path, watch=True), wire.get_children(path, watch=True), wire.get_children(path, stat=True),
                wire.exists(path), wire.multi_read(wire.get_data(path), wire.get_children(path)), wire.add_watch("/", True),
                wire.set_watches(0, data=[path], children=[path]), wire.set_watches(0, recursive=["/"]),
                wire.set_data(path, b""), wire.set_acl(path, wire.OPEN), wire.delete(child), wire.multi(wire.delete(child)),
                wire.create(f"{path}/new", stat=True),
                *(wire.create(f"{path}/new", mode=mode, ttl_ms=60_000) for mode in wire.Mode)]
    return requests + [wire.sync(path)._replace(op=op) for op in wire.Op if all(each.op != op for each in requests)]


def zookeeper_responses(node: ThreePorts, _: Planted) -> Iterator[Response]:
    context = node.context("zookeeper")
    for request in zookeeper_requests():
        try:
            client = node.connect(tls=context)
        except (ssl.SSLError, ConnectionError):
            assert context
            return
        with client:
            client.send(request, wire.CLOSE)
            yield Response(repr(request), str(client.wait_closed()))
    for word in () if context else ("conf", "cons", "dump", "envi", "mntr", "srvr", "stat", "wchc", "wchp", "wchs"):
        yield Response(word, node.word(word))


RESPONSES = {"zookeeper": zookeeper_responses, "etcd": etcd_responses, "http": http_responses}
