"""Fixtures on loopback: an imitation of GitHub's API for releases, and a real container registry."""

import json
import socket
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

import pytest

from tests.deploy.registries import REPOSITORY, TOKEN
from tests.support.cluster import free_ports
from tests.support.node import until

TOKEN_BCRYPT = "$2b$04$MC1BxcjhXoAcJ2qMua8rpOf0xhaK3e6HjlSYRQgivVz2yQAF8ZNCe"
RELEASES = f"/repos/{REPOSITORY}/releases"


class GitHub(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def execute(self, body):
        hub, (path, _, query) = self.server, self.path.partition("?")
        route = self.command, path.removeprefix(RELEASES)
        if self.headers["Authorization"] != f"Bearer {TOKEN}":
            return 401
        if self.command == "GET" and route[1].startswith("/tags/"):
            return 200 if hub.release and route[1] == f"/tags/{hub.release['tag_name']}" and not hub.release["draft"] else 404
        if route == ("POST", ""):
            hub.release = json.loads(body) | {"files": {}}
        elif route == ("POST", "/uploads") and hub.accepts_files and hub.release["draft"]:
            hub.release["files"][parse_qs(query)["name"][0]] = body
        elif route == ("PATCH", "/7"):
            hub.release |= json.loads(body)
        elif route == ("DELETE", "/7"):
            hub.release = None
        else:
            return 500
        return 201

    def respond(self):
        self.send_response(self.execute(self.rfile.read(int(self.headers.get("Content-Length", 0)))))
        body = json.dumps({"id": 7, "upload_url": self.server.url + "/uploads{?name,label}"}).encode()
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PATCH = do_DELETE = respond


@pytest.fixture
def hub():
    with ThreadingHTTPServer(("127.0.0.1", 0), GitHub) as server:
        server.url, server.release, server.accepts_files = f"http://127.0.0.1:{server.server_port}", None, True
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        yield server
        server.shutdown()


@pytest.fixture
def registry(tmp_path):
    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    port, = free_ports(1)
    (tmp_path / "users").write_text(f"alice:{TOKEN_BCRYPT}\n")
    (tmp_path / "registry.yml").write_text(json.dumps({
        "version": "0.1", "http": {"addr": f"127.0.0.1:{port}"}, "storage": {"inmemory": {}}, "log": {"level": "error"},
        "auth": {"htpasswd": {"realm": "test", "path": str(tmp_path / "users")}}}))
    with subprocess.Popen(["docker-registry", "serve", tmp_path / "registry.yml"], env={}) as process:
        try:
            until(listens, "the registry listens", pause_s=0.02)
            yield f"127.0.0.1:{port}"
        finally:
            process.kill()
